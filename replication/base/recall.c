#include "recall.h"

#include <sys/ioctl.h>
#include <sys/socket.h>

bool recall_unconfirmed(int fd)
{
    const struct linger reset = {.l_onoff = 1, .l_linger = 0};
    int unconfirmed = 0;
    /* This is SIOCOUTQ, by the name that needs no header of the kernel. */
    if (ioctl(fd, TIOCOUTQ, &unconfirmed) != 0 || unconfirmed == 0)
        return false;
    return setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) == 0;
}
