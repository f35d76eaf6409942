#include "no_inherit.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

void no_inherit(void)
{
    if (close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_CLOEXEC) == 0)
        return;
    /* Linux has that flag since 5.11. */
    for (int fd = getdtablesize() - 1; fd > STDERR_FILENO; fd--)
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
}
