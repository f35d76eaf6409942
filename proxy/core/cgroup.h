/* The limits on CPU and memory that control groups of version 1 or 2 put on this process. A limit
 * may be set on the group of the process or on any ancestor that is mounted; the lowest one counts.
 * Pure: the caller reads the files. */
#ifndef TANIST_CORE_CGROUP_H
#define TANIST_CORE_CGROUP_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/str.h"

#define CGROUP_UNLIMITED INT64_MAX

struct cgroup_files {
    /* The contents of /proc/self/cgroup and of /proc/self/mountinfo. */
    struct slice groups, mounts;
    /* Reads at most cap bytes of a file into buf and returns them, or none if that fails. */
    struct slice (*read)(const char *path, char *buf, size_t cap);
};

/* Returns the CPU quota in whole CPUs, rounded up. Missing or malformed files set no limit. */
int64_t cgroup_cpus(const struct cgroup_files *f);

/* Returns the memory above which the kernel kills a process of the group, likewise. */
int64_t cgroup_memory_bytes(const struct cgroup_files *f);

#endif
