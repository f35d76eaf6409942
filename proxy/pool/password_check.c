#include "password_check.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "node_auth.h"
#include "proxy/metadata/password.h"
#include "server.h"
#include "proxy/core/login_order.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/tls.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/frame.h"
#include "proxy/context/worker.h"

enum { CONNECT_TIMEOUT_S = 15, CLOSE_TIMEOUT_S = 1 };

/* The role's default isolation level may be one that a replica refuses. */
static const char IDENTITY_SQL[] =
    "SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SELECT " TOPO_SERVER_SQL;

enum login_state {
    LOGIN_CONNECTING = 1,
    LOGIN_TLS_ASKED,
    LOGIN_TLS,
    LOGIN_STARTED,     /* the start-up packet is sent; `order` says how far the authentication is */
    LOGIN_IDENTIFYING, /* as for a pool: the address may lead to another server than the observed one */
    LOGIN_CLOSING,     /* the result is known, and the node is about to close */
    LOGIN_ENDED
};

struct password_check {
    struct stream st;
    struct inbuf in;
    struct loop_free deferred_free;
    struct worker *w;
    struct topo_node node;
    struct login_subject subject;
    password_check_done *done;
    void *arg;
    usec_t deadline;
    enum login_state state;
    enum login_order order;
    enum tls_mode tls_mode;
    /* Of [server_tls], until the node refuses it. */
    enum channel_binding binding;
    /* As in struct server. */
    bool other_way;
    bool is_observed_server;
    /* The password, and the way in which the node asked for it. */
    struct creds creds;
    enum cred_kind asked;
    struct scram_client *scram;
    struct password_outcome outcome;
};

/* -- The end ----------------------------------------------------------------------------------------------------------- */

static void free_login(struct loop_free *f)
{
    free(CONTAINER_OF(f, struct password_check, deferred_free));
}

static void close_connection(struct password_check *l)
{
    stream_close(&l->st);
    inbuf_free(&l->in);
    node_auth_end(&l->scram);
}

void password_check_abort(struct password_check *l)
{
    BUG_ON(l->state == LOGIN_ENDED);
    l->state = LOGIN_ENDED;
    close_connection(l);
    creds_clear(&l->creds);
    creds_clear(&l->outcome.creds);
    l->deferred_free.free = free_login;
    loop_defer_free(&l->w->loop, &l->deferred_free);
}

static void report(struct password_check *l)
{
    BUG_ON(l->outcome.result == PASSWORD_NONE);
    close_connection(l);
    l->done(l->arg, &l->outcome);
    password_check_abort(l);
}

static void await_close(struct password_check *l)
{
    l->state = LOGIN_CLOSING;
    l->deadline = worker_now() + CLOSE_TIMEOUT_S * USEC_PER_SEC;
}

/* Only an authenticated connection may send Terminate. */
static void send_terminate(struct password_check *l)
{
    uint8_t out[8];
    struct writer w = writer_of(out, sizeof(out));
    encode_empty(&w, 'X');
    stream_send(&l->st, out, w.n);
}

static void accept_password(struct password_check *l)
{
    struct creds *k = &l->outcome.creds;
    BUG_ON(l->order < ORDER_AUTHENTICATED);
    BUG_ON(l->asked == CRED_NONE);
    l->outcome.result = PASSWORD_ACCEPTED;
    if (l->asked == CRED_SCRAM) {
        BUG_ON(l->scram->state != SCRAM_DONE);
        *k = (struct creds){.kind = CRED_SCRAM, .scram = l->scram->keys};
    } else if (l->asked == CRED_MD5 &&
               md5auth_hash(l->subject.user, password_text(l->creds.password).p, k->md5) == 0) {
        k->kind = CRED_MD5;
    } else {
        k->kind = CRED_PASSWORD;
    }
}

static void set_failure(struct password_check *l, enum password_result result, const struct err *e)
{
    l->outcome.result = result;
    l->outcome.err = *e;
    if (e->code != ERR_SERVER)
        err_wrap(&l->outcome.err, "node %s", l->node.name);
}

/* For a failure that tanist found. It closes at once: the node may be waiting for an answer. */
static void fail_login(struct password_check *l, const struct err *e)
{
    if (l->state != LOGIN_CLOSING)
        set_failure(l, password_result_of_error(&l->subject, e, l->order), e);
    report(l);
}

static void fail_with(struct password_check *l, int code, const char *text)
{
    struct err e;
    err_set(&e, code, "%s", text);
    fail_login(l, &e);
}

/* -- Connecting -------------------------------------------------------------------------------------------------------- */

static const struct stream_ops stream_ops;

static int open_connection(struct password_check *l, struct err *e)
{
    struct sockaddr_storage addr;
    const socklen_t len = server_node_address(&l->node, &addr);
    l->state = LOGIN_CONNECTING;
    l->order = ORDER_STARTED;
    l->asked = CRED_NONE;
    if (len == 0)
        return err_set(e, ERR_NOTFOUND, "its address is not known");
    return stream_connect(&l->st, &stream_ops, &l->w->loop, (const struct sockaddr *)&addr, len, e);
}

/* Returns true if the login begins again: with or without TLS as libpq would, or without channel binding. Each happens once.
 * A password that was refused is not offered again. */
static bool tries_again(struct password_check *l, const struct err *e)
{
    const bool no_line = l->state == LOGIN_STARTED && l->asked == CRED_NONE &&
                         e->code == ERR_SERVER && strcmp(e->sqlstate, "28000") == 0;
    const bool broken = l->state == LOGIN_TLS && e->code == ERR_TLS;
    struct err again = {0};
    if (node_auth_may_unbind(l->binding, l->scram, e)) {
        l->binding = BINDING_DISABLE;
    } else if ((no_line || broken) && !l->other_way &&
               node_auth_has_other_way(l->tls_mode, &l->st)) {
        l->other_way = true;
    } else {
        return false;
    }
    close_connection(l);
    if (open_connection(l, &again) < 0)
        fail_login(l, &again);
    return true;
}

static void send_startup(struct password_check *l)
{
    uint8_t out[512];
    struct writer w = writer_of(out, sizeof(out));
    const struct startup_pair pairs[] = {
        {"user", l->subject.user},
        l->subject.physical ? (struct startup_pair){"replication", "true"}
                            : (struct startup_pair){"database", l->subject.database},
        {"application_name", "tanist password check"}};
    startup_write(&w, NODE_AUTH_MINOR, pairs, ARRAY_LEN(pairs));
    BUG_ON(w.bad);
    l->state = LOGIN_STARTED;
    stream_send(&l->st, out, w.n);
}

static void on_connected(struct stream *st)
{
    struct password_check *l = CONTAINER_OF(st, struct password_check, st);
    uint8_t out[16];
    struct writer w = writer_of(out, sizeof(out));
    if (l->state == LOGIN_TLS || !node_auth_wants_tls(l->tls_mode, l->other_way)) {
        send_startup(l);
        return;
    }
    startup_write_ssl(&w);
    l->state = LOGIN_TLS_ASKED;
    stream_send(&l->st, out, w.n);
}

static void on_tls_answer(struct password_check *l, uint8_t answer)
{
    if (answer == 'N' && l->tls_mode <= TLS_PREFER) {
        send_startup(l);
        return;
    }
    if (answer != 'S') {
        fail_with(l, ERR_TLS, "it does not offer TLS, which monitor or server_tls requires");
        return;
    }
    /* A reload may have turned TLS off meanwhile. */
    struct tls *tls = tls_connect_new(node_tls_context(l->w->node_tls, l->subject.cluster),
                                      l->st.fd, l->node.host);
    if (!tls) {
        fail_with(l, ERR_TLS, "cannot begin TLS");
        return;
    }
    l->state = LOGIN_TLS;
    stream_start_tls(&l->st, tls);
}

/* -- The node's messages ----------------------------------------------------------------------------------------------- */

static void on_auth_request(struct password_check *l, const uint8_t *body, size_t n)
{
    const struct node_auth auth = {.st = &l->st,
                                   .user = l->subject.user,
                                   .creds = &l->creds,
                                   .binding = l->binding,
                                   .any_connection =
                                       l->w->conf->auth.cleartext_passwords == CLEARTEXT_ALLOW,
                                   .scram = &l->scram};
    struct msg_auth request;
    struct err e = {0};
    if (decode_auth(body, n, &request) < 0) {
        fail_with(l, ERR_PROTO, "it sent a malformed authentication request");
        return;
    }
    if (l->asked == CRED_NONE)
        l->asked = password_result_asked(&l->subject, request.code, &e);
    if (l->asked == CRED_NONE || node_auth_answer(&auth, &request, &e) < 0)
        fail_login(l, &e);
}

static void on_error_response(struct password_check *l, const uint8_t *body, size_t n)
{
    struct msg_error m;
    struct err e;
    if (decode_error(body, n, &m) < 0) {
        fail_with(l, ERR_PROTO, "it sent a malformed error");
        return;
    }
    decode_error_to(&m, &e);
    /* Pools, too, use a connection whose role may not ask for the server's start time. */
    if (l->state == LOGIN_IDENTIFYING && strcmp(e.sqlstate, "42501") == 0) {
        l->is_observed_server = true;
        return;
    }
    if (tries_again(l, &e))
        return;
    const bool logs_in = l->state == LOGIN_STARTED;
    const enum password_result result =
        logs_in ? password_result_of_error(&l->subject, &e, l->order) : PASSWORD_UNAVAILABLE;
    if (result == PASSWORD_ACCEPTED)
        accept_password(l);
    else
        set_failure(l, result, &e);
    if (!logs_in)
        send_terminate(l);
    await_close(l);
}

static void on_identity_row(struct password_check *l, const uint8_t *body, size_t n)
{
    char expected[24];
    struct msg_row row;
    struct slice value;
    snprintf(expected, sizeof(expected), "%lld", (long long)l->node.server);
    l->is_observed_server = decode_data_row(body, n, &row) == 0 &&
                            decode_value_next(&row.values, &value) && slice_eq(value, expected);
}

/* Physical replication runs no SQL, and the client's own connection is verified. */
static void on_ready_for_query(struct password_check *l)
{
    uint8_t out[sizeof(IDENTITY_SQL) + 16];
    struct writer w = writer_of(out, sizeof(out));
    struct err e;
    if (l->state == LOGIN_STARTED && !l->subject.physical) {
        encode_query(&w, IDENTITY_SQL);
        l->state = LOGIN_IDENTIFYING;
        stream_send(&l->st, out, w.n);
        return;
    }
    if (l->subject.physical || l->is_observed_server) {
        accept_password(l);
    } else {
        err_set(&e, ERR_STATE, "%s", TOPO_OTHER_SERVER);
        set_failure(l, PASSWORD_UNAVAILABLE, &e);
    }
    send_terminate(l);
    await_close(l);
}

static void on_message(struct password_check *l, const struct frame *f, const uint8_t *body)
{
    l->order = login_order_next(l->order, f->type, body, f->body_len);
    /* A node that reads nothing could make the answers to its requests pile up. */
    if (l->order == ORDER_VIOLATED || stream_kept(&l->st) > STREAM_HIGH)
        fail_with(l, ERR_PROTO, "it sent an unexpected message: check what answers at its address");
    else if (f->type == 'R')
        on_auth_request(l, body, f->body_len);
    else if (f->type == 'E')
        on_error_response(l, body, f->body_len);
    else if (f->type == 'D')
        on_identity_row(l, body, f->body_len);
    else if (f->type == 'Z')
        on_ready_for_query(l);
}

static bool takes_messages(const struct password_check *l)
{
    return l->state == LOGIN_STARTED || l->state == LOGIN_IDENTIFYING;
}

static void on_bytes(struct password_check *l, const uint8_t *p, size_t n)
{
    while (takes_messages(l)) {
        struct frame f = {0};
        const enum frame_result r = frame_next(p, n, FRAME_BACKEND, &f);
        if (r == FRAME_BAD || (r == FRAME_OK && f.total > WORKER_BUF / 2)) {
            fail_with(l, ERR_PROTO, "it sent an invalid message during login");
            return;
        }
        if (r == FRAME_MORE || n < f.total) {
            if (!inbuf_keep(&l->in, p, n))
                fail_with(l, ERR_NOMEM, "no memory");
            return;
        }
        on_message(l, &f, p + FRAME_HEADER);
        p += f.total;
        n -= f.total;
    }
}

static void on_stream_error(struct stream *st, const struct err *e)
{
    struct password_check *l = CONTAINER_OF(st, struct password_check, st);
    if (l->state == LOGIN_CLOSING || !tries_again(l, e))
        fail_login(l, e);
}

static void on_closed_by_node(struct stream *st)
{
    fail_with(CONTAINER_OF(st, struct password_check, st), ERR_EOF,
              "it closed the connection during login");
}

static void on_readable(struct stream *st)
{
    struct password_check *l = CONTAINER_OF(st, struct password_check, st);
    struct err e = {0};
    uint8_t *buf = l->w->buf;
    const size_t have = l->in.n;
    if (have)
        memcpy(buf, l->in.p, have);
    /* What follows the answer to SSLRequest belongs to TLS. */
    const size_t room = l->state == LOGIN_TLS_ASKED ? 1 : WORKER_BUF - have;
    const long got = stream_recv(st, buf + have, room, &e);
    if (got == ERR_AGAIN)
        return;
    if (got == 0)
        on_closed_by_node(st);
    else if (got < 0)
        fail_with(l, ERR_IO, e.text);
    else if (l->state == LOGIN_TLS_ASKED)
        on_tls_answer(l, buf[0]);
    else
        on_bytes(l, buf, have + (size_t)got);
}

static void on_drained(struct stream *st)
{
    (void)st;
}

static const struct stream_ops stream_ops = {.on_ready = on_connected,
                                             .on_readable = on_readable,
                                             .on_drained = on_drained,
                                             .on_hangup = on_closed_by_node,
                                             .on_error = on_stream_error,
                                             .last_words = true};

/* -- Life -------------------------------------------------------------------------------------------------------------- */

struct password_check *password_check_start(const struct password_check_spec *spec,
                                            password_check_done *done, void *arg, struct err *e)
{
    const struct config *conf = spec->w->conf;
    const usec_t timeout =
        config_pool(conf, spec->subject->database, spec->subject->user)->server_connect_timeout;
    struct password_check *l = calloc(1, sizeof(*l));
    if (!l) {
        err_set(e, ERR_NOMEM, "no memory for a login");
        return NULL;
    }
    l->w = spec->w;
    l->node = *spec->node;
    l->subject = *spec->subject;
    l->done = done;
    l->arg = arg;
    l->deadline = worker_now() + (timeout ? timeout : CONNECT_TIMEOUT_S * USEC_PER_SEC);
    l->tls_mode = node_tls_mode(l->w->node_tls, l->subject.cluster, l->node.host);
    l->binding = (enum channel_binding)conf->server_tls.channel_binding;
    if (open_connection(l, e) < 0) {
        err_wrap(e, "node %s", l->node.name);
        free(l);
        return NULL;
    }
    l->creds = (struct creds){.kind = CRED_PASSWORD, .password = password_ref(spec->password)};
    return l;
}

void password_check_tick(struct password_check *l, usec_t now)
{
    const struct topology *t = worker_topo(l->w, l->subject.cluster);
    const int node = t ? topology_find(t, l->node.name) : -1;
    if (node < 0 || t->nodes[node].unreadable == READ_DOWN)
        fail_with(l, ERR_STATE, "it is down");
    else if (now > l->deadline)
        fail_with(l, ERR_TIMEOUT, "the login took longer than server_connect_timeout");
}
