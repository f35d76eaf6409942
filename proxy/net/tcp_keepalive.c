#include "tcp_keepalive.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

static const int options[KEEPALIVE_CHECK] = {[KEEPALIVE_IDLE] = TCP_KEEPIDLE,
                                             [KEEPALIVE_INTERVAL] = TCP_KEEPINTVL,
                                             [KEEPALIVE_COUNT] = TCP_KEEPCNT,
                                             [KEEPALIVE_USER_TIMEOUT] = TCP_USER_TIMEOUT};

/* Returns the system's default of an option. setsockopt has no value for "default", so it is read
 * from a new socket. */
static int default_of(int option)
{
    int value = 0;
    socklen_t n = sizeof(value);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return 0;
    (void)getsockopt(fd, IPPROTO_TCP, option, &value, &n);
    close(fd);
    return value;
}

void tcp_keepalive_apply(int fd, const struct keepalive *have, const struct keepalive *want)
{
    for (int i = 0; i < KEEPALIVE_CHECK; i++) {
        if (have->values[i] == want->values[i])
            continue;
        const int value = want->values[i] ? want->values[i] : default_of(options[i]);
        (void)setsockopt(fd, IPPROTO_TCP, options[i], &value, sizeof(value));
    }
}

bool tcp_keepalive_unacknowledged(int fd, usec_t time)
{
    struct tcp_info info = {0};
    socklen_t n = sizeof(info);
    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &n) == 0 && info.tcpi_retransmits > 0 &&
           (usec_t)info.tcpi_last_ack_recv * USEC_PER_MS >= time;
}
