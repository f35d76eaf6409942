#include "round_trip.h"

#include <netinet/in.h>
#include <sys/param.h>
#include <sys/socket.h>

/* glibc's struct tcp_info lacks tcpi_min_rtt. musl has it, but comes without the kernel's headers. */
#ifdef __GLIBC__
#include <linux/tcp.h>
#else
#include <netinet/tcp.h>
#endif

usec_t round_trip_if_far(int fd)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    /* Delayed acknowledgements raise the smoothed time also nearby, but not the shortest. */
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
        info.tcpi_min_rtt < 10 * USEC_PER_MS)
        return 0;
    return MIN((usec_t)info.tcpi_rtt, USEC_PER_SEC);
}
