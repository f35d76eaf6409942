#include "core_dumps.h"

#include <sys/resource.h>

/* Linux ignores a limit of 0 when core_pattern is a pipe, but writes to neither a pipe nor a file at a limit of 1.
 * PR_SET_DUMPABLE would also hide /proc/PID/exe and /proc/PID/fd from the operator's tools. */
enum { CORE_LIMIT_NONE = 1 };

void core_dumps_allow(bool allowed)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_CORE, &limit) != 0)
        return;
    limit.rlim_cur = allowed || limit.rlim_max == 0 ? limit.rlim_max : CORE_LIMIT_NONE;
    /* A soft limit within the hard one cannot be refused. */
    (void)setrlimit(RLIMIT_CORE, &limit);
}
