/* From the first byte: SSLRequest, cancel requests, the start-up packet. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "replication/base/log.h"
#include "proxy/net/forwarded.h"
#include "proxy/net/tls.h"
#include "proxy/pool/cancel.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/startup.h"
#include "proxy/context/worker.h"
#include "proxy/client/request/cancel_request.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/hangup.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"

enum { OUT_MAX = 12 * 1024 };

/* What a parameter says itself counts for more than "options". */
static bool take_params(struct client *c, const struct startup *s)
{
    struct err e = {0};
    uint32_t at = 0;
    const char *name, *value, *options = startup_get(s, "options");
    params_init(&c->login->params);
    int rc = options ? params_set_options(&c->login->params, options, &e) : 0;
    while (rc == 0 && startup_next(s, &at, &name, &value)) {
        if (strcmp(name, "user") == 0 || strcmp(name, "database") == 0 ||
            startup_is_pq_option(name) || strcmp(name, "replication") == 0 ||
            strcmp(name, "options") == 0)
            continue;
        rc = params_set(&c->login->params, name, value, &e);
    }
    if (rc < 0)
        client_fatal(c, rc == ERR_INVALID ? ERRRESP_SYNTAX_ERROR : ERRRESP_INVALID_PARAMETER_VALUE,
                     e.text, NULL);
    return rc == 0;
}

/* Returns true if the login was refused, because another member may serve the client better.
 * 57P03 makes libpq and other drivers try their next host. */
static bool refuse_unready(struct client *c)
{
    const char *reason = publish_refusal(c->w->proxy->publish, c->login->cluster, worker_now());
    if (!reason || c->route_mode == ROUTE_REPLICA)
        return false;
    client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW, reason,
                 "Connect to another tanist. \"tanist status\" on this one says what to repair.");
    return true;
}

static void find_database(struct client *c)
{
    if (strcmp(c->database, "tanist") == 0 || strcmp(c->database, "pgbouncer") == 0) {
        c->login->console = true;
        client_rules_apply(c);
        return;
    }
    const struct database_conf *db = client_login_database(c);
    if (!db) {
        char text[160];
        snprintf(text, sizeof(text), "no database \"%s\" is configured", c->database);
        client_fatal(c, ERRRESP_INVALID_CATALOG_NAME, text, NULL);
        return;
    }
    c->login->cluster = config_database_cluster(c->w->conf, db);
    if (!refuse_unready(c))
        client_rules_apply(c);
}

static void on_startup(struct client *c, const struct startup *s)
{
    const char *user = startup_get(s, "user"), *database = startup_get(s, "database"),
               *replication = startup_get(s, "replication");
    if (c->crowded) {
        client_fatal(c, ERRRESP_TOO_MANY_CONNECTIONS,
                     "no more connections allowed (max_client_conn)",
                     "Raise max_client_conn, or close connections that are not needed.");
        return;
    }
    if (c->needs_tls && !c->st.tls) {
        client_fatal(c, ERRRESP_INVALID_AUTHORIZATION, "this port requires TLS",
                     "Connect with sslmode=require.");
        return;
    }
    if ((stop_fails_login_check(&c->w->proxy->stop, s) || c->w->leaving) &&
        c->rights != RIGHTS_ADMIN) {
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW, "tanist is shutting down", NULL);
        return;
    }
    if (!user || !*user) {
        client_fatal(c, ERRRESP_INVALID_AUTHORIZATION,
                     "no PostgreSQL user name specified in startup packet", NULL);
        return;
    }
    if (!database || !*database)
        database = user;
    /* Longer names are cut, as every identifier is. */
    if (!client_set_names(c, user, database, "")) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
        return;
    }
    const int kind = replication ? relay_kind_of(replication) : RELAY_NONE;
    if (kind < 0) {
        client_fatal(c, ERRRESP_INVALID_PARAMETER_VALUE,
                     "invalid value for parameter \"replication\"",
                     "Valid values are: \"false\", 0, \"true\", 1, \"database\".");
        return;
    }
    c->replication = (uint8_t)kind;
    c->login = malloc(sizeof(*c->login));
    if (!c->login) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
        return;
    }
    memset(c->login, 0, offsetof(struct login, params));
    if (!take_params(c, s))
        return;
    const char *app = params_get(&c->login->params, "application_name");
    if (app && !client_set_names(c, c->user, c->database, app)) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
        return;
    }
    c->minor = (uint8_t)(s->minor < STARTUP_MINOR ? s->minor : STARTUP_MINOR);
    if (c->minor >= 2)
        c->key_len = CLIENT_KEY_MAX;
    if (startup_needs_negotiation(s, STARTUP_MINOR)) {
        uint8_t out[OUT_MAX];
        struct writer o = writer_of(out, sizeof(out));
        startup_write_negotiate(&o, s, STARTUP_MINOR);
        if (!o.bad)
            client_login_send(c, &o);
    }
    find_database(c);
}

static void begin_tls(struct client *c, bool direct)
{
    struct tls *t = tls_accept_new(c->tls_ctx, c->st.fd);
    if (!t || stream_kept(&c->st) > 0) {
        tls_free(t);
        client_close(c, "cannot begin TLS");
        return;
    }
    if (direct)
        tls_need_alpn(t);
    c->state = CLIENT_TLS;
    stream_start_tls(&c->st, t);
}

static void on_ssl_request(struct client *c)
{
    const uint8_t answer = c->tls_ctx && !c->st.tls ? 'S' : 'N';
    stream_send(&c->st, &answer, 1);
    if (answer != 'S')
        return;
    begin_tls(c, false);
}

/* sslnegotiation=direct: the client's first bytes are those of a TLS handshake, which reads them itself. */
static bool is_direct_tls(const struct client *c)
{
    uint8_t first = 0;
    struct startup s;
    return c->state == CLIENT_STARTUP && c->tls_ctx && !c->st.tls && c->in.n == 0 &&
           c->encryption_asked == 0 && recv(c->st.fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1 &&
           startup_parse(&first, 1, &s) == STARTUP_DIRECT_TLS;
}

/* For encryption, once each way: who never reads our answers could go on for ever. */
static bool asks_again(struct client *c)
{
    if (c->encryption_asked++ < 2)
        return false;
    client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "encryption requested again after it was refused",
                 NULL);
    return true;
}

static bool cancelled(struct client *c, const struct startup *s)
{
    struct cancel_key k = {.len = s->key_len};
    memcpy(k.bytes, s->key, s->key_len);
    return cancel_request(c, s->pid, &k);
}

/* Bytes used; 0: more are needed, or the client is gone. */
static size_t on_first_packet(struct client *c, const uint8_t *p, size_t n)
{
    struct startup s;
    /* A driver that is closed while it connects sends Terminate. PostgreSQL does not answer that either. */
    if (p[0] == MSG_F_TERMINATE) {
        client_close(c, "client sent Terminate");
        return 0;
    }
    switch (startup_parse(p, n, &s)) {
    case STARTUP_MORE:
        return 0;
    case STARTUP_SSL:
        if (n > s.total) { /* bytes behind an SSLRequest in clear could be injected by anyone */
            client_fatal(c, ERRRESP_PROTOCOL_VIOLATION,
                         "received unencrypted data after SSL request", NULL);
            return 0;
        }
        if (asks_again(c))
            return 0;
        on_ssl_request(c);
        return s.total;
    case STARTUP_GSSENC: {
        const uint8_t no = 'N';
        if (asks_again(c))
            return 0;
        stream_send(&c->st, &no, 1);
        return s.total;
    }
    case STARTUP_CANCEL:
        if (cancelled(c, &s)) {
            client_close(c, "cancel request");
            return 0;
        }
        c->state = CLIENT_AUTH; /* nothing more is expected of it */
        return s.total;
    case STARTUP_V3:
        on_startup(c, &s);
        return s.total;
    case STARTUP_BAD:
        LOG_AT(LOG_WARNING, "client.startup.bad", LOG_KV({"peer", c->peer}), "%s", s.reason);
        client_fatal(c, (int)s.code, s.reason, NULL);
        return 0;
    case STARTUP_NONE:
    case STARTUP_DIRECT_TLS:
    case STARTUP_KIND_NR:
    default:
        log_info("client.startup.tls", "%s began with a TLS handshake, and this port has no TLS",
                 c->peer); /* it could read nothing but TLS */
        client_close(c, "TLS handshake on a port without TLS");
        return 0;
    }
}

static bool has_ended(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLRDHUP};
    return poll(&p, 1, 0) > 0;
}

/* Whom does the proxy speak for? False: not all of that has come, or the client is gone. Nothing behind it is read: that may be TLS. */
static bool read_forwarded(struct client *c)
{
    uint8_t p[FORWARDED_MAX];
    struct forwarded f;
    const ssize_t n = recv(c->st.fd, p, sizeof(p), MSG_PEEK | MSG_DONTWAIT);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    const enum forwarded_kind kind = n > 0 ? forwarded_parse(p, (size_t)n, &f) : FORWARDED_BAD;
    if (kind == FORWARDED_MORE && !has_ended(c->st.fd)) {
        stream_set_least(&c->st, (int)n + 1);
        return false;
    }
    stream_set_least(&c->st, 0);
    if (kind < FORWARDED_ITSELF || recv(c->st.fd, p, f.total, 0) != (ssize_t)f.total) {
        if (n > 0)
            LOG_AT(LOG_WARNING, "client.proxy.bad", LOG_KV({"peer", c->peer}),
                   "a connection from a proxy does not begin with a header of the PROXY protocol");
        client_close(c, "no PROXY header");
        return false;
    }
    if (kind == FORWARDED_CLIENT)
        c->peer = f.peer;
    c->state = CLIENT_STARTUP;
    if (client_set_names(c, "", "", ""))
        return true;
    c->peer = "";
    client_close(c, "no memory");
    return false;
}

void client_startup_on_bytes(struct client *c)
{
    struct err e = {0};
    if (c->state == CLIENT_FORWARDED && !read_forwarded(c))
        return;
    if (is_direct_tls(c)) {
        begin_tls(c, true);
        return;
    }
    uint8_t *at = inbuf_room(&c->in, LOGIN_MESSAGE_MAX);
    const long got = at && c->in.n < 2 * LOGIN_MESSAGE_MAX
                         ? stream_recv(&c->st, at, LOGIN_MESSAGE_MAX, &e)
                         : ERR_LIMIT;
    if (got == ERR_AGAIN)
        return;
    if (got == ERR_LIMIT) {
        client_close(c, "too much data before the login ended");
        return;
    }
    if (got <= 0) {
        hangup_notice(c, "client closed the connection during login");
        return;
    }
    c->in.n += (size_t)got;
    size_t used = 0;
    while (c->in.n > used) {
        size_t n = 0;
        if (c->state == CLIENT_STARTUP)
            n = on_first_packet(c, c->in.p + used, c->in.n - used);
        else if (c->state == CLIENT_AUTH)
            n = client_auth_message(c, c->in.p + used, c->in.n - used);
        if (c->state == CLIENT_CLOSED)
            return;
        if (n == 0)
            break;
        used += n;
    }
    if (!inbuf_keep(&c->in, c->in.p ? c->in.p + used : NULL, c->in.n - used))
        client_close(c, "no memory");
    else if (c->state >= CLIENT_READY && c->in.n > 0)
        client_wake(c);
}
