#include "listener.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "proxy/net/inherited.h"

/* Only for the moment of bind: Linux would let any process of ours in that asks for it, too. */
static void share_port(int fd, int on)
{
    if (fd >= 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEPORT, &on, sizeof on);
}

static int listen_at(const struct addrinfo *a, int beside)
{
    enum { BACKLOG = 128 };
    const int on = 1, off = 0;
    const int fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (a->ai_family == AF_INET6) /* * is both families */
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    share_port(beside, 1);
    share_port(fd, beside >= 0);
    const bool ok = bind(fd, a->ai_addr, a->ai_addrlen) == 0 && listen(fd, BACKLOG) == 0;
    const int saved = errno;
    share_port(beside, 0);
    share_port(fd, 0);
    if (ok)
        return fd;
    close(fd);
    errno = saved;
    return -1;
}

int http_listener_open(const struct http_conf *c, struct inherited *had, int beside, struct err *e)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC,
                                   .ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    const bool any = strcmp(c->address, "*") == 0;
    struct addrinfo *found = NULL;
    char port[16];
    snprintf(port, sizeof port, "%lld", (long long)c->port);
    const int rc = getaddrinfo(any ? "::" : c->address, port, &hints, &found);
    if (rc != 0)
        return err_set(e, ERR_INVALID, "cannot resolve http.address %.120s: %s", c->address,
                       gai_strerror(rc));
    int fd = inherited_take(had, found->ai_addr);
    if (fd < 0)
        fd = listen_at(found, beside);
    if (fd < 0 && any && errno == EAFNOSUPPORT) { /* a machine without IPv6 */
        const struct sockaddr_in ip4 = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)c->port)};
        const struct addrinfo a = {.ai_family = AF_INET,
                                   .ai_addr = (struct sockaddr *)(uintptr_t)&ip4,
                                   .ai_addrlen = sizeof ip4};
        fd = listen_at(&a, beside);
    }
    const int saved = errno;
    freeaddrinfo(found);
    return fd >= 0
               ? fd
               : err_errno(e, saved, "cannot listen for HTTP on %.120s port %s", c->address, port);
}
