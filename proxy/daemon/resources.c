#include "resources.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "replication/base/log.h"
#include "proxy/core/admission.h"
#include "proxy/context/proxy.h"

/* The columns of /proc/self/statm, in pages. The last one includes the stack, which RLIMIT_DATA does not count. */
enum { STATM_SIZE = 0, STATM_DATA = 5, STATM_NR };

static int64_t soft_limit(unsigned resource)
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
    const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t n = read(fd, text, sizeof(text) - 1);
    close(fd);
    if (n <= 0)
        return false;
    text[n] = 0;
    for (int i = 0; i < STATM_NR; i++)
        bytes[i] = strtoll(at, &at, 10) * sysconf(_SC_PAGESIZE);
    return true;
}

/* The allocator keeps most of what is freed, and the kernel counts that as used. */
static int64_t freed_bytes(void)
{
#if __GLIBC_PREREQ(2, 33)
    return (int64_t)mallinfo2().fordblks;
#else
    return (unsigned)mallinfo().fordblks;
#endif
}

/* Returns the bytes that can still be allocated, or `otherwise` if that cannot be found out. */
static int64_t memory_left(int64_t otherwise)
{
    int64_t used[STATM_NR];
    if (!memory_is_limited())
        return ADMISSION_UNLIMITED;
    if (!read_statm(used))
        return otherwise;
    const int64_t by_size = soft_limit(RLIMIT_AS) - used[STATM_SIZE],
                  by_data = soft_limit(RLIMIT_DATA) - used[STATM_DATA];
    return (by_size < by_data ? by_size : by_data) + freed_bytes();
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
        (void)mallopt(M_ARENA_MAX, 1);
    atomic_init(&p->room.memory_bytes, ADMISSION_UNLIMITED);
    atomic_init(&p->room.descriptors, ADMISSION_UNLIMITED);
}

void resources_measure(struct proxy *p)
{
    const int64_t before = atomic_load_explicit(&p->room.memory_bytes, memory_order_relaxed);
    const int64_t sessions = atomic_load_explicit(&p->n_sessions, memory_order_relaxed);
    const int64_t left = memory_left(before);
    atomic_store_explicit(&p->room.descriptors, soft_limit(RLIMIT_NOFILE), memory_order_relaxed);
    atomic_store_explicit(&p->room.sessions, sessions, memory_order_relaxed);
    atomic_store_explicit(&p->room.memory_bytes, left, memory_order_relaxed);
    if (is_low(left) && !is_low(before))
        log_warning("daemon.memory.low",
                    "only %lld kB of the memory limit are left, so new clients are refused; raise "
                    "the limit (ulimit -v and -d, or LimitAS and LimitDATA of the service)",
                    (long long)left / 1024);
    else if (is_low(before) && !is_low(left))
        log_notice("daemon.memory.recovered", "there is memory for new clients again");
}
