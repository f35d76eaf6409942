#include "channels.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/action/actions_pg.h"
#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/list.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/cluster/cluster_observe.h"
#include "channels_ear.h"
#include "manager_private.h"

enum { RETRY_MS = 100, SNAPSHOT_MS = 10 };

/* The longest that anybody waits for a connection that does not answer. */
static const usec_t SYNC_MAX = 5 * USEC_PER_SEC;

/* The longest that a change of the primary waits for the old connection. */
static const usec_t FLUSH_MAX = USEC_PER_SEC;

/* A gap that lasts is reported so often. */
static const usec_t GAP_AGAIN = USEC_PER_SEC;

EMBED_SQL(channels_sql_commits_since, SQL_FILE("commits_since"));

static const enum publish_delay phase_delays[EAR_PHASE_NR] = {
    [EAR_DRAINING] = PUBLISH_DELAY_DRAIN,
    [EAR_FLUSHING] = PUBLISH_DELAY_DRAIN,
    [EAR_MOVING] = PUBLISH_DELAY_PRIMARY,
};

struct channels {
    struct manager *m;
    const struct channels_ops *ops;
    void *arg;
    struct list ears;
    int n;
    bool awaits_peers[REPL_CLUSTERS_MAX];
    uv_timer_t timer;
    void (*done)(void *arg);
    void *done_arg;
};

static void on_timer(uv_timer_t *t);

static void tell(struct ear *r, const struct channel *ch, const struct err *e)
{
    struct channels *s = r->service;
    s->ops->listening(s->arg, &r->source, ch->name, e);
}

static usec_t now_of(const struct ear *r)
{
    return clock_now(r->service->m->clock);
}

static void synced(struct ear *r)
{
    struct channels *s = r->service;
    if (r->sync_since == 0)
        return;
    r->sync_since = 0;
    s->ops->synced(s->arg, &r->source);
}

/* The cluster is held up for as long as one of its connections, or another tanist, needs it. */
static void update_delay(const struct channels *s, int cluster)
{
    enum publish_delay delay = PUBLISH_DELAY_NONE;
    LIST_FOR_EACH (n, &s->ears) {
        const struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (r->source.cluster == cluster && phase_delays[r->phase] > delay)
            delay = phase_delays[r->phase];
    }
    if (delay == PUBLISH_DELAY_NONE && s->awaits_peers[cluster])
        delay = PUBLISH_DELAY_PRIMARY;
    publish_delay(s->m->publish, cluster, delay);
}

static void ear_enter(struct ear *r, enum ear_phase phase)
{
    if (r->phase == phase)
        return;
    r->phase = phase;
    r->deadline = now_of(r) + (phase == EAR_MOVING ? MOVE_MAX : FLUSH_MAX);
    r->wants_snapshot = phase == EAR_FLUSHING;
    if (phase == EAR_FLUSHED)
        uv_timer_start(&r->service->timer, on_timer, SNAPSHOT_MS, RETRY_MS);
    update_delay(r->service, r->source.cluster);
}

/* The connection has done what the change of the primary waits for, or cannot do it. */
static void ear_release(struct ear *r)
{
    if (r->phase != EAR_STEADY)
        ear_enter(r, r->phase == EAR_MOVING ? EAR_STEADY : EAR_FLUSHED);
}

static void forget_snapshot(struct ear *r)
{
    free(r->snapshot);
    r->snapshot = NULL;
}

static struct list *bucket_of(struct ear *r, const char *name)
{
    return &r->by_name[slice_hash(slice_of(name)) % BUCKETS];
}

static void channel_free(struct ear *r, struct channel *ch)
{
    list_remove(&r->channels, &ch->link);
    list_remove(bucket_of(r, ch->name), &ch->of_bucket);
    r->service->n--;
    free(ch);
}

static void ear_disconnect(struct ear *r)
{
    if (r->control.state != PGCONTROL_CLOSED)
        pgcontrol_close(&r->control);
    r->muted = false;
    LIST_FOR_EACH (n, &r->channels) {
        struct channel *ch = LIST_ENTRY(n, struct channel, link);
        if (ch->listening && r->lost_at == 0)
            r->lost_at = now_of(r);
        ch->listening = ch->asked = false;
        if (!ch->wanted)
            channel_free(r, ch);
    }
}

static void ear_fail(struct ear *r)
{
    ear_disconnect(r);
    ear_release(r);
}

static void ear_free(struct ear *r)
{
    ear_release(r);
    forget_snapshot(r);
    LIST_FOR_EACH (n, &r->channels)
        LIST_ENTRY(n, struct channel, link)->wanted = false;
    ear_disconnect(r);
    list_remove(&r->service->ears, &r->link);
    if (!r->service->m->closing)
        synced(r);
    free(r);
}

void ear_on_lost(void *arg, const struct err *e)
{
    struct ear *r = arg;
    log_info("channels.lost", "connection that listens in database %s was lost: %s",
             r->source.dbname, e->text);
    ear_fail(r);
}

static void report_gap(struct ear *r)
{
    if (r->gap_reported_at == 0)
        log_warning(
            "listen.gap",
            "notifications may have been missed in database %s, so its listeners are closed",
            r->source.dbname);
    r->gap_reported_at = now_of(r);
    r->service->ops->gap(r->service->arg, &r->source);
}

static void on_notify(void *arg, const char *channel, const char *payload, int pid)
{
    struct ear *r = arg;
    if (strcmp(channel, r->marker) == 0)
        r->muted = !r->muted;
    else if (!r->muted)
        r->service->ops->notified(r->service->arg, &r->source, channel, payload, pid);
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct ear *r = arg;
    (void)fail;
    const struct err err = *e;
    cluster_connect_failed(r->service->m->clusters[r->source.cluster], r->control.node, e);
    ear_fail(r);
    LIST_FOR_EACH (n, &r->channels)
        tell(r, LIST_ENTRY(n, struct channel, link), &err);
    synced(r);
}

static const struct pgcontrol_kind ear_kind = {.connect_timeout = 5 * USEC_PER_SEC,
                                               .pause_min = 5 * USEC_PER_MS,
                                               .pause_max = RETRY_MS * USEC_PER_MS / 2,
                                               .on_connected = ear_step,
                                               .on_failed = on_failed,
                                               .on_lost = ear_on_lost,
                                               .on_notify = on_notify};

/* ---- commands ---- */

/* The commands were done, all of them or none. */
static void on_answer(void *arg, const struct pgresult *res, const struct err *e,
                      enum pgconn_fail fail)
{
    struct ear *r = arg;
    const struct err err = *e;
    const bool ok = fail == PGCONN_OK;
    (void)res;
    LIST_FOR_EACH (n, &r->channels) {
        struct channel *ch = LIST_ENTRY(n, struct channel, link);
        if (!ch->asked)
            continue;
        ch->asked = false;
        ch->listening ^= ok;
        if (ch->wanted && (ch->listening || !ok))
            tell(r, ch, &err);
        else if (!ch->wanted && !ch->listening)
            channel_free(r, ch);
    }
    if (ok)
        ear_step(r);
    else
        ear_fail(r);
}

/* Until here it has heard everything that was sent before the question. */
static void on_sync_answer(void *arg, const struct pgresult *res, const struct err *e,
                           enum pgconn_fail fail)
{
    struct ear *r = arg;
    (void)res;
    r->late = false;
    if (fail != PGCONN_OK)
        ear_on_lost(r, e);
    synced(r);
    ear_step(r);
}

/* Returns the only value of a result, or NULL. */
static const char *value_of(const struct pgresult *res)
{
    return res && pgresult_rows(res) == 1 ? pgresult_text(res, 0, 0) : NULL;
}

static void on_snapshot(void *arg, const struct pgresult *res, const struct err *e,
                        enum pgconn_fail fail)
{
    struct ear *r = arg;
    const char *snapshot = value_of(res);
    if (snapshot) {
        forget_snapshot(r);
        r->snapshot = strdup(snapshot);
        r->snapshot_at = now_of(r);
    }
    if (ear_is_loss(fail))
        ear_on_lost(r, e);
    else if (r->phase == EAR_FLUSHING)
        ear_release(r);
    ear_step(r);
}

/* Unless the answer is a clear no, the next step reports the gap. */
static void on_commits_since(void *arg, const struct pgresult *res, const struct err *e,
                             enum pgconn_fail fail)
{
    struct ear *r = arg;
    const char *any = value_of(res);
    if (any && strcmp(any, "f") == 0 && r->gap_reported_at == 0)
        r->lost_at = 0;
    forget_snapshot(r);
    if (ear_is_loss(fail))
        ear_on_lost(r, e);
    ear_step(r);
}

static void query_commits_since(struct ear *r)
{
    const struct topology *t = &r->service->m->clusters[r->source.cluster]->topo;
    uint64_t first_reused = INT64_MAX;
    char text[24];
    for (int i = 0; i < t->n_terms; i++) {
        const struct topo_term *term = &t->terms[i];
        if (term->by > r->snapshot_at && term->frontier && term->frontier < first_reused)
            first_reused = term->frontier;
    }
    snprintf(text, sizeof(text), "%llu", (unsigned long long)first_reused);
    const char *const params[] = {r->snapshot, text};
    const struct pgconn_query q = {
        .sql = channels_sql_commits_since, .params = params, .n_params = 2, .timeout = COMMAND_MAX};
    pgcontrol_query(&r->control, &q, on_commits_since);
}

static void on_mark_sent(void *arg, const struct pgresult *, const struct err *e,
                         enum pgconn_fail fail)
{
    if (ear_is_loss(fail))
        ear_on_lost(arg, e);
    ear_step(arg);
}

static void send_mark(struct ear *r)
{
    char sql[sizeof(CHANNELS_BEFORE_NOTIFY) + 3 * (size_t)CHANNELS_NAME_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    strbuf_adds(&b, CHANNELS_BEFORE_NOTIFY "NOTIFY ");
    strbuf_add_sql_ident(&b, r->mark_channel);
    strbuf_addf(&b, ", '%u'", r->mark);
    r->mark = 0;
    pgcontrol_query(&r->control, &(struct pgconn_query){.sql = sql, .timeout = COMMAND_MAX},
                    on_mark_sent);
}

/* LISTEN and UNLISTEN for some of the channels that need it; 0: none does. */
static int add_commands(struct ear *r, struct strbuf *b)
{
    int n_asked = 0;
    LIST_FOR_EACH (n, &r->channels) {
        struct channel *ch = LIST_ENTRY(n, struct channel, link);
        if (ch->wanted == ch->listening)
            continue;
        ch->asked = true;
        strbuf_adds(b, ch->wanted ? "LISTEN " : "UNLISTEN ");
        strbuf_add_sql_ident(b, ch->name);
        strbuf_addc(b, ';');
        if (++n_asked == BATCH_MAX)
            break;
    }
    BUG_ON(b->truncated);
    return n_asked;
}

static void ear_ask(struct ear *r)
{
    char sql[BATCH_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    /* A reload waits until a change of the primary or a gap is dealt with. */
    if (r->phase != EAR_STEADY || r->lost_at)
        pgcontrol_close(&r->successor);
    if (r->successor.state == PGCONTROL_IDLE)
        ear_hand_over(r);
    if (r->control.state != PGCONTROL_IDLE)
        return;
    /* The set of channels stands still while it is copied. */
    if (r->successor.state != PGCONTROL_BUSY && add_commands(r, &b) > 0) {
        const struct pgconn_query q = {.sql = sql, .timeout = COMMAND_MAX};
        pgcontrol_query(&r->control, &q, on_answer);
        return;
    }
    if (r->lost_at && r->snapshot) {
        query_commits_since(r);
        return;
    }
    if (r->lost_at) {
        report_gap(r);
        r->lost_at = r->gap_reported_at = 0;
    }
    if (r->phase == EAR_MOVING) {
        forget_snapshot(r);
        ear_release(r);
    }
    if (r->wants_snapshot) {
        const struct pgconn_query q = {.sql = ACTIONS_LISTENER_POLL, .timeout = COMMAND_MAX};
        r->wants_snapshot = false;
        pgcontrol_query(&r->control, &q, on_snapshot);
    } else if (r->mark && r->successor.state != PGCONTROL_BUSY) {
        send_mark(r);
    } else if (r->sync_since) {
        const struct pgconn_query q = {.sql = "SELECT", .timeout = COMMAND_MAX};
        pgcontrol_query(&r->control, &q, on_sync_answer);
    }
}

/* Is the connection to the primary or, while there is none, to an old one that may still commit? */
static bool ear_is_current(const struct ear *r, const struct cluster *c)
{
    const struct topology *t = &c->topo;
    const int i = t->writer >= 0 ? t->writer : topology_find(t, r->control.node);
    if (i < 0 || i >= c->n_nodes)
        return false;
    const struct pgconn_target to = node_target(c->nodes[i]);
    return pgcontrol_reaches(&r->control, &to) &&
           (i == t->writer || (!t->nodes[i].deposed &&
                               (t->nodes[i].unreadable != READ_DOWN || !t->nodes[i].stopped)));
}

static void ear_follow_primary(struct ear *r, const struct topology *t)
{
    const bool steady = r->phase == EAR_STEADY || r->phase == EAR_MOVING;
    if (t->writer >= 0 && !steady)
        ear_enter(r, EAR_MOVING);
    else if (t->writer < 0 && steady)
        ear_enter(r, EAR_DRAINING);
    if (r->phase == EAR_DRAINING &&
        publish_workers_drained(r->service->m->publish, r->source.cluster, t->epoch))
        ear_enter(r, EAR_FLUSHING);
    if ((r->phase == EAR_FLUSHING || r->phase == EAR_MOVING) && now_of(r) >= r->deadline) {
        log_warning("channels.late",
                    "the connection that listens in database %s does not answer; the change of "
                    "the primary continues without it",
                    r->source.dbname);
        ear_release(r);
    }
}

void ear_step(void *arg)
{
    struct ear *r = arg;
    const struct cluster *c = r->service->m->clusters[r->source.cluster];
    if (r->control.state != PGCONTROL_CLOSED && !ear_is_current(r, c))
        ear_disconnect(r);
    ear_follow_primary(r, &c->topo);
    if (c->topo.writer >= 0 && !list_empty(&r->channels)) {
        struct pgconn_target to = node_target(c->nodes[c->topo.writer]);
        to.dbname = r->source.dbname;
        to.client_encoding = r->source.encoding;
        (void)pgcontrol_ensure(&r->control, &to);
    }
    if (r->control.state == PGCONTROL_CLOSED || list_empty(&r->channels)) {
        ear_release(r);
        synced(r);
    } else if (r->control.state == PGCONTROL_IDLE) {
        ear_ask(r);
    }
}

static void on_change(void *arg, int cluster)
{
    const struct channels *s = arg;
    /* All connections enter their phase first, or the first one could release the cluster. */
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (r->source.cluster == cluster)
            ear_follow_primary(r, &s->m->clusters[cluster]->topo);
    }
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (r->source.cluster == cluster)
            ear_step(r);
    }
}

/* Whoever waits for it has waited long enough; and so has everybody until it answers again. */
static void give_up_sync(struct ear *r)
{
    if (r->sync_since == 0 || now_of(r) - r->sync_since < SYNC_MAX)
        return;
    log_warning("channels.late", "the connection that listens in database %s does not answer",
                r->source.dbname);
    r->late = true;
    synced(r);
}

/* Listeners do not wait for a new connection to learn of a gap. Only a snapshot can still prove
 * that there is none, and it has COMMAND_MAX for that once writers go on. */
static void report_open_gap(struct ear *r)
{
    const usec_t now = now_of(r);
    const bool may_prove =
        r->snapshot && (r->phase != EAR_STEADY || now < r->deadline + COMMAND_MAX);
    if (r->lost_at && !may_prove && (!r->gap_reported_at || now - r->gap_reported_at >= GAP_AGAIN))
        report_gap(r);
}

static void on_timer(uv_timer_t *t)
{
    struct channels *s = t->data;
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        /* Other members and direct clients may commit on the old primary until it is fenced. A
         * commit after the last snapshot counts as a gap, so the fence waits for these polls. */
        if (r->phase == EAR_FLUSHED && r->control.state != PGCONTROL_CLOSED)
            uv_timer_start(t, on_timer, SNAPSHOT_MS, RETRY_MS);
        r->wants_snapshot |= r->phase == EAR_FLUSHED && !pgcontrol_pending(&r->control);
        ear_step(r);
        report_open_gap(r);
        give_up_sync(r);
        if (list_empty(&r->channels) && !pgcontrol_pending(&r->control))
            ear_free(r);
    }
    if (list_empty(&s->ears))
        uv_timer_stop(t);
}

static struct ear *ear_find(struct channels *s, const struct channels_source *source)
{
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (channels_source_eq(&r->source, source))
            return r;
    }
    return NULL;
}

static struct ear *ear_new(struct channels *s, const struct channels_source *source)
{
    struct ear *r = calloc(1, sizeof(*r));
    if (!r)
        return NULL;
    r->service = s;
    r->control = r->successor = (struct pgcontrol){
        .kind = &ear_kind, .loop = &s->m->loop->uv, .clock = s->m->clock, .arg = r};
    r->control.successor = &r->successor;
    r->successor.kind = &ear_successor_kind;
    r->source = *source;
    list_init(&r->channels);
    for (int i = 0; i < BUCKETS; i++)
        list_init(&r->by_name[i]);
    list_push_back(&s->ears, &r->link);
    if (!uv_is_active((uv_handle_t *)&s->timer))
        uv_timer_start(&s->timer, on_timer, RETRY_MS, RETRY_MS);
    return r;
}

static struct channel *channel_find(struct ear *r, const char *name)
{
    LIST_FOR_EACH (n, bucket_of(r, name)) {
        struct channel *ch = LIST_ENTRY(n, struct channel, of_bucket);
        if (strcmp(ch->name, name) == 0)
            return ch;
    }
    return NULL;
}

void manager_channels(struct manager *m, const struct channels_ops *ops, void *arg)
{
    m->channels->ops = ops;
    m->channels->arg = arg;
}

int manager_listen(struct manager *m, const struct channels_source *source, const char *channel,
                   struct err *e)
{
    struct channels *s = m->channels;
    loop_assert_owner(m->loop);
    if (m->closing || source->cluster < 0 || source->cluster >= m->n_clusters)
        return err_set(e, ERR_CANCELED, "the daemon stops");
    if (strlen(channel) >= CHANNELS_NAME_MAX || s->n >= CHANNELS_MAX)
        return err_set(e, ERR_LIMIT, "too many channels, or too long a name");
    struct ear *r = ear_find(s, source);
    if (!r)
        r = ear_new(s, source);
    struct channel *ch = r ? channel_find(r, channel) : NULL;
    if (r && !ch && (ch = calloc(1, sizeof(*ch)))) {
        str_copy(ch->name, sizeof(ch->name), channel);
        list_push_front(&r->channels, &ch->link); /* what is new is done first */
        list_push_front(bucket_of(r, channel), &ch->of_bucket);
        s->n++;
    }
    if (!ch)
        return err_set(e, ERR_NOMEM, "out of memory");
    const struct err none = {0};
    ch->wanted = true;
    if (ch->listening && !ch->asked)
        tell(r, ch, &none);
    else
        ear_step(r);
    return 0;
}

void manager_unlisten(struct manager *m, const struct channels_source *source, const char *channel)
{
    loop_assert_owner(m->loop);
    struct ear *r = m->closing ? NULL : ear_find(m->channels, source);
    struct channel *ch = r ? channel_find(r, channel) : NULL;
    if (!ch)
        return;
    ch->wanted = false;
    if (!ch->listening && !ch->asked)
        channel_free(r, ch);
    else
        ear_step(r);
}

void manager_channels_sync(struct manager *m, const struct channels_source *source)
{
    struct channels *s = m->channels;
    loop_assert_owner(m->loop);
    struct ear *r = m->closing ? NULL : ear_find(s, source);
    if (!r || r->late) {
        s->ops->synced(s->arg, source);
        return;
    }
    BUG_ON(r->sync_since != 0);
    r->sync_since = now_of(r);
    ear_step(r);
}

void manager_channels_mark(struct manager *m, const struct channels_source *source,
                           const char *channel, uint32_t number)
{
    loop_assert_owner(m->loop);
    struct ear *r = m->closing ? NULL : ear_find(m->channels, source);
    if (!r)
        return;
    str_copy(r->mark_channel, sizeof(r->mark_channel), channel);
    r->mark = number;
    ear_step(r);
}

bool manager_channels_listen(struct manager *m, int cluster)
{
    bool any = false;
    if (m->closing)
        return false;
    LIST_FOR_EACH (n, &m->channels->ears) {
        const struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (r->source.cluster == cluster && r->phase == EAR_MOVING)
            return false;
        any |= r->source.cluster == cluster;
    }
    return any;
}

void manager_channels_await_peers(struct manager *m, int cluster, bool awaited)
{
    loop_assert_owner(m->loop);
    if (m->closing)
        return;
    m->channels->awaits_peers[cluster] = awaited;
    update_delay(m->channels, cluster);
}

/* ---- life ---- */

struct channels *channels_new(struct manager *m)
{
    struct channels *s = calloc(1, sizeof(*s));
    if (!s)
        return NULL;
    s->m = m;
    list_init(&s->ears);
    BUG_ON(uv_timer_init(&m->loop->uv, &s->timer) != 0);
    s->timer.data = s;
    publish_on_change(m->publish, on_change, s);
    return s;
}

static void on_timer_closed(uv_handle_t *h)
{
    struct channels *s = h->data;
    void (*done)(void *) = s->done;
    void *arg = s->done_arg;
    free(s);
    done(arg);
}

void channels_close(struct channels *s, void (*done)(void *arg), void *arg)
{
    s->done = done;
    s->done_arg = arg;
    publish_on_change(s->m->publish, NULL, NULL);
    while (!list_empty(&s->ears))
        ear_free(LIST_ENTRY(list_first(&s->ears), struct ear, link));
    uv_close((uv_handle_t *)&s->timer, on_timer_closed);
}
