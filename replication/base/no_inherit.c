#include "no_inherit.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/syscall.h>
#include <unistd.h>

/* musl has neither close_range() nor its flag CLOSE_RANGE_CLOEXEC. */
enum { RANGE_CLOEXEC = 1 << 2 };

void no_inherit(void)
{
    if (syscall(SYS_close_range, STDERR_FILENO + 1, UINT_MAX, RANGE_CLOEXEC) == 0)
        return;
    /* Linux has that flag since 5.11. */
    for (int fd = getdtablesize() - 1; fd > STDERR_FILENO; fd--)
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
}
