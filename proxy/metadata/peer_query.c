#include "peer_query.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/embed_sql.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/manager.h"
#include "replication/pg/pgcontrol.h"
#include "replication/publish/publish.h"
#include "replication/service/channels.h"
#include "proxy/context/worker.h"
#include "proxy/core/peer_addresses.h"
#include "metadata.h"

enum { TICK_MS = 100, AWAIT_TICK_MS = 5, ID_MAX = 24 };
enum {
    PEER_INTERVAL = 500 * USEC_PER_MS,
    PEER_TIMEOUT = 3 * USEC_PER_SEC,
    /* A claim is valid for 5 s, and the clocks of two hosts may differ by 2 % in their rates. */
    CLAIM_LASTS = 5100 * USEC_PER_MS,
    /* A peer whose session was ended, as by a fence, has a new one within this time. */
    PEER_RETURNS = 10 * USEC_PER_SEC
};

EMBED_SQL(peer_query_sql, SQL_FILE("peers"));
enum { COL_PEERS = 0, COL_CLAIMS, COL_ADDRESSES, COL_LISTENERS };

enum logged { LOGGED_NOTHING = 0, LOGGED_ALONE, LOGGED_FOUND, LOGGED_FAILED };

struct peer_session {
    struct proxy *proxy;
    int cluster;
    /* The id tells a peer from an earlier session of this process that the server has not ended. */
    char id[ID_MAX];
    char port[sizeof("65535")];
    const char *params[3];
    struct peer_addresses addresses;
    struct pgcontrol control;
    usec_t sent_at;
    /* The wait of this new process for its peers ends by then; 0: it has not begun. */
    usec_t joins_by;
    bool saw_claim;
    /* The incarnation of the primary that the session leads to, or 0. */
    int64_t primary;
    /* When the first of the present failures happened; 0: the last query succeeded. */
    usec_t failing_since;
    /* When an answer last had a peer, and whether the last one came PEER_RETURNS or more after it. */
    usec_t peer_seen_at;
    bool is_alone;
    enum logged logged;
    /* When the last query was sent, this process listened for notifications, and had a primary. */
    bool said_listens, had_primary;
    /* Writers wait for so many peers to listen on the next primary. The deadline is 0 until there is one. */
    int awaited_listeners;
    usec_t listeners_by;
};

struct peer_sessions {
    uv_timer_t timer;
    uv_prepare_t before_poll;
    struct proxy *proxy;
    struct peer_session of[REPL_CLUSTERS_MAX];
};

static const struct cluster_conf *conf_of(const struct peer_session *s)
{
    return &s->proxy->conf->repl.clusters[s->cluster];
}

static bool has_joined(const struct peer_session *s)
{
    return atomic_load(&s->proxy->metadata->peers[s->cluster].joined);
}

/* The sample's snapshot wakes the clients that wait. */
static void end_join(const struct peer_session *s)
{
    if (atomic_exchange(&s->proxy->metadata->peers[s->cluster].joined, true))
        return;
    manager_want_sample(s->proxy->manager, s->cluster, SAMPLE_AWAITED);
    LOG_AT(LOG_DEBUG, "peers.joined", LOG_KV({"cluster", conf_of(s)->name}), "requests are served");
}

static void log_failure(struct peer_session *s, const char *why)
{
    if (s->logged == LOGGED_FAILED)
        return;
    s->logged = LOGGED_FAILED;
    LOG_AT(LOG_WARNING, "peers.failed", LOG_KV({"cluster", conf_of(s)->name}),
           "this tanist cannot announce itself on the primary, so others do not know of it; "
           "check that the monitoring role can open one more session: %s",
           why);
}

static void log_presence(struct peer_session *s, int peers)
{
    const enum logged was = s->logged;
    s->logged = peers ? LOGGED_FOUND : LOGGED_ALONE;
    if (s->logged == was)
        return;
    if (s->logged == LOGGED_ALONE)
        LOG_AT(LOG_INFO, "peers.alone", LOG_KV({"cluster", conf_of(s)->name}),
               "no other tanist serves this cluster");
    else
        LOG_AT(LOG_INFO, "peers.found", LOG_KV({"cluster", conf_of(s)->name}),
               "other tanists serve this cluster");
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct peer_session *s = arg;
    const usec_t now = worker_now();
    (void)fail;
    if (!s->failing_since)
        s->failing_since = now;
    if (!has_joined(s) || now - s->failing_since >= PEER_TIMEOUT)
        log_failure(s, e->text);
    if (!s->saw_claim)
        end_join(s);
}

static void on_lost(void *arg, const struct err *e)
{
    on_failed(arg, e, PGCONN_CLOSED);
}

/* Returns 1 for an answer that is no count, because a peer too many only costs time. */
static int count_of(const struct pgresult *r, int col)
{
    const char *text = pgresult_rows(r) == 1 ? pgresult_text(r, 0, col) : NULL;
    uint64_t n = 0;
    return text && str_to_u64(text, &n) && n <= INT32_MAX ? (int)n : 1;
}

static void take_addresses(struct peer_session *s, const struct pgresult *r, usec_t now)
{
    const char *text = pgresult_rows(r) == 1 ? pgresult_text(r, 0, COL_ADDRESSES) : NULL;
    peer_addresses_take(&s->addresses, text ? text : "", s->control.peer.addr, now);
}

/* Returns the port to which peers send cancel requests. They send no PROXY header, so a listener
 * that expects none is preferred. */
static int port_for_cancels(const struct config *c)
{
    for (int i = 0; i < c->n_listens; i++)
        if (!*c->listens[i].proxy_protocol_from)
            return (int)c->listens[i].port;
    return (int)c->listens[0].port;
}

static bool has_primary(const struct peer_session *s)
{
    const struct topology *t = publish_current(s->proxy->publish, s->cluster);
    return t && t->writer >= 0;
}

static void await_listeners(struct peer_session *s, int n)
{
    s->listeners_by = 0;
    if (s->awaited_listeners == n)
        return;
    s->awaited_listeners = n;
    manager_channels_await_peers(s->proxy->manager, s->cluster, n > 0);
}

/* A commit on the new primary would be a gap for a peer that does not listen there yet. Only an old
 * primary that still answers can name such peers, so nobody waits after a crash. */
static void take_listeners(struct peer_session *s, int n)
{
    const struct topology *t = publish_current(s->proxy->publish, s->cluster);
    if (!has_primary(s))
        await_listeners(s, n);
    else if (s->had_primary && s->primary == peers_primary(t) && n >= s->awaited_listeners)
        await_listeners(s, 0);
}

static void limit_wait_for_listeners(struct peer_session *s, usec_t now)
{
    if (!s->awaited_listeners || !has_primary(s))
        s->listeners_by = 0;
    else if (!s->listeners_by)
        s->listeners_by = now + CHANNELS_MOVE_MS * USEC_PER_MS;
    if (!s->listeners_by || now < s->listeners_by)
        return;
    log_warning("channels.late", "another tanist does not listen on the new primary; the change "
                                 "of the primary continues without it");
    await_listeners(s, 0);
}

/* Returns true if the peers must learn of a change at once, or must be asked about one. */
static bool has_news(const struct peer_session *s)
{
    return s->said_listens != manager_channels_listen(s->proxy->manager, s->cluster) ||
           s->had_primary != has_primary(s);
}

static void on_peer_answer(void *arg, const struct pgresult *r, const struct err *e,
                           enum pgconn_fail fail)
{
    struct peer_session *s = arg;
    if (!r) {
        if (s->control.state == PGCONTROL_CLOSED)
            pgcontrol_fail(&s->control);
        on_failed(s, e, fail);
        return;
    }
    const int peers = count_of(r, COL_PEERS);
    const usec_t now = worker_now();
    s->failing_since = 0;
    if (peers)
        s->peer_seen_at = now;
    s->is_alone = !s->peer_seen_at || now - s->peer_seen_at >= PEER_RETURNS;
    atomic_store(&s->proxy->metadata->peers[s->cluster].count, peers);
    take_addresses(s, r, now);
    take_listeners(s, count_of(r, COL_LISTENERS));
    if (count_of(r, COL_CLAIMS) == 0) {
        end_join(s);
    } else if (!s->saw_claim) {
        s->saw_claim = true;
        s->joins_by = now + CLAIM_LASTS;
    }
    log_presence(s, peers);
}

static void send_peer_query(void *arg)
{
    struct peer_session *s = arg;
    s->params[0] = s->id;
    s->sent_at = worker_now();
    snprintf(s->port, sizeof(s->port), "%u", (uint16_t)port_for_cancels(s->proxy->conf));
    s->params[1] = s->port;
    s->said_listens = manager_channels_listen(s->proxy->manager, s->cluster);
    s->had_primary = has_primary(s);
    s->params[2] = s->said_listens ? "listens" : "shared";
    const struct pgconn_query q = {.sql = peer_query_sql,
                                   .params = s->params,
                                   .n_params = (int)ARRAY_LEN(s->params),
                                   .timeout = PEER_TIMEOUT,
                                   .repeated = true};
    pgcontrol_query(&s->control, &q, on_peer_answer);
}

static void follow_primary(struct peer_session *s, const struct topology *t, usec_t now)
{
    const struct pgconn_target to = pgcontrol_target(&t->nodes[t->writer], conf_of(s)->monitor);
    if (s->primary != peers_primary(t)) {
        s->primary = peers_primary(t);
        s->failing_since = 0;
        pgcontrol_close(&s->control);
        s->sent_at = 0;
    }
    if (!s->joins_by) {
        s->joins_by = now + PEER_TIMEOUT;
        LOG_AT(LOG_DEBUG, "peers.joining", LOG_KV({"cluster", conf_of(s)->name}),
               "requests wait until other tanists know of this one");
    }
    (void)pgcontrol_ensure(&s->control, &to);
}

/* An open session stays while there is no primary: transactions may still commit on the last one,
 * and a switchover may return to it. */
static void step_session(struct peer_session *s)
{
    const struct topology *t = publish_current(s->proxy->publish, s->cluster);
    const usec_t now = worker_now();
    manager_note_peers(s->proxy->manager, s->cluster, !s->is_alone);
    if (peers_primary(t)) {
        follow_primary(s, t, now);
    } else if (s->control.state <= PGCONTROL_CONNECTING) {
        pgcontrol_close(&s->control);
        s->primary = 0;
    }
    if (!has_joined(s) && s->joins_by && now >= s->joins_by) {
        if (!s->saw_claim)
            log_failure(s, "no answer in time");
        end_join(s);
    }
    limit_wait_for_listeners(s, now);
    if (s->control.state == PGCONTROL_IDLE &&
        (!has_joined(s) || s->listeners_by || has_news(s) || now - s->sent_at >= PEER_INTERVAL))
        send_peer_query(s);
}

static void on_tick(uv_timer_t *timer)
{
    struct peer_sessions *all = timer->data;
    for (int i = 0; i < all->proxy->conf->repl.n_clusters; i++)
        step_session(&all->of[i]);
}

/* The session is opened in the loop turn that publishes a primary, while the pools log in there. */
static void on_before_poll(uv_prepare_t *handle)
{
    struct peer_sessions *all = handle->data;
    for (int i = 0; i < all->proxy->conf->repl.n_clusters; i++) {
        struct peer_session *s = &all->of[i];
        const int64_t primary = peers_primary(publish_current(all->proxy->publish, i));
        if ((primary && primary != s->primary) ||
            (s->control.state == PGCONTROL_IDLE && has_news(s)))
            step_session(s);
        if (s->listeners_by && uv_timer_get_due_in(&all->timer) > AWAIT_TICK_MS)
            uv_timer_start(&all->timer, on_tick, AWAIT_TICK_MS, TICK_MS);
    }
}

struct peer_sessions *peer_query_new(struct proxy *p)
{
    static const struct pgcontrol_kind kind = {.connect_timeout = PEER_TIMEOUT,
                                               .pause_min = TICK_MS * USEC_PER_MS,
                                               .pause_max = USEC_PER_SEC,
                                               .on_connected = send_peer_query,
                                               .on_failed = on_failed,
                                               .on_lost = on_lost};
    uint64_t ids[REPL_CLUSTERS_MAX];
    if (crypto_random(ids, sizeof(ids)) < 0)
        return NULL;
    struct peer_sessions *all = calloc(1, sizeof(*all));
    if (!all)
        return NULL;
    all->proxy = p;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        struct peer_session *s = &all->of[i];
        s->proxy = p;
        s->cluster = i;
        s->control =
            (struct pgcontrol){.kind = &kind, .loop = &p->loop.uv, .clock = clock_real(), .arg = s};
        snprintf(s->id, sizeof(s->id), "%016llx", (unsigned long long)ids[i]);
    }
    uv_timer_init(&p->loop.uv, &all->timer);
    uv_prepare_init(&p->loop.uv, &all->before_poll);
    all->timer.data = all->before_poll.data = all;
    uv_timer_start(&all->timer, on_tick, 0, TICK_MS);
    uv_prepare_start(&all->before_poll, on_before_poll);
    return all;
}

void peer_query_addresses(const struct peer_sessions *all, struct peer_addresses *out)
{
    out->n = 0;
    for (int i = 0; i < all->proxy->conf->repl.n_clusters; i++)
        peer_addresses_merge(out, &all->of[i].addresses);
}

void peer_query_close(struct peer_sessions *all)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        pgcontrol_close(&all->of[i].control);
    uv_close((uv_handle_t *)&all->timer, NULL);
    uv_close((uv_handle_t *)&all->before_poll, NULL);
}
