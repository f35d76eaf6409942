/* From the first byte: SSLRequest, cancel requests, the start-up packet. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/net/forwarded.h"
#include "proxy/net/tls.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/msgtype.h"
#include "proxy/wire/startup.h"
#include "proxy/context/worker.h"
#include "proxy/client/own/admit.h"
#include "proxy/client/request/cancel_request.h"
#include "proxy/client/request/members.h"
#include "proxy/client/request/signals.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/tls_offer.h"
#include "proxy/client/own/hangup.h"
#include "hba_choice.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"

/* INPUT_MAX bounds what a client may send ahead while its login waits. */
enum { OUT_MAX = 12 * 1024, INPUT_MAX = 2 * LOGIN_MESSAGE_MAX };
static_assert(INPUT_MAX + LOGIN_MESSAGE_MAX <= WORKER_BUF, "kept input and one read fit");

bool client_set_names(struct client *c, const char *peer, const char *user, const char *database,
                      const char *application_name)
{
    enum { NAME_ROOM = 64 };
    const char *const from[] = {peer, user, database, application_name};
    const char **const to[] = {&c->id.peer, &c->id.user, &c->id.database, &c->id.application_name};
    size_t n = 0;
    for (size_t i = 0; i < ARRAY_LEN(from); i++)
        n += strnlen(from[i], NAME_ROOM - 1) + 1;
    char *names = malloc(n), *at = names;
    if (!names)
        return false;
    for (size_t i = 0; i < ARRAY_LEN(from); i++) {
        const size_t len = strnlen(from[i], NAME_ROOM - 1);
        memcpy(at, from[i], len);
        at[len] = 0;
        *to[i] = at;
        at += len + 1;
    }
    free(c->id.names);
    c->id.names = names;
    return true;
}

/* What a parameter says itself counts for more than "options". */
static bool take_params(struct client *c, const struct startup *s, struct params *params)
{
    struct err e = {0};
    uint32_t at = 0;
    const char *name, *value, *options = startup_get(s, "options");
    params_init(params);
    int rc = options ? params_set_options(params, options, &e) : 0;
    while (rc == 0 && startup_next(s, &at, &name, &value)) {
        if (strcmp(name, "user") == 0 || strcmp(name, "database") == 0 ||
            startup_is_pq_option(name) || strcmp(name, "replication") == 0 ||
            strcmp(name, "options") == 0)
            continue;
        rc = params_set(params, name, value, &e);
    }
    if (rc < 0)
        client_fatal(c, rc == ERR_INVALID ? ERRRESP_SYNTAX_ERROR : ERRRESP_INVALID_PARAMETER_VALUE,
                     e.text, NULL);
    return rc == 0;
}

/* Makes client.login. Returns false if the client was refused. */
static bool make_login(struct client *c, const struct startup *s)
{
    struct params params;
    if (!take_params(c, s, &params))
        return false;
    const char *app = params_get(&params, "application_name");
    /* Most of a set of parameters is unused, and thousands of logins may be unfinished. */
    const size_t head = offsetof(struct login, params),
                 used = offsetof(struct params, kv) + params.len;
    c->login = calloc(1, head + used + 1);
    if (!c->login || (app && !client_set_names(c, c->id.peer, c->id.user, c->id.database, app))) {
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
        return false;
    }
    memcpy(&c->login->params, &params, used);
    return true;
}

static void on_startup(struct client *c, const struct startup *s)
{
    const char *user = startup_get(s, "user"), *database = startup_get(s, "database"),
               *replication = startup_get(s, "replication");
    if (!admit_check(c))
        return;
    if (c->entry.needs_tls && !c->st.tls) {
        client_fatal(c, ERRRESP_INVALID_AUTHORIZATION, "this port requires TLS",
                     "Connect with sslmode=require.");
        return;
    }
    if ((stop_fails_login_check(&c->w->proxy->stop, s) || c->w->life.leaving) &&
        c->id.rights != RIGHTS_ADMIN) {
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
    if (!client_set_names(c, c->id.peer, user, database, "")) {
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
    c->id.replication = (uint8_t)kind;
    if (!make_login(c, s))
        return;
    c->id.minor = (uint8_t)(s->minor < STARTUP_MINOR ? s->minor : STARTUP_MINOR);
    if (c->id.minor >= 2)
        c->id.key_len = CLIENT_KEY_MAX;
    if (startup_needs_negotiation(s, STARTUP_MINOR)) {
        uint8_t out[OUT_MAX];
        struct writer o = writer_of(out, sizeof(out));
        startup_write_negotiate(&o, s, STARTUP_MINOR);
        if (!o.bad)
            client_login_send(c, &o);
    }
    client_rules_apply(c);
}

static void begin_tls(struct client *c, bool direct)
{
    struct tls *t = tls_accept_new(c->entry.tls, c->st.fd);
    if (!t || stream_kept(&c->st) > 0) {
        tls_free(t);
        client_close(c, "cannot begin TLS");
        return;
    }
    if (direct)
        tls_need_alpn(t);
    client_move(c, CLIENT_TLS);
    stream_start_tls(&c->st, t);
}

/* sslnegotiation=direct: the client's first bytes are those of a TLS handshake, which reads them itself. */
static bool is_direct_tls(const struct client *c)
{
    uint8_t first = 0;
    struct startup s;
    return c->state == CLIENT_STARTUP && tls_offer(c) != TLS_OFFER_NO && c->in.n == 0 &&
           c->id.encryption_asked == 0 && recv(c->st.fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1 &&
           startup_parse(&first, 1, &s) == STARTUP_DIRECT_TLS;
}

/* For encryption, once each way: who never reads our answers could go on for ever. */
static bool asks_again(struct client *c)
{
    if (c->id.encryption_asked++ < 2)
        return false;
    client_fatal(c, ERRRESP_PROTOCOL_VIOLATION, "encryption requested again after it was refused",
                 NULL);
    return true;
}

/* Returns false if the request waits for its answer, or the client is gone. */
static bool on_ssl_request(struct client *c)
{
    const enum tls_offer offer = tls_offer(c);
    if (offer == TLS_OFFER_LATER) {
        wait_begin(&c->session.lease.wait, WAIT_FIRST_PROBE, &c->w->waits.queues[0][QUEUE_OTHER]);
        return false;
    }
    if (asks_again(c))
        return false;
    stream_send(&c->st, offer == TLS_OFFER_YES ? "S" : "N", 1);
    if (offer == TLS_OFFER_YES)
        begin_tls(c, false);
    return true;
}

/* Returns false unless another member has sealed the question for this process. */
static bool takes_question(struct client *c, const struct startup *s)
{
    struct members *members = c->w->proxy->members;
    char text[MEMBERS_QUESTION_MAX];
    struct crypto_key reply_key;
    if (s->key_len <= MEMBERS_SEAL_BYTES)
        return false;
    const struct members_cancel k = {
        .pid = MEMBERS_QUESTION_PID, .key = s->key, .key_len = s->key_len - MEMBERS_SEAL_BYTES};
    const uint8_t *seal = k.key + k.key_len;
    if (!slice_copy(text, sizeof(text), (struct slice){(const char *)k.key, k.key_len}) ||
        !members_accept(members, &k, seal) || !members_reply_key(members, seal, &reply_key))
        return false;
    c->w->proxy->console_ops->question(c, text, &reply_key);
    return true;
}

static bool cancelled(struct client *c, const struct startup *s)
{
    if (s->pid == (MEMBERS_QUESTION_PID | KEY_PID_PASSED_ON))
        return !takes_question(c, s);
    struct cancel_key k = {.len = s->key_len};
    memcpy(k.bytes, s->key, s->key_len);
    return !signals_receive(c, s->pid, &k) && cancel_request(c, s->pid, &k);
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
        return on_ssl_request(c) ? s.total : 0;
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
        client_move(c, CLIENT_AUTH); /* nothing more is expected of it */
        return s.total;
    case STARTUP_V3:
        on_startup(c, &s);
        return s.total;
    case STARTUP_BAD:
        LOG_AT(LOG_WARNING, "client.startup.bad", LOG_KV({"peer", c->id.peer}), "%s", s.reason);
        client_fatal(c, (int)s.code, s.reason, NULL);
        return 0;
    case STARTUP_NONE:
    case STARTUP_DIRECT_TLS:
    case STARTUP_KIND_NR:
    default:
        log_info("client.startup.tls", "%s began with a TLS handshake, and this port has no TLS",
                 c->id.peer); /* it could read nothing but TLS */
        client_close(c, "TLS handshake on a port without TLS");
        return 0;
    }
}

static bool has_ended(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLRDHUP};
    return poll(&p, 1, 0) > 0;
}

static bool is_on_loopback(const char *peer)
{
    char host[HBA_HOST_ROOM];
    struct hba_address address;
    return hba_choice_read_peer(peer, host, &address) && hba_address_is_loopback(&address);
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
            LOG_AT(LOG_WARNING, "client.proxy.bad", LOG_KV({"peer", c->id.peer}),
                   "a connection from a proxy does not begin with a header of the PROXY protocol");
        client_close(c, "no PROXY header");
        return false;
    }
    client_move(c, CLIENT_STARTUP);
    c->entry.unnamed = kind != FORWARDED_CLIENT;
    /* The loopback of a proxy on another host is not ours, so such a client has the proxy's address. */
    const bool keeps = c->entry.unnamed || (is_on_loopback(f.peer) && !is_on_loopback(c->id.peer));
    if (client_set_names(c, keeps ? c->id.peer : f.peer, "", "", ""))
        return true;
    client_close(c, "no memory");
    return false;
}

/* Handles the complete messages at p. Returns the bytes used. The client may be closed afterwards. */
static size_t use_messages(struct client *c, const uint8_t *p, size_t n)
{
    size_t used = 0;
    while (used < n && (c->state == CLIENT_STARTUP || c->state == CLIENT_AUTH)) {
        const size_t one = c->state == CLIENT_STARTUP ? on_first_packet(c, p + used, n - used)
                                                      : client_auth_message(c, p + used, n - used);
        if (one == 0)
            break;
        used += one;
        admit_progress(c);
    }
    return used;
}

/* The worker's buffer has `got` new bytes behind room for client.in. A login keeps only the bytes that it has not used yet. */
static void use_input(struct client *c, size_t got)
{
    uint8_t *buf = c->w->buf;
    const size_t had = c->in.n;
    if (had > 0) {
        memcpy(buf, c->in.p, had);
        crypto_wipe(c->in.p, had);
        inbuf_free(&c->in);
    }
    const size_t n = had + got, used = use_messages(c, buf, n);
    const bool kept = c->state == CLIENT_CLOSED || inbuf_keep(&c->in, buf + used, n - used);
    /* The input may hold a password. */
    crypto_wipe(buf, n);
    if (!kept)
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory for the login", NULL);
    else if (c->state >= CLIENT_READY && c->in.n > 0)
        client_wake(c);
}

void client_startup_on_bytes(struct client *c)
{
    struct err e = {0};
    /* The next bytes may not be there yet, and must be looked at before they are read. */
    if (c->state == CLIENT_FORWARDED && (!read_forwarded(c) || !stream_has_unread(&c->st)))
        return;
    if (is_direct_tls(c)) {
        begin_tls(c, true);
        return;
    }
    if (c->in.n >= INPUT_MAX) {
        client_close(c, "too much data before the login ended");
        return;
    }
    const long got = stream_recv(&c->st, c->w->buf + c->in.n, LOGIN_MESSAGE_MAX, &e);
    if (got == ERR_AGAIN)
        return;
    if (got <= 0) {
        hangup_notice(c, "client closed the connection during login");
        return;
    }
    use_input(c, (size_t)got);
}

void client_startup_resume(struct client *c)
{
    BUG_ON(c->state >= CLIENT_READY || c->in.n > WORKER_BUF);
    if (c->login && c->login->refusal.at)
        client_auth_refuse_if_due(c);
    else
        use_input(c, 0);
}
