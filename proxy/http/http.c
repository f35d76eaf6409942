#include "http.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/loop.h"
#include "replication/base/str.h"
#include "proxy/context/proxy.h"
#include "proxy/wire/crypto.h"
#include "history.h"
#include "http_private.h"
#include "stream.h"

/* The server's life. Only the address and the port need another socket, and so another server; a reload may itself have come by HTTP,
 * so the old one ends with a turn of the loop of its own. */

/* Where we listen. */
struct place {
    char address[TOPO_HOST_MAX];
    int64_t port; /* 0: nowhere */
};

struct http {
    struct proxy *proxy;
    struct httpd *httpd; /* NULL: off */
    int fd;              /* its socket; -1: none */
    /* The place of the configuration in force. */
    struct place place;
    /* Until the move, httpd is still at the previous place, and the new socket (or -1) waits here. */
    bool move_due;
    int move_fd;
    struct token token;
    struct {
        int fd; /* -1: none */
        struct place place;
        struct token token;
    } next;
    uv_timer_t move;
    struct streams streams;
    struct history history;
    struct pulse pulse;
};

static void on_request(void *arg, struct httpd_request *r)
{
    struct http *h = arg;
    routes_run(&(struct exchange){.proxy = h->proxy,
                                  .token = &h->token,
                                  .streams = &h->streams,
                                  .history = &h->history,
                                  .pulse = &h->pulse,
                                  .r = r});
}

static bool place_eq(const struct place *a, const struct place *b)
{
    return a->port == b->port && (!a->port || strcmp(a->address, b->address) == 0);
}

static void http_on_move(uv_timer_t *t)
{
    struct http *h = t->data;
    struct err e = {0};
    BUG_ON(!h->move_due);
    if (h->httpd)
        httpd_stop(h->httpd);
    h->httpd = NULL;
    h->fd = h->move_fd;
    h->move_fd = -1;
    h->move_due = false;
    if (h->fd < 0) {
        history_stop(&h->history);
        return;
    }
    if (httpd_start(&h->proxy->loop, h->fd, on_request, h, &h->httpd, &e) < 0) {
        h->place.port = 0; /* the next reload tries again */
        h->fd = -1;
        log_error("http.failed", "no HTTP: %s", e.text);
        return;
    }
    history_start(&h->history);
    log_notice("http.listening", "HTTP on %s port %lld", h->place.address,
               (long long)h->place.port);
}

int http_prepare(struct http *h, const struct config *c, struct err *e)
{
    struct place place = {.port = c->http.port};
    (void)str_copy(place.address, sizeof(place.address), c->http.address);
    http_abort(h);
    const int rc =
        token_read(c->http.token_file, c->tanist.group_readable_secrets, &h->next.token, e);
    if (rc < 0)
        return rc;
    h->next.place = place;
    if (place_eq(&place, &h->place) || !place.port)
        return 0;
    h->next.fd = http_listener_open(&c->http, h->proxy->inherited, h->fd, e);
    return h->next.fd < 0 ? h->next.fd : 0;
}

static void cancel_move(struct http *h)
{
    uv_timer_stop(&h->move);
    if (h->move_fd >= 0)
        close(h->move_fd);
    h->move_fd = -1;
    h->move_due = false;
}

void http_commit(struct http *h)
{
    h->token = h->next.token;
    crypto_wipe(&h->next.token, sizeof(h->next.token));
    if (place_eq(&h->next.place, &h->place))
        return;
    cancel_move(h);
    h->place = h->next.place;
    h->move_due = true;
    h->move_fd = h->next.fd;
    h->next.fd = -1;
}

void http_move(struct http *h)
{
    if (h->move_due)
        uv_timer_start(&h->move, http_on_move, 0, 0);
}

void http_abort(struct http *h)
{
    crypto_wipe(&h->next.token, sizeof(h->next.token));
    if (h->next.fd >= 0)
        close(h->next.fd);
    h->next.fd = -1;
}

int http_new(struct proxy *p, struct http **out, struct err *e)
{
    struct http *h = calloc(1, sizeof(*h));
    if (!h)
        return err_set(e, ERR_NOMEM, "no memory for HTTP");
    h->proxy = p;
    h->fd = h->move_fd = h->next.fd = -1;
    uv_timer_init(&p->loop.uv, &h->move);
    streams_init(&h->streams, &p->loop.uv, p->manager);
    history_init(&h->history, p);
    h->move.data = h;
    *out = h;
    return http_prepare(h, p->conf, e);
}

int http_fd(const struct http *h)
{
    return h->httpd ? h->fd : -1;
}

void http_leave(struct http *h)
{
    cancel_move(h);
    if (h->httpd)
        httpd_stop(h->httpd);
    h->httpd = NULL;
}

void http_close(struct http *h)
{
    if (!h)
        return;
    http_abort(h);
    http_leave(h);
    uv_close((uv_handle_t *)&h->move, NULL);
    uv_close((uv_handle_t *)&h->streams.tick, NULL);
    uv_close((uv_handle_t *)&h->history.tick, NULL);
}

void http_free(struct http *h)
{
    if (!h)
        return;
    crypto_wipe(&h->token, sizeof(h->token));
    history_fini(&h->history);
    free(h);
}
