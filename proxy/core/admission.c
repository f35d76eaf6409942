#include "admission.h"

#include <sys/param.h>

#include "replication/base/bug.h"

/* Sessions and logins may each use half of the memory above the reserve. */
static int64_t fitting_memory(const struct admission *a, int64_t bytes_each)
{
    const int64_t spare = a->memory_bytes - ADMISSION_RESERVE_BYTES;
    return spare > 0 ? spare / 2 / bytes_each : 0;
}

enum admission_verdict admission_of_session(const struct admission *a)
{
    if (a->sessions >= a->max_client_conn)
        return ADMISSION_FULL;
    const int64_t more = fitting_memory(a, ADMISSION_SESSION_BYTES);
    return more > 0 && a->sessions < a->sessions_measured + more ? ADMISSION_OK
                                                                 : ADMISSION_NO_MEMORY;
}

int64_t admission_reserve_waived(int64_t cgroup_bytes)
{
    enum { LIMIT_PER_RESERVE = 8 };
    BUG_ON(cgroup_bytes <= 0);
    return ADMISSION_RESERVE_BYTES - MIN(ADMISSION_RESERVE_BYTES, cgroup_bytes / LIMIT_PER_RESERVE);
}

int64_t admission_descriptors(int64_t limit, int nodes, enum descriptor_user user)
{
    enum { OWN = 64, OWN_PER_NODE = 8, POOLS_MAX = 256 };
    const int64_t own = MIN(OWN + (int64_t)nodes * OWN_PER_NODE, limit / 4);
    const int64_t pools = MIN(POOLS_MAX, limit / 16);
    const int64_t left[] = {[DESCRIPTORS_OF_CLIENTS] = own + pools,
                            [DESCRIPTORS_OF_REPLICAS] = own + pools / 2,
                            [DESCRIPTORS_OF_PRIMARY] = own};
    return limit - left[user];
}

int admission_open_workers(int workers, int64_t clients)
{
    BUG_ON(workers < 1);
    const int64_t filled = clients / ADMISSION_CLIENTS_PER_WORKER;
    return (int)MIN(workers, filled > ADMISSION_WORKERS_MIN ? filled : ADMISSION_WORKERS_MIN);
}

bool admission_drops_login(const struct admission *a, int64_t own_logins)
{
    BUG_ON(a->workers < 1);
    const int64_t by_setting = a->max_client_conn + ADMISSION_LOGINS_EXTRA - a->sessions;
    /* The other half is for server connections. */
    const int64_t by_descriptors = (a->descriptors - a->sessions) / 2;
    const int64_t room =
        MIN(MIN(by_setting, by_descriptors), fitting_memory(a, ADMISSION_LOGIN_BYTES));
    /* A worker below its share keeps its logins: they are newer than those of the workers above it. */
    return a->logins > room && own_logins > room / a->workers && own_logins > ADMISSION_LOGINS_MIN;
}
