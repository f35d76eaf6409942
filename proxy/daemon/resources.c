#include "resources.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "replication/base/allocator.h"
#include "replication/base/log.h"
#include "proxy/core/admission.h"
#include "proxy/core/cgroup.h"
#include "proxy/context/proxy.h"

/* The columns of /proc/self/statm, in pages. The last one includes the stack, which RLIMIT_DATA does not count. */
enum { STATM_SIZE = 0, STATM_RESIDENT, STATM_FILES, STATM_DATA = 5, STATM_NR };

enum { CPUS_MAX = 8192, GROUPS_BYTES_MAX = 16 * 1024, MOUNTS_BYTES_MAX = 1024 * 1024 };

static struct slice read_text(const char *path, char *buf, size_t cap)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return slice_of("");
    const size_t n = fread(buf, 1, cap, file);
    (void)fclose(file);
    return (struct slice){buf, n};
}

static int64_t read_cgroup_limit(int64_t (*limit_of)(const struct cgroup_files *f))
{
    char groups[GROUPS_BYTES_MAX], *mounts = malloc(MOUNTS_BYTES_MAX);
    if (!mounts)
        return CGROUP_UNLIMITED;
    const int64_t limit = limit_of(&(struct cgroup_files){
        .groups = read_text("/proc/self/cgroup", groups, sizeof(groups)),
        .mounts = read_text("/proc/self/mountinfo", mounts, MOUNTS_BYTES_MAX),
        .read = read_text});
    free(mounts);
    return limit;
}

int64_t resources_cpus(void)
{
    cpu_set_t set[CPUS_MAX / CPU_SETSIZE];
    const int64_t allowed = sched_getaffinity(0, sizeof(set), set) == 0
                                ? CPU_COUNT_S(sizeof(set), set)
                                : sysconf(_SC_NPROCESSORS_ONLN);
    const int64_t quota = read_cgroup_limit(cgroup_cpus);
    return quota < allowed ? quota : allowed;
}

/* The type fits both the unsigned parameter of glibc and the signed one of musl. */
static int64_t soft_limit(uint8_t resource)
{
    struct rlimit limit;
    if (getrlimit(resource, &limit) != 0 || limit.rlim_cur > (rlim_t)ADMISSION_UNLIMITED)
        return ADMISSION_UNLIMITED;
    return (int64_t)limit.rlim_cur;
}

static bool memory_is_limited(void)
{
    return soft_limit(RLIMIT_AS) < ADMISSION_UNLIMITED ||
           soft_limit(RLIMIT_DATA) < ADMISSION_UNLIMITED;
}

static bool read_statm(int64_t bytes[STATM_NR])
{
    char text[160], *at = text;
    const size_t n = read_text("/proc/self/statm", text, sizeof(text) - 1).n;
    if (n == 0)
        return false;
    text[n] = 0;
    for (int i = 0; i < STATM_NR; i++)
        bytes[i] = strtoll(at, &at, 10) * sysconf(_SC_PAGESIZE);
    return true;
}

/* The allocator keeps most of what is freed, and the kernel counts that as used. */
static int64_t freed_bytes(void)
{
    return (int64_t)allocator_usage().freed_bytes;
}

static int64_t left_by_rlimits(const int64_t used[STATM_NR])
{
    if (!memory_is_limited())
        return ADMISSION_UNLIMITED;
    const int64_t by_size = soft_limit(RLIMIT_AS) - used[STATM_SIZE],
                  by_data = soft_limit(RLIMIT_DATA) - used[STATM_DATA];
    return (by_size < by_data ? by_size : by_data) + freed_bytes();
}

/* The group's own count includes the page cache, and would refuse clients for whom there is room. */
static int64_t left_by_cgroup(int64_t limit, const int64_t used[STATM_NR])
{
    const int64_t left = limit - (used[STATM_RESIDENT] - used[STATM_FILES]);
    /* Counting what is freed locks the allocator of each worker, and matters only near the limit. */
    return left + (left > limit / 2 ? 0 : freed_bytes()) + admission_reserve_waived(limit);
}

/* Returns the bytes that can still be allocated, or `otherwise` if that cannot be found out. */
static int64_t memory_left(const struct proxy *p, int64_t otherwise)
{
    int64_t used[STATM_NR];
    if (!memory_is_limited() && p->room.cgroup_bytes == CGROUP_UNLIMITED)
        return ADMISSION_UNLIMITED;
    if (!read_statm(used))
        return otherwise;
    const int64_t by_rlimits = left_by_rlimits(used),
                  by_cgroup = left_by_cgroup(p->room.cgroup_bytes, used);
    return by_rlimits < by_cgroup ? by_rlimits : by_cgroup;
}

static bool is_low(int64_t memory_bytes)
{
    const struct admission idle = {.max_client_conn = 1, .memory_bytes = memory_bytes};
    return admission_of_session(&idle) == ADMISSION_NO_MEMORY;
}

void resources_init(struct proxy *p)
{
    /* Each further arena would take 64 MB of address space, and what is free in it would be of no use to the other threads. */
    if (memory_is_limited())
        allocator_use_one_arena();
    p->room.cgroup_bytes = read_cgroup_limit(cgroup_memory_bytes);
    atomic_init(&p->room.memory_bytes, ADMISSION_UNLIMITED);
    atomic_init(&p->room.descriptors, ADMISSION_UNLIMITED);
}

int64_t resources_memory_limit(const struct proxy *p)
{
    const int64_t size = soft_limit(RLIMIT_AS), data = soft_limit(RLIMIT_DATA);
    const int64_t by_rlimits = size < data ? size : data;
    return by_rlimits < p->room.cgroup_bytes ? by_rlimits : p->room.cgroup_bytes;
}

void resources_measure(struct proxy *p)
{
    const int64_t before = atomic_load_explicit(&p->room.memory_bytes, memory_order_relaxed);
    const int64_t sessions = atomic_load_explicit(&p->n_sessions, memory_order_relaxed);
    /* The warning below asks the operator to raise the limit. */
    if (is_low(before) && p->room.cgroup_bytes != CGROUP_UNLIMITED)
        p->room.cgroup_bytes = read_cgroup_limit(cgroup_memory_bytes);
    const int64_t left = memory_left(p, before);
    atomic_store_explicit(&p->room.descriptors, soft_limit(RLIMIT_NOFILE), memory_order_relaxed);
    atomic_store_explicit(&p->room.sessions, sessions, memory_order_relaxed);
    atomic_store_explicit(&p->room.memory_bytes, left, memory_order_relaxed);
    if (is_low(left) && !is_low(before))
        log_warning(
            "daemon.memory.low",
            "at most %lld kB of the memory limit are left, so new clients are refused; raise "
            "the limit (ulimit -v and -d, that of the container, or LimitAS, LimitDATA "
            "and MemoryMax of the service)",
            (long long)left / 1024);
    else if (is_low(before) && !is_low(left))
        log_notice("daemon.memory.recovered", "there is memory for new clients again");
}

/* Linux ignores a limit of 0 when core_pattern is a pipe, but writes to neither a pipe nor a file at a limit of 1.
 * PR_SET_DUMPABLE would also hide /proc/PID/exe and /proc/PID/fd from the operator's tools. */
enum { CORE_LIMIT_NONE = 1 };

void resources_allow_core_dumps(bool allowed)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_CORE, &limit) != 0)
        return;
    limit.rlim_cur = allowed || limit.rlim_max == 0 ? limit.rlim_max : CORE_LIMIT_NONE;
    /* A soft limit within the hard one cannot be refused. */
    (void)setrlimit(RLIMIT_CORE, &limit);
}
