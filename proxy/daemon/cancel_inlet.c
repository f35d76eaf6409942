#include "cancel_inlet.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "proxy/client/client_events.h"
#include "proxy/context/proxy.h"
#include "proxy/net/fdpass.h"
#include "worker.h"

struct cancel_inlet {
    uv_poll_t poll;
    int fd;
    struct proxy *proxy;
};

static void on_message(uv_poll_t *h, int status, int events)
{
    struct cancel_inlet *in = CONTAINER_OF(h, struct cancel_inlet, poll);
    struct fdpass_msg m;
    struct err e = {0};
    (void)events;
    const int rc = status < 0 ? ERR_IO : fdpass_recv(in->fd, &m, &e);
    if (rc == ERR_EOF || rc == ERR_IO)
        uv_poll_stop(h);
    for (int i = 0; rc == 0 && i < m.n_fds; i++) {
        proxy_count_client(in->proxy, 1);
        worker_give_client(in->proxy->workers[0], m.fds[i], &(struct client_entry){0});
    }
}

struct cancel_inlet *cancel_inlet_new(struct proxy *p, int *theirs, struct err *e)
{
    int fds[2];
    struct cancel_inlet *in = calloc(1, sizeof(*in));
    if (!in || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) < 0) {
        err_errno(e, errno, "cannot make a socket pair");
        free(in);
        return NULL;
    }
    in->fd = fds[0];
    in->proxy = p;
    *theirs = fds[1];
    BUG_ON(uv_poll_init(&p->loop.uv, &in->poll, in->fd) != 0);
    uv_poll_start(&in->poll, UV_READABLE, on_message);
    return in;
}

static void on_closed(uv_handle_t *h)
{
    free(CONTAINER_OF((uv_poll_t *)h, struct cancel_inlet, poll));
}

void cancel_inlet_close(struct cancel_inlet *in)
{
    if (!in)
        return;
    uv_close((uv_handle_t *)&in->poll, on_closed);
    close(in->fd);
}
