#include "fdpass.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

struct head {
    char word[FDPASS_WORD_MAX + 1];
    uint32_t number;
};

union control {
    struct cmsghdr align;
    char room[CMSG_SPACE(sizeof(int) * FDPASS_FDS_MAX)];
};

static int open_socket(const char *path, struct sockaddr_un *un, struct err *e)
{
    *un = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (!str_copy(un->sun_path, sizeof(un->sun_path), path))
        return err_set(e, ERR_INVALID, "state_dir is too long a path for a socket");
    const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    return fd < 0 ? err_errno(e, errno, "cannot make a Unix socket") : fd;
}

/* fd, if one of ours is at its other end; else it is closed. */
static int take(int fd, struct err *e)
{
    struct ucred cred = {.uid = (uid_t)-1};
    socklen_t n = sizeof(cred);
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &n) == 0 &&
        (cred.uid == geteuid() || cred.uid == 0))
        return fd;
    close(fd);
    return err_set(e, ERR_REFUSED, "the peer is a process of another user (%u)",
                   (unsigned)cred.uid);
}

static int fail(int fd, int errnum, struct err *e, const char *what)
{
    close(fd);
    return err_errno(e, errnum, "%s", what);
}

int fdpass_listen(const char *path, struct err *e)
{
    struct sockaddr_un un;
    const int fd = open_socket(path, &un, e);
    if (fd < 0)
        return fd;
    unlink(path);
    if (bind(fd, (const struct sockaddr *)&un, sizeof(un)) < 0 || listen(fd, 1) < 0)
        return fail(fd, errno, e, path);
    return fd;
}

int fdpass_accept(int fd, int timeout_ms, struct err *e)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    const int rc = poll(&p, 1, timeout_ms);
    if (rc == 0)
        return err_set(e, ERR_TIMEOUT, "the process that runs does not answer");
    const int other = rc < 0 ? -1 : accept4(fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    return other < 0 ? err_errno(e, errno, "the process that runs cannot be reached")
                     : take(other, e);
}

int fdpass_connect(const char *path, struct err *e)
{
    struct sockaddr_un un;
    const int fd = open_socket(path, &un, e);
    if (fd < 0)
        return fd;
    if (connect(fd, (const struct sockaddr *)&un, sizeof(un)) < 0)
        return fail(fd, errno, e, path);
    return take(fd, e);
}

int fdpass_pid(int fd)
{
    struct ucred cred = {.pid = 0};
    socklen_t n = sizeof(cred);
    (void)getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &n);
    return (int)cred.pid;
}

int fdpass_send(int fd, const char *word, uint32_t number, const int *fds, int n_fds, struct err *e)
{
    struct head h = {.number = number};
    union control c = {.room = {0}};
    struct iovec iov = {.iov_base = &h, .iov_len = sizeof(h)};
    struct msghdr m = {.msg_iov = &iov, .msg_iovlen = 1};
    BUG_ON(n_fds > FDPASS_FDS_MAX || !str_copy(h.word, sizeof(h.word), word));
    if (n_fds > 0) {
        const size_t size = sizeof(int) * (size_t)n_fds;
        m.msg_control = c.room;
        m.msg_controllen = (socklen_t)CMSG_SPACE(size);
        struct cmsghdr *cm = CMSG_FIRSTHDR(&m);
        cm->cmsg_level = SOL_SOCKET;
        cm->cmsg_type = SCM_RIGHTS;
        cm->cmsg_len = (socklen_t)CMSG_LEN(size);
        memcpy(CMSG_DATA(cm), fds, size);
    }
    if (sendmsg(fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT) >= 0)
        return 0;
    /* ETOOMANYREFS: too many descriptors are under way already. */
    if (errno == EAGAIN || errno == EINTR || errno == ENOBUFS || errno == ETOOMANYREFS)
        return err_set(e, ERR_AGAIN, "the other process is behind");
    return err_errno(e, errno, "cannot send to the other process");
}

/* The CMSG_NXTHDR() of musl mixes signed and unsigned numbers. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wsign-conversion"
#pragma GCC diagnostic ignored "-Wsign-compare"
static void take_fds(struct msghdr *m, struct fdpass_msg *out)
{
    for (struct cmsghdr *cm = CMSG_FIRSTHDR(m); cm; cm = CMSG_NXTHDR(m, cm)) {
        if (cm->cmsg_level != SOL_SOCKET || cm->cmsg_type != SCM_RIGHTS)
            continue;
        const size_t n = (cm->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        BUG_ON((size_t)out->n_fds + n > FDPASS_FDS_MAX);
        memcpy(out->fds + out->n_fds, CMSG_DATA(cm), n * sizeof(int));
        out->n_fds += (int)n;
    }
}
#pragma GCC diagnostic pop

int fdpass_recv(int fd, struct fdpass_msg *out, struct err *e)
{
    struct head h;
    union control c;
    struct iovec iov = {.iov_base = &h, .iov_len = sizeof(h)};
    struct msghdr m = {
        .msg_iov = &iov, .msg_iovlen = 1, .msg_control = c.room, .msg_controllen = sizeof(c.room)};
    *out = (struct fdpass_msg){.n_fds = 0};
    const ssize_t n = recvmsg(fd, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return err_set(e, ERR_AGAIN, "nothing came");
    if (n == 0 || (n < 0 && errno == ECONNRESET))
        return err_set(e, ERR_EOF, "the other process has ended");
    if (n < 0)
        return err_errno(e, errno, "cannot receive from the other process");
    take_fds(&m, out);
    if (n == (ssize_t)sizeof(h) && !(m.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) &&
        memchr(h.word, 0, sizeof(h.word))) {
        memcpy(out->word, h.word, sizeof(h.word));
        out->number = h.number;
        return 0;
    }
    for (int i = 0; i < out->n_fds; i++)
        close(out->fds[i]);
    out->n_fds = 0;
    return err_set(e, ERR_PROTO, "the other process uses another takeover protocol");
}

int fdpass_await(int fd, int timeout_ms, struct fdpass_msg *out, struct err *e)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    const int rc = poll(&p, 1, timeout_ms);
    if (rc == 0)
        return err_set(e, ERR_TIMEOUT, "the other process does not answer");
    return rc < 0 ? err_errno(e, errno, "poll") : fdpass_recv(fd, out, e);
}
