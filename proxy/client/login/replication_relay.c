#include "replication_relay.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/conf/repl_conf_quorum.h"
#include "proxy/core/route/route.h"
#include "proxy/pool/node_auth.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/reports.h"
#include "proxy/pool/server.h"
#include "proxy/pool/spread.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/encode.h"
#include "proxy/wire/errresp.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/startup.h"
#include "proxy/context/worker.h"
#include "proxy/core/cancel_key.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/hangup.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/server_lease.h"

/* -- beginning ------------------------------------------------------------------------------------------------------ */

/* The primary; a replica if the listener is for reads. */
static struct pool *choose(struct client *c)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    const bool barred = worker_bars(c->w, c->group->cluster, worker_now());
    int node = t && c->entry.route_mode != ROUTE_REPLICA && !barred ? t->writer : -1;
    for (int i = 0; t && c->entry.route_mode == ROUTE_REPLICA && i < t->n_nodes && node < 0; i++)
        if (t->nodes[i].role == ROLE_REPLICA && t->nodes[i].unreadable == READ_OK &&
            !((c->group->forbidden | spread_reserved(&c->w->spread[c->group->cluster])) >> i & 1))
            node = i;
    return node >= 0 && !(c->group->forbidden >> node & 1) ? pool_of(c->group, node) : NULL;
}

static void linked(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    wait_reset(&l->wait);
    c->relay = s;
}

static void startup(const struct lease *l, const struct server *s, struct writer *w)
{
    const struct pool_group *g = s->pool->group;
    const struct client *c = client_of(l);
    const struct params *p = c->session.params ? &c->session.params->p : NULL;
    struct startup_pair pairs[PARAMS_MAX + 3];
    size_t n = 0;
    uint32_t at = 0;
    pairs[n++] = (struct startup_pair){"user", g->user};
    if (g->replication == RELAY_LOGICAL)
        pairs[n++] = (struct startup_pair){"database", g->dbname};
    pairs[n++] =
        (struct startup_pair){"replication", g->replication == RELAY_LOGICAL ? "database" : "true"};
    while (p && n < PARAMS_MAX + 3 && params_next(p, &at, &pairs[n].name, &pairs[n].value))
        n++;
    startup_write(w, NODE_AUTH_MINOR, pairs, n);
}

static void granted(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    uint8_t out[REPORTS_ROOM + STARTUP_KEY_MAX + 64];
    struct writer w = writer_of(out, sizeof(out));
    if (s->pool->group->conf.backend_pid == PID_SERVER && s->pid > 0 && s->pid < KEY_PID_VIRTUAL)
        c->id.key_pid = s->pid;
    encode_auth(&w, AUTH_OK, (struct slice){0});
    reports_write(&w, &s->reports->p);
    client_write_key(c, &w);
    encode_ready(&w, TX_IDLE);
    BUG_ON(w.bad);
    client_move(c, CLIENT_RELAY);
    stream_send(&c->st, out, w.n);
    if (c->in.n > 0)
        stream_send(&s->st, c->in.p, c->in.n);
    inbuf_free(&c->in);
    if (c->w->conf->tanist.log_connections)
        LOG_AT(LOG_INFO, "client.login",
               LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database}),
               "client logged in for %s replication, from node %s",
               relay_kind_name(s->pool->group->replication), s->pool->name);
}

/* -- bytes ---------------------------------------------------------------------------------------------------------- */

void relay_on_client(struct client *c)
{
    struct server *s = c->relay;
    struct err e = {0};
    const long got = stream_recv(&c->st, c->w->buf, WORKER_BUF, &e);
    if (got == ERR_AGAIN)
        return;
    if (got <= 0) {
        hangup_notice(c, got == 0 ? "client closed the connection" : e.text);
        return;
    }
    c->group->stats.received += (uint64_t)got;
    stream_send(&s->st, c->w->buf, (size_t)got);
    if (stream_kept(&s->st) > STREAM_HIGH)
        stream_pause(&c->st);
}

/* Headers are followed only to know where a message ends, so that a last word of ours would not come in the middle of one. */
static void follow(struct server *s, const uint8_t *p, size_t n)
{
    while (n > 0 && s->rest == REST_PASSES) {
        if (s->forward_left > 0) {
            const size_t take = s->forward_left < n ? s->forward_left : n;
            s->forward_left -= (uint32_t)take;
            p += take;
            n -= take;
            continue;
        }
        struct frame f = {0};
        if (frame_next(p, n, FRAME_BACKEND, &f) == FRAME_OK)
            s->forward_left = f.total;
        else
            s->rest = REST_DROPPED; /* a header in two pieces: not followed any more */
    }
}

static void readable(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    struct err e = {0};
    const long got = stream_recv(&s->st, s->w->buf, WORKER_BUF, &e);
    if (got == ERR_AGAIN)
        return;
    if (got <= 0) {
        server_close(s, got == 0 ? "server closed the connection" : e.text);
        return;
    }
    /* The lease of quorum mode protects no commit, and a short gap in it must not end a backup. */
    if (UNLIKELY(!server_has_write_lease(s)) && !repl_conf_any_quorum(&s->w->conf->repl)) {
        server_close(s, route_reason_text(RR_NO_WRITE_LEASE));
        return;
    }
    s->last_used = worker_now();
    c->group->stats.sent += (uint64_t)got;
    follow(s, s->w->buf, (size_t)got);
    stream_send(&c->st, s->w->buf, (size_t)got);
    if (stream_kept(&c->st) > STREAM_HIGH)
        stream_pause(&s->st);
}

/* -- end ------------------------------------------------------------------------------------------------------------ */

static void refused(struct lease *l, const struct err *e)
{
    struct client *c = client_of(l);
    if (!c->relay) { /* nobody has tried to log in for it */
        if (e)
            client_refuse_login(c, e);
        else
            relay_begin(c);
        return;
    }
    c->relay = NULL;
    client_fatal(c, (int)errresp_code_of(e->sqlstate, ERRRESP_CANNOT_CONNECT), e->text, NULL);
}

static void ended(struct lease *l, struct server *s, const char *why)
{
    struct client *c = client_of(l);
    c->relay = NULL;
    if (c->state == CLIENT_RELAY && (c->hangup.at || !relay_between_messages(s)))
        client_close(c, why);
    else
        client_fatal(c, ERRRESP_ADMIN_SHUTDOWN, why, NULL);
}

static void writable(struct lease *l, struct server *s)
{
    (void)s;
    stream_resume(&client_of(l)->st);
}

static const struct lease_ops ops = {.linked = linked,
                                     .startup = startup,
                                     .granted = granted,
                                     .refused = refused,
                                     .readable = readable,
                                     .writable = writable,
                                     .ended = ended};

void relay_begin(struct client *c)
{
    struct pool *p = choose(c);
    if (!p) {
        client_fatal(c, ERRRESP_CANNOT_CONNECT_NOW,
                     c->entry.route_mode == ROUTE_REPLICA ? "there is no replica to connect to now"
                                                          : "there is no primary now",
                     "Check SHOW NODES.");
        return;
    }
    c->session.lease.ops = &ops;
    c->deadline = 0; /* query_wait_timeout counts, then the server's login has one */
    pool_wait(p, &c->session.lease);
}
