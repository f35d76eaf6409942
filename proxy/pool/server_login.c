/* Logging in to a node: TLS, the start-up packet, the authentication exchange with the client's own key, then the
 * ParameterStatus messages that become the welcome of the group's clients. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/core/observe/login_refusal.h"
#include "replication/manager.h"
#include "replication/core/observe/login_outage.h"
#include "replication/service/login_check.h"
#include "replication/service/outage_check.h"
#include "lease.h"
#include "node_auth.h"
#include "pool.h"
#include "replica_faults.h"
#include "reports.h"
#include "role_servers.h"
#include "server.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/tls.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/scram.h"
#include "proxy/context/worker.h"

enum { OUT_MAX = 16 * 1024, REPLICA_MISSES_MAX = 8 };

/* A node that has refused the channel binding is asked again after this time. */
static const usec_t UNBOUND_TIME = 600 * USEC_PER_SEC;
/* So is one that has refused the settings of a login. */
static const usec_t SETTINGS_REFUSED_TIME = 10 * USEC_PER_SEC;

static enum channel_binding binding_setting(const struct server *s)
{
    const enum channel_binding setting =
        (enum channel_binding)s->w->conf->server_tls.channel_binding;
    return setting == BINDING_PREFER && worker_now() < s->pool->unbound_until ? BINDING_DISABLE
                                                                              : setting;
}

static enum tls_mode tls_mode_of(const struct server *s)
{
    const int cluster = s->pool->group->cluster;
    const struct topology *t = worker_topo(s->w, cluster);
    return node_tls_mode(s->w->node_tls, cluster, t ? t->nodes[s->pool->node].host : "");
}

static void send_startup(struct server *s)
{
    uint8_t out[OUT_MAX];
    struct writer w = writer_of(out, sizeof(out));
    struct startup_pair pairs[2 + PARAMS_MAX + KEEPALIVE_NR] = {
        {"user", s->pool->group->user}, {"database", s->pool->group->dbname}};
    struct server_keepalive_texts texts;
    size_t n = 2;
    uint32_t at = 0;
    for (const char *name, *value; params_next(params_said(s->login_settings), &at, &name, &value);)
        pairs[n++] = (struct startup_pair){name, value};
    server_keepalive_tune(s);
    if (!s->lease)
        n += server_keepalive_startup(s, &texts, pairs + n);
    if (s->lease)
        s->lease->ops->startup(s->lease, s, &w);
    else
        startup_write(&w, NODE_AUTH_MINOR, pairs, n);
    BUG_ON(w.bad);
    s->state = SERVER_LOGIN;
    /* This may be a second attempt on a new connection. */
    s->identity = IDENTITY_NOT_ASKED;
    s->order = ORDER_STARTED;
    s->key_no = s->pool->group->role.key_no;
    stream_send(&s->st, out, w.n);
}

/* As libpq does: a node whose pg_hba.conf has no line for this kind of connection may have one for the other. True: it is tried. */
static bool try_other_way(struct server *s, const struct err *e)
{
    const enum tls_mode mode = tls_mode_of(s);
    const bool refused =
        s->state == SERVER_LOGIN && e->code == ERR_SERVER && strcmp(e->sqlstate, "28000") == 0;
    const bool broken = s->state == SERVER_TLS && e->code == ERR_TLS;
    struct err again = {0};
    if (s->other_way || s->gave_password || !(refused || broken) ||
        !node_auth_has_other_way(mode, &s->st))
        return false;
    log_debug("server.other_way", "login to node %s is tried %s TLS: %s", s->pool->name,
              mode == TLS_ALLOW ? "with" : "without", e->text);
    s->other_way = true;
    return server_open_again(s, &again) == 0;
}

/* Returns true if the login is tried again without channel binding. */
static bool try_unbound(struct server *s, const struct err *e)
{
    struct pool *p = s->pool;
    struct err again = {0};
    if (!node_auth_may_unbind((enum channel_binding)s->w->conf->server_tls.channel_binding,
                              s->scram, e))
        return false;
    if (worker_now() >= p->unbound_until)
        LOG_AT(
            LOG_WARNING, "server.binding.refused", LOG_KV({"node", p->name}),
            "%s; logging in without channel binding. Something ends TLS before the node: if that "
            "is your proxy, set [server_tls] channel_binding = disable, else require",
            e->text);
    p->unbound_until = worker_now() + UNBOUND_TIME;
    return server_open_again(s, &again) == 0;
}

void server_login_begin(struct server *s)
{
    if (s->state == SERVER_CONNECTING && node_auth_wants_tls(tls_mode_of(s), s->other_way)) {
        uint8_t out[16];
        struct writer w = writer_of(out, sizeof(out));
        startup_write_ssl(&w);
        s->state = SERVER_TLS_ASKED;
        stream_send(&s->st, out, w.n);
        return;
    }
    send_startup(s);
}

/* The settings of one session, such as a dropped role, must not fail the others that wait. Returns
 * true if the login is tried again without them. The classes are those of guc.c's errors. */
static bool try_without_settings(struct server *s, const struct err *e)
{
    static const char *const classes[] = {"0A", "22", "42", "55"};
    /* The session's statement_timeout may be too short for the query of a login. */
    const bool timed_out = strcmp(e->sqlstate, "57014") == 0;
    struct err again = {0};
    if (!s->login_settings ||
        !(timed_out || slice_ieq_any((struct slice){e->sqlstate, 2}, classes, ARRAY_LEN(classes))))
        return false;
    s->login_settings->refused_until = worker_now() + SETTINGS_REFUSED_TIME;
    params_become(&s->login_settings, NULL);
    return server_open_again(s, &again) == 0;
}

/* Returns true if the login is tried again without a keepalive setting that was refused. */
static bool try_without_keepalive(struct server *s, const struct err *e)
{
    struct err again = {0};
    return server_keepalive_refused(s, e) && server_open_again(s, &again) == 0;
}

/* Tells the manager of a failed login. A refused certificate gives ERR_AUTH, which counts as a TLS
 * failure. A login that fails after the handshake shows that TLS works. */
static void hint_outage(const struct server *s, const struct err *e)
{
    struct pool *p = s->pool;
    struct manager *m = s->w->proxy->manager;
    const bool in_tls = s->state == SERVER_TLS_ASKED || s->state == SERVER_TLS;
    /* A reload has removed the node. */
    if (!worker_node(s->w, p->group->cluster, p->node))
        return;
    if (p->tls_failed && s->state == SERVER_LOGIN)
        outage_check_hint(m, p->group->cluster, p->node, OUTAGE_HINT_CONNECTED);
    p->tls_failed = in_tls && (e->code == ERR_TLS || e->code == ERR_AUTH);
    if (p->tls_failed)
        outage_check_hint(m, p->group->cluster, p->node, OUTAGE_HINT_TLS);
    if (login_outage_counts(e->sqlstate))
        outage_check_hint(m, p->group->cluster, p->node, OUTAGE_HINT_TROUBLE);
}

void server_login_fail(struct server *s, const struct err *e)
{
    if (try_unbound(s, e) || try_other_way(s, e) || try_without_keepalive(s, e) ||
        try_without_settings(s, e))
        return;
    struct pool *p = s->pool;
    struct err copy = *e;
    struct worker *w = s->w;
    w->stats.nodes[p->group->cluster][p->node].connect_failures++;
    LOG_AT(LOG_WARNING, "server.login.failed",
           LOG_KV({"node", p->name}, {"database", p->group->dbname}, {"user", p->group->user}),
           "%s", copy.text);
    /* Older servers report "could not write init file" as an internal error. */
    if (strcmp(copy.sqlstate, "53100") == 0 || strcmp(copy.sqlstate, "XX000") == 0 ||
        strcmp(copy.sqlstate, "58P01") == 0)
        manager_hint_disk_full(w->proxy->manager, p->group->cluster);
    hint_outage(s, &copy);
    /* The other refusals of class 28 concern the role or its password, which a replica may only be late to replay. */
    if (copy.code == ERR_SERVER && strcmp(copy.sqlstate, "28000") == 0 &&
        p->refused_limit == LIMIT_NODE)
        replica_faults_hba_refused(p);
    role_key_failed(s, &copy);
    if (copy.code == ERR_AUTH && strcmp(copy.sqlstate, "28P01") == 0) {
        /* As PostgreSQL says it; an expired password looks to us as if the role had another one. */
        err_set(&copy, ERR_SERVER, "password authentication failed for user \"%s\"",
                p->group->user);
        str_copy(copy.sqlstate, sizeof(copy.sqlstate), "28P01");
    }
    pool_back_off(p); /* before the close, which looks for waiters to help */
    struct lease *l = s->lease;
    s->lease = NULL;
    if (l)
        l->ops->refused(l, &copy);
    server_close(s, "login failed");
    if (!l)
        pool_login_failed(p, &copy);
}

static void fail(struct server *s, int code, const char *sqlstate, const char *text)
{
    struct err e;
    err_set(&e, code, "%s", text);
    str_copy(e.sqlstate, sizeof(e.sqlstate), sqlstate);
    server_login_fail(s, &e);
}

/* The one byte that answers SSLRequest. */
static void on_tls_answer(struct server *s, uint8_t answer)
{
    const enum tls_mode mode = tls_mode_of(s);
    const struct topology *t = worker_topo(s->w, s->pool->group->cluster);
    if (answer == 'S') {
        struct tls_ctx *ctx = node_tls_context(s->w->node_tls, s->pool->group->cluster);
        struct tls *tls = tls_connect_new(ctx, s->st.fd, t->nodes[s->pool->node].host);
        if (!tls) {
            fail(s, ERR_TLS, "08001", "cannot begin TLS: no memory, or a reload turned it off");
            return;
        }
        s->state = SERVER_TLS;
        stream_start_tls(&s->st, tls);
    } else if (answer == 'N' && mode <= TLS_PREFER) {
        send_startup(s);
    } else if (answer != 'N') {
        /* The text of an error is not read: before TLS, anybody could have sent it. */
        fail(s, ERR_AUTH, "08001", "node answered the request for TLS with an error; see its log");
    } else {
        fail(s, ERR_AUTH, "08001", "node does not offer TLS, which monitor or server_tls requires");
    }
}

static void on_auth(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_auth a;
    if (decode_auth(body, n, &a) < 0) {
        fail(s, ERR_PROTO, "08P01", "node sent a malformed authentication request");
        return;
    }
    const struct pool_group *g = s->pool->group;
    const bool of_client = role_key_is_password(g);
    const struct node_auth auth = {
        .st = &s->st,
        .user = g->user,
        .creds = &g->creds,
        .binding = binding_setting(s),
        .any_connection = !of_client || s->w->conf->auth.cleartext_passwords == CLEARTEXT_ALLOW,
        .scram = &s->scram};
    struct err e = {0};
    if (a.code != AUTH_OK && a.code != AUTH_SASL_CONTINUE && a.code != AUTH_SASL_FINAL) {
        s->key_no = g->role.key_no; /* there may be a newer one by now */
        s->gave_password = of_client;
    }
    if (node_auth_answer(&auth, &a, &e) < 0)
        server_login_fail(s, &e);
}

/* The message is translated, the routine is not. Source: miscinit.c and postinit.c. */
static int limit_behind(const struct msg_error *m)
{
    if (slice_eq(m->routine, "InitializeSessionUserId"))
        return LIMIT_USER;
    return slice_eq(m->routine, "CheckMyDatabase") ? LIMIT_DB : LIMIT_NODE;
}

static void on_error_response(struct server *s, const uint8_t *body, size_t n)
{
    struct msg_error m;
    struct err e;
    if (decode_error(body, n, &m) < 0) {
        fail(s, ERR_PROTO, "08P01", "node sent a malformed error");
        return;
    }
    decode_error_to(&m, &e);
    if (server_identity_denied(s, &e))
        return;
    s->pool->refused_limit = limit_behind(&m);
    if (strncmp(e.sqlstate, "57P", 3) == 0)
        manager_hint(s->w->proxy->manager, s->pool->group->cluster, s->pool->node);
    if (login_refusal_classify(e.sqlstate, m.message) >= LOGIN_FAULT ||
        login_refusal_classify(e.sqlstate, m.detail) >= LOGIN_FAULT)
        login_check_hint(s->w->proxy->manager, s->pool->group->cluster, s->pool->node);
    server_login_fail(s, &e);
}

static void on_login_done(struct server *s)
{
    struct pool *p = s->pool;
    p->tls_failed = false;
    replica_faults_hba_accepted(p);
    outage_check_hint(s->w->proxy->manager, p->group->cluster, p->node, OUTAGE_HINT_CONNECTED);
    s->deadline = 0;
    s->last_used = s->ready_at = worker_now();
    s->tx = 'I';
    manager_want_sample(s->w->proxy->manager, p->group->cluster,
                        SAMPLE_AWAITED); /* for its reads: freshness_knows */
    list_remove(&p->login, &s->node);
    atomic_fetch_sub_explicit(&s->limit->node->logins, 1, memory_order_relaxed);
    s->state = SERVER_CANCELING;
    list_push_front(&p->busy, &s->node);
    p->retry_at = 0;
    err_clear(&p->last_error);
    struct lease *l = s->lease;
    const bool tells = role_key_worked(s) && !s->login_settings;
    role_servers_tested(p, s->ready_at);
    reports_settle(s);
    login_record_end(s);
    role_defaults_take_login(s);
    server_defaults_end(s);
    struct params_ref *welcome = params_take(s->reports);
    const usec_t connected_at = s->connected_at;
    if (l) {
        s->state = SERVER_RELAYING;
        l->ops->granted(l, s);
    }
    /* First, as whoever waited for the welcome may want a server at once. */
    if (s->state == SERVER_CANCELING)
        pool_release(p, s);
    if (!l && tells)
        pool_welcome_offered(p->group, welcome, connected_at);
    params_unref(welcome);
}

/* The manager checks the address and moves the node if it has to. The address of a replica may be a load balancer, which leads to
 * the node's server again with one of the next connections. */
static void on_other_server(struct server *s)
{
    const int cluster = s->pool->group->cluster, node = s->pool->node;
    const struct topology *t = worker_topo(s->w, cluster);
    struct err again = {0};
    s->identity = IDENTITY_NOT_ASKED;
    if (t && node != t->writer && ++s->misses < REPLICA_MISSES_MAX &&
        server_open_again(s, &again) == 0)
        return;
    manager_hint(s->w->proxy->manager, cluster, node);
    fail(s, ERR_STATE, "08001", TOPO_OTHER_SERVER);
}

/* Logs in again, because the role or the database has keepalive settings that call for another
 * start-up packet. */
static void repeat_for_keepalive(struct server *s)
{
    struct err e = {0};
    s->keepalive.repeated = true;
    if (server_open_again(s, &e) < 0)
        server_login_fail(s, &e);
}

/* The first ReadyForQuery ends the start-up, the second one the identity query. */
static void on_ready_for_query(struct server *s)
{
    inbuf_free(&s->in);
    node_auth_end(&s->scram);
    if (s->identity == IDENTITY_NOT_ASKED)
        server_identity_ask(s);
    else if (s->identity != IDENTITY_CONFIRMED)
        on_other_server(s);
    else if (!s->keepalive.repeated && server_keepalive_outdated(s))
        repeat_for_keepalive(s);
    else if (roles_admit(s))
        on_login_done(s);
    else
        fail(s, ERR_AGAIN, "08001",
             "the node has another role of this name, which was just dropped or renamed");
}

/* One complete message of the login. */
static void on_message(struct server *s, const struct frame *f, const uint8_t *msg)
{
    const uint8_t *body = msg + FRAME_HEADER;
    struct msg_key_data k;
    if (s->identity != IDENTITY_NOT_ASKED && (f->type == 'T' || f->type == 'D' || f->type == 'C')) {
        if (f->type == 'D')
            server_identity_row(s, body, f->body_len);
        return;
    }
    switch (f->type) {
    case 'R':
        on_auth(s, body, f->body_len);
        return;
    case 'S':
        reports_hear(s, body, f->body_len);
        return;
    case 'K':
        if (decode_key_data(body, f->body_len, &k) == 0 && k.key_len <= sizeof(s->key)) {
            s->pid = k.pid;
            s->key_len = k.key_len;
            memcpy(s->key, k.key, k.key_len);
        }
        return;
    case 'E':
        on_error_response(s, body, f->body_len);
        return;
    case 'N':
    case 'v':
        return;
    default:
        fail(s, ERR_PROTO, "08P01", "node sent an unexpected message during login");
    }
}

void server_login_on_bytes(struct server *s)
{
    struct worker *w = s->w;
    struct err e = {0};
    uint8_t *buf = w->buf;
    size_t have = s->in.n;
    if (have)
        memcpy(buf, s->in.p, have);
    /* One byte only while the answer to SSLRequest is due: what follows belongs to TLS. */
    const size_t room = s->state == SERVER_TLS_ASKED ? 1 : WORKER_BUF - have;
    const long got = stream_recv(&s->st, buf + have, room, &e);
    if (got == ERR_AGAIN)
        return;
    if (got <= 0) {
        fail(s, ERR_IO, "08001", got == 0 ? "node closed the connection during login" : e.text);
        return;
    }
    if (s->state == SERVER_TLS_ASKED) {
        on_tls_answer(s, buf[0]);
        return;
    }
    const size_t n = have + (size_t)got;
    size_t at = 0;
    while (s->state == SERVER_LOGIN) {
        struct frame f = {0};
        const enum frame_result r = frame_next(buf + at, n - at, FRAME_BACKEND, &f);
        if (r == FRAME_BAD || (r == FRAME_OK && f.total > WORKER_BUF / 2)) {
            fail(s, ERR_PROTO, "08P01", "node sent an invalid message during login");
            return;
        }
        if (r == FRAME_MORE || n - at < f.total)
            break;
        s->order = login_order_next(s->order, f.type, buf + at + FRAME_HEADER, f.body_len);
        /* A node that reads nothing could make the answers to its requests pile up. */
        if (s->order == ORDER_VIOLATED || stream_kept(&s->st) > STREAM_HIGH) {
            fail(s, ERR_PROTO, "08P01", "node sent an unexpected message during login");
            return;
        }
        if (f.type == 'Z') {
            on_ready_for_query(s); /* it may belong to another worker now */
            return;
        }
        on_message(s, &f, buf + at);
        at += f.total;
    }
    if (s->state == SERVER_LOGIN && !inbuf_keep(&s->in, buf + at, n - at))
        fail(s, ERR_NOMEM, "53200", "no memory");
}
