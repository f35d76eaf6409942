#include "oneshot.h"

#include <netdb.h>

#include "replication/base/bug.h"
#include "proxy/wire/startup.h"
#include "tls.h"

static void on_timer_closed(uv_handle_t *h)
{
    struct oneshot *c = CONTAINER_OF((uv_timer_t *)h, struct oneshot, timer);
    c->on_closed(c);
}

static void end(struct oneshot *c, const struct err *why)
{
    if (c->ended)
        return;
    c->ended = true;
    stream_close(&c->st);
    uv_freeaddrinfo(c->addresses);
    c->addresses = c->untried = NULL;
    if (c->resolving) /* its callback closes the timer */
        (void)uv_cancel((uv_req_t *)&c->resolve);
    else
        uv_close((uv_handle_t *)&c->timer, on_timer_closed);
    c->on_end(c, why);
    inbuf_free(&c->reply);
}

void oneshot_end(struct oneshot *c)
{
    end(c, NULL);
}

static bool awaits_tls(const struct oneshot *c)
{
    return c->tls && !c->st.tls && !c->tls_declined;
}

static void on_ready(struct stream *st)
{
    struct oneshot *c = CONTAINER_OF(st, struct oneshot, st);
    uint8_t request[16];
    struct writer w = c->message;
    if (awaits_tls(c)) {
        w = writer_of(request, sizeof(request));
        startup_write_ssl(&w);
    } else if (w.n == 0 && st->tls) {
        c->presented = tls_expiry_of_peer(st->tls);
        end(c, NULL);
        return;
    }
    stream_send(st, w.p, w.n);
}

static void read_tls_answer(struct oneshot *c)
{
    uint8_t answer = 0;
    struct err e;
    if (stream_recv(&c->st, &answer, 1, NULL) == ERR_AGAIN)
        return;
    struct tls *tls = answer == 'S' ? tls_connect_new(c->tls, c->st.fd, c->tls_host) : NULL;
    if (tls) {
        stream_start_tls(&c->st, tls);
    } else if (answer == 'N' && c->tls_optional) {
        c->tls_declined = true;
        on_ready(&c->st);
    } else {
        err_set(&e, ERR_TLS, "it does not begin TLS");
        end(c, &e);
    }
}

static void read_reply(struct oneshot *c)
{
    const size_t length = be32(c->answer), left = length - c->reply.n;
    const size_t piece = left < STREAM_HIGH ? left : STREAM_HIGH;
    uint8_t *room = length <= c->reply_max && piece > 0 ? inbuf_room(&c->reply, piece) : NULL;
    const long got = room ? stream_recv(&c->st, room, piece, NULL) : 0;
    if (got > 0)
        inbuf_wrote(&c->reply, (size_t)got);
    if (got > 0 ? c->reply.n == length : got != ERR_AGAIN)
        end(c, NULL);
}

static void on_readable(struct stream *st)
{
    struct oneshot *c = CONTAINER_OF(st, struct oneshot, st);
    if (awaits_tls(c)) {
        read_tls_answer(c);
        return;
    }
    if (c->answer_n == sizeof(c->answer)) {
        read_reply(c);
        return;
    }
    const long got =
        stream_recv(st, c->answer + c->answer_n, sizeof(c->answer) - c->answer_n, NULL);
    if (got > 0)
        c->answer_n += (size_t)got;
    if (got > 0 ? c->answer_n == sizeof(c->answer) && !c->reply_max : got != ERR_AGAIN)
        end(c, NULL);
}

static void on_gone(struct stream *st)
{
    end(CONTAINER_OF(st, struct oneshot, st), NULL);
}

static void connect_next(struct oneshot *c);

/* Only a connection that never opened is replaced, so the message is sent at most once. */
static void give_up(struct oneshot *c, const struct err *why)
{
    if (c->st.state == STREAM_CONNECTING && c->untried)
        connect_next(c);
    else
        end(c, why);
}

static void on_error(struct stream *st, const struct err *e)
{
    give_up(CONTAINER_OF(st, struct oneshot, st), e);
}

static const struct stream_ops ops = {.on_ready = on_ready,
                                      .on_readable = on_readable,
                                      .on_drained = on_gone,
                                      .on_hangup = on_gone,
                                      .on_error = on_error};

static void on_timeout(uv_timer_t *t)
{
    struct oneshot *c = CONTAINER_OF(t, struct oneshot, timer);
    c->timed_out = c->st.state != STREAM_CONNECTING;
    if (c->reply_max)
        end(c, NULL);
    else
        give_up(c, NULL);
}

static void connect_next(struct oneshot *c)
{
    struct loop *l = CONTAINER_OF(c->timer.loop, struct loop, uv);
    struct err e;
    BUG_ON(!c->untried);
    stream_close(&c->st);
    while (c->untried) {
        const struct addrinfo *a = c->untried;
        c->untried = a->ai_next;
        if (stream_connect(&c->st, &ops, l, a->ai_addr, a->ai_addrlen, &e) == 0) {
            if (!c->reply_max)
                uv_timer_start(&c->timer, on_timeout, (uint64_t)c->timeout_ms, 0);
            return;
        }
    }
    end(c, &e);
}

static void start_timer(struct oneshot *c, struct loop *l)
{
    uv_timer_init(&l->uv, &c->timer);
    uv_timer_start(&c->timer, on_timeout, (uint64_t)c->timeout_ms, 0);
}

int oneshot_start(struct oneshot *c, struct loop *l, const struct sockaddr *addr,
                  socklen_t addr_len, struct err *e)
{
    const int rc = stream_connect(&c->st, &ops, l, addr, addr_len, e);
    if (rc == 0)
        start_timer(c, l);
    return rc;
}

int oneshot_start_on(struct oneshot *c, struct loop *l, int fd, struct err *e)
{
    const int rc = stream_open(&c->st, &ops, l, fd, e);
    if (rc < 0)
        return rc;
    start_timer(c, l);
    on_ready(&c->st);
    return 0;
}

static void on_resolved(uv_getaddrinfo_t *req, int status, struct addrinfo *list)
{
    struct oneshot *c = CONTAINER_OF(req, struct oneshot, resolve);
    struct err e;
    c->resolving = false;
    if (c->ended) {
        uv_freeaddrinfo(list);
        uv_close((uv_handle_t *)&c->timer, on_timer_closed);
    } else if (status < 0) {
        err_set(&e, ERR_IO, "%s", uv_strerror(status));
        end(c, &e);
    } else {
        c->addresses = c->untried = list;
        connect_next(c);
    }
}

int oneshot_start_by_name(struct oneshot *c, struct loop *l, const char *host, const char *port,
                          struct err *e)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_UNSPEC};
    const int rc = uv_getaddrinfo(&l->uv, &c->resolve, on_resolved, host, port, &hints);
    if (rc != 0)
        return err_set(e, ERR_IO, "%s", uv_strerror(rc));
    c->st.fd = -1;
    c->resolving = true;
    start_timer(c, l);
    return 0;
}
