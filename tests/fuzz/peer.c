#include "peer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"

enum { RECEIVE_MAX = 64 * 1024, TRACED_MAX = 400 };

bool peer_traces(void)
{
    static int traces = -1;
    if (traces < 0)
        traces = getenv("TANIST_FUZZ_TRACE") != NULL;
    return traces;
}

static void trace(const struct peer *p, const char *verb, const uint8_t *bytes, size_t n)
{
    if (!peer_traces())
        return;
    fprintf(stderr, "%c %s ", p->name, verb);
    for (size_t i = 0; i < n && i < TRACED_MAX; i++)
        fputc(bytes[i] >= ' ' && bytes[i] <= '~' ? bytes[i] : bytes[i] ? '.' : '|', stderr);
    fputc('\n', stderr);
}

int peer_open(struct peer *p, char name)
{
    int fds[2];
    BUG_ON(p->open);
    BUG_ON(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) != 0);
    *p = (struct peer){.name = name, .open = true, .fd = fds[0]};
    return fds[1];
}

void peer_close(struct peer *p)
{
    if (p->open) {
        trace(p, "is closed", NULL, 0);
        close(p->fd);
    }
    inbuf_free(&p->in);
    inbuf_free(&p->out);
    *p = (struct peer){0};
}

void peer_add(struct peer *p, struct slice bytes)
{
    if (bytes.n == 0)
        return;
    uint8_t *room = inbuf_room(&p->out, bytes.n);
    BUG_ON(!room);
    memcpy(room, bytes.p, bytes.n);
    p->out.n += bytes.n;
}

void peer_add_written(struct peer *p, const struct writer *w)
{
    BUG_ON(w->bad);
    peer_add(p, (struct slice){(const char *)w->p, w->n});
}

void peer_add_message(struct peer *p, uint8_t type, struct slice body)
{
    uint8_t header[FRAME_HEADER] = {type};
    put_be32(header + 1, (uint32_t)body.n + 4);
    peer_add(p, (struct slice){(const char *)header, sizeof(header)});
    peer_add(p, body);
}

void peer_replace(struct peer *p, size_t at, size_t n, const struct message *m)
{
    struct inbuf rest = {0};
    BUG_ON(at < p->released || at + n > p->out.n);
    if (at + n < p->out.n)
        BUG_ON(!inbuf_keep(&rest, p->out.p + at + n, p->out.n - at - n));
    p->out.n = at;
    if (m->type)
        peer_add_message(p, m->type, (struct slice){(const char *)m->body, m->n});
    peer_add(p, (struct slice){(const char *)rest.p, rest.n});
    inbuf_free(&rest);
}

bool peer_send(struct peer *p)
{
    BUG_ON(p->released > p->out.n);
    if (!p->open || p->released == 0)
        return false;
    const ssize_t n = send(p->fd, p->out.p, p->released, MSG_NOSIGNAL);
    if (n <= 0)
        return false;
    trace(p, "sends", p->out.p, (size_t)n);
    p->released -= (size_t)n;
    BUG_ON(!inbuf_keep(&p->out, p->out.p + n, p->out.n - (size_t)n));
    return true;
}

bool peer_receive(struct peer *p)
{
    static uint8_t bytes[RECEIVE_MAX];
    if (!p->open || p->stalled)
        return false;
    const ssize_t n = recv(p->fd, bytes, sizeof(bytes), 0);
    if (n < 0 && errno == EAGAIN)
        return false;
    if (n <= 0) {
        peer_close(p);
        return true;
    }
    trace(p, "gets ", bytes, (size_t)n);
    if (p->taken > 0)
        BUG_ON(!inbuf_keep(&p->in, p->in.p + p->taken, p->in.n - p->taken));
    p->taken = 0;
    uint8_t *room = inbuf_room(&p->in, (size_t)n);
    BUG_ON(!room);
    memcpy(room, bytes, (size_t)n);
    p->in.n += (size_t)n;
    return true;
}

enum frame_result peer_next(struct peer *p, enum frame_dir dir, struct message *out)
{
    const size_t left = p->in.n - p->taken;
    if (left < FRAME_HEADER)
        return FRAME_MORE;
    const uint8_t *at = p->in.p + p->taken;
    const size_t total = 1 + (size_t)be32(at + 1);
    /* Not frame_next: the daemon makes a server fail by a body that is too short for its type. */
    if (!msgtype_table[dir][at[0]].name || total < FRAME_HEADER)
        return FRAME_BAD;
    if (total > left)
        return FRAME_MORE;
    *out = (struct message){.type = at[0], .body = at + FRAME_HEADER, .n = total - FRAME_HEADER};
    p->taken += total;
    return FRAME_OK;
}
