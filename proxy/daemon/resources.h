/* The limits of the process. What they leave for clients (RLIMIT_NOFILE, RLIMIT_AS, RLIMIT_DATA, cgroups) is published in
 * proxy.room. Manager's thread. */
#ifndef TANIST_DAEMON_RESOURCES_H
#define TANIST_DAEMON_RESOURCES_H

#include <stdint.h>

struct proxy;

/* Returns the number of CPUs that the affinity and the cgroups of the process let it use. */
int64_t resources_cpus(void);

/* Prepares the allocator for a limit on memory. It is called before any thread starts. */
void resources_init(struct proxy *p);

/* Returns the lowest limit on the memory of the process in bytes, after resources_init. */
int64_t resources_memory_limit(const struct proxy *p);

/* Measures again. It is called before the first client comes, and once a second. */
void resources_measure(struct proxy *p);

/* Sets the soft RLIMIT_CORE, which child processes inherit. A dump holds passwords and keys; if allowed, it may reach the hard limit. */
void resources_allow_core_dumps(bool allowed);

#endif
