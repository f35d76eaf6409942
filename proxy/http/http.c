#include "http.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/loop.h"
#include "replication/base/str.h"
#include "proxy/context/proxy.h"
#include "proxy/wire/crypto.h"
#include "dashboard_link.h"
#include "history.h"
#include "http_private.h"
#include "https_files.h"
#include "listener.h"
#include "stream.h"

/* The server's life. A new address or port needs another server, and so does a new certificate, which libmicrohttpd reads only at its
 * start. A reload may itself have come by HTTP, so the old one ends with a turn of the loop of its own. */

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
    /* Those of httpd, and those of the server that the move starts. */
    struct https_files tls, move_tls;
    /* The stamp of the files that were last read, with success or not. */
    uint64_t tls_stamp;
    struct tokens tokens;
    int reading; /* enum http_reading */
    struct {
        int fd; /* -1: none */
        struct place place;
        bool moves;
        struct https_files tls;
        struct tokens tokens;
        int reading;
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
                                  .tokens = &h->tokens,
                                  .streams = &h->streams,
                                  .traffic = &h->history,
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
    https_files_clear(&h->tls);
    h->tls = h->move_tls;
    h->move_tls = (struct https_files){};
    if (h->fd < 0) {
        history_stop(&h->history);
        return;
    }
    const struct httpd_options options = {
        .fd = h->fd, .tls = h->tls.pem, .handler = on_request, .arg = h};
    if (httpd_start(&h->proxy->loop, &options, &h->httpd, &e) < 0) {
        h->place.port = 0; /* the next reload tries again */
        h->fd = -1;
        log_error("http.failed", "no HTTP: %s", e.text);
        return;
    }
    history_start(&h->history);
    log_notice("http.listening", "%s on %s port %lld", h->tls.stamp ? "HTTPS" : "HTTP",
               h->place.address, (long long)h->place.port);
}

/* Prepares a server with the present TLS files, unless the one in force will do. At the same place
 * it gets the same socket, so that no client is refused meanwhile. */
static int prepare_server(struct http *h, const struct config *c, struct err *e)
{
    struct place place = {.port = c->http.port};
    (void)str_copy(place.address, sizeof(place.address), c->http.address);
    const bool stays = place_eq(&place, &h->place);
    const struct https_files *in_force = h->move_due ? &h->move_tls : &h->tls;
    h->next.place = place;
    h->next.moves = !stays || (place.port && https_files_stamp(c) != in_force->stamp);
    if (!h->next.moves || !place.port)
        return 0;
    const int rc = https_files_read(c, &h->next.tls, e);
    if (rc < 0)
        return rc;
    if (!stays) {
        h->next.fd = http_listener_open(&c->http, h->proxy->inherited, h->fd, e);
        return h->next.fd < 0 ? h->next.fd : 0;
    }
    h->next.fd = fcntl(h->move_due ? h->move_fd : h->fd, F_DUPFD_CLOEXEC, 0);
    return h->next.fd < 0 ? err_errno(e, errno, "cannot start HTTP anew") : 0;
}

int http_prepare(struct http *h, const struct config *c, struct err *e)
{
    http_abort(h);
    h->next.reading = c->http.reading;
    const int rc = tokens_load(c, &h->next.tokens, e);
    return rc < 0 ? rc : prepare_server(h, c, e);
}

static void cancel_move(struct http *h)
{
    uv_timer_stop(&h->move);
    if (h->move_fd >= 0)
        close(h->move_fd);
    h->move_fd = -1;
    h->move_due = false;
    https_files_clear(&h->move_tls);
}

static void commit_server(struct http *h)
{
    if (!h->next.moves)
        return;
    cancel_move(h);
    h->place = h->next.place;
    h->move_due = true;
    h->move_fd = h->next.fd;
    h->next.fd = -1;
    h->move_tls = h->next.tls;
    h->next.tls = (struct https_files){};
    h->tls_stamp = h->move_tls.stamp;
}

void http_commit(struct http *h)
{
    if (h->reading != h->next.reading || strcmp(h->tokens.full, h->next.tokens.full) != 0)
        streams_cut(&h->streams);
    h->reading = h->next.reading;
    h->tokens = h->next.tokens;
    crypto_wipe(&h->next.tokens, sizeof(h->next.tokens));
    commit_server(h);
}

int http_renew_tls(struct http *h, struct err *e)
{
    const uint64_t stamp = https_files_stamp(h->proxy->conf);
    if (!h->httpd || h->move_due || stamp == h->tls_stamp)
        return 0;
    h->tls_stamp = stamp;
    const int rc = prepare_server(h, h->proxy->conf, e);
    if (rc < 0) {
        http_abort(h);
        return rc;
    }
    commit_server(h);
    http_move(h);
    return h->move_due;
}

bool http_tls_is_current(const struct http *h)
{
    return https_files_stamp(h->proxy->conf) == (h->move_due ? h->move_tls : h->tls).stamp;
}

static int http_dashboard(struct proxy *p, struct strbuf *link, struct strbuf *advice,
                          struct err *e)
{
    if (!p->conf->http.port)
        return err_set(e, ERR_STATE, "HTTP is off: set port in section [http], and reload");
    if (!*p->http->tokens.reading)
        return err_set(e, ERR_STATE, "tanist could not make a token for HTTP; its log says why");
    dashboard_link(&p->conf->http, p->http->tokens.reading, link, advice);
    return 0;
}

void http_move(struct http *h)
{
    if (h->move_due)
        uv_timer_start(&h->move, http_on_move, 0, 0);
}

void http_abort(struct http *h)
{
    crypto_wipe(&h->next.tokens, sizeof(h->next.tokens));
    https_files_clear(&h->next.tls);
    if (h->next.fd >= 0)
        close(h->next.fd);
    h->next.fd = -1;
}

static struct table *http_history(struct proxy *p)
{
    return history_rows(&p->http->history);
}

static const struct console_hooks console_hooks = {.link = http_dashboard,
                                                   .history_rows = http_history};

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
    console_set_hooks(p->console, &console_hooks);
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
    crypto_wipe(&h->tokens, sizeof(h->tokens));
    https_files_clear(&h->tls);
    history_fini(&h->history);
    free(h);
}
