#include "inherited.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

static bool listens(int fd)
{
    int on = 0, type = 0;
    socklen_t n = sizeof(on), m = sizeof(type);
    return getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &on, &n) == 0 && on &&
           getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &m) == 0 && type == SOCK_STREAM;
}

bool inherited_add(struct inherited *in, int fd)
{
    struct sockaddr_storage at = {.ss_family = AF_UNSPEC};
    socklen_t n = sizeof(at);
    if (in->n == INHERITED_MAX || !listens(fd) || getsockname(fd, (struct sockaddr *)&at, &n) < 0) {
        close(fd);
        return false;
    }
    (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
    (void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
    int only6 = 1;
    n = sizeof(only6);
    (void)getsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only6, &n);
    in->only6[in->n] = only6;
    in->fds[in->n] = fd;
    in->at[in->n++] = at;
    return true;
}

void inherited_hold(struct inherited *in, int fd)
{
    struct stat st;
    if (in->n_held < INHERITED_MAX && fstat(fd, &st) == 0)
        in->held[in->n_held++] = st.st_ino;
}

bool inherited_is_held(const struct inherited *in, int fd)
{
    struct stat st;
    if (in->n_held == 0 || fstat(fd, &st) < 0)
        return false;
    for (int i = 0; i < in->n_held; i++)
        if (in->held[i] == st.st_ino)
            return true;
    return false;
}

static bool same(const struct sockaddr_storage *a, const struct sockaddr *b)
{
    if (a->ss_family != b->sa_family)
        return false;
    if (b->sa_family == AF_UNIX)
        return strcmp(((const struct sockaddr_un *)(const void *)a)->sun_path,
                      ((const struct sockaddr_un *)(const void *)b)->sun_path) == 0;
    if (b->sa_family == AF_INET) {
        const struct sockaddr_in *x = (const void *)a, *y = (const void *)b;
        return x->sin_port == y->sin_port && x->sin_addr.s_addr == y->sin_addr.s_addr;
    }
    const struct sockaddr_in6 *x = (const void *)a, *y = (const void *)b;
    return b->sa_family == AF_INET6 && x->sin6_port == y->sin6_port &&
           memcmp(&x->sin6_addr, &y->sin6_addr, sizeof(x->sin6_addr)) == 0 &&
           x->sin6_scope_id == y->sin6_scope_id;
}

/* systemd's ListenStream=6432 is one socket for both families. */
static bool covers(const struct sockaddr_storage *a, bool only6, const struct sockaddr *b)
{
    if (a->ss_family != AF_INET6 || b->sa_family != AF_INET || only6)
        return false;
    const struct sockaddr_in6 *x = (const void *)a;
    const struct sockaddr_in *y = (const void *)b;
    return x->sin6_port == y->sin_port && y->sin_addr.s_addr == htonl(INADDR_ANY) &&
           memcmp(&x->sin6_addr, &in6addr_any, sizeof(in6addr_any)) == 0;
}

int inherited_take(struct inherited *in, const struct sockaddr *addr)
{
    int found = INHERITED_NONE;
    for (int i = 0; i < in->n; i++) {
        if (covers(&in->at[i], in->only6[i], addr))
            found = INHERITED_COVERED;
        if (in->fds[i] < 0 || !same(&in->at[i], addr))
            continue;
        const int fd = in->fds[i];
        in->fds[i] = -1;
        return fd;
    }
    return found;
}

int inherited_close(struct inherited *in)
{
    int left = 0;
    for (int i = 0; i < in->n; i++) {
        if (in->fds[i] < 0)
            continue;
        close(in->fds[i]);
        left++;
    }
    in->n = 0;
    return left;
}
