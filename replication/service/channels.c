#include "channels.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/base/list.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/cluster/cluster_observe.h"
#include "manager_private.h"
#include "replication/pg/pgcontrol.h"

enum { RETRY_MS = 100, DBNAME_MAX = 64, BATCH_MAX = 50, BUCKETS = 512 };
enum { BATCH_SQL_MAX = (BATCH_MAX + 1) * (CHANNELS_NAME_MAX * 2 + 16) };

/* SYNC_MAX: the longest that anybody waits for a connection that does not answer. */
static const usec_t COMMAND_MAX = 10 * USEC_PER_SEC, SYNC_MAX = 5 * USEC_PER_SEC;

/* The longest that a change of the primary waits for the old and for the new connection. */
static const usec_t FLUSH_MAX = USEC_PER_SEC, MOVE_MAX = 2 * USEC_PER_SEC;

EMBED_SQL(channels_sql_commits_since, SQL_FILE("commits_since"));

/* The part of a connection in a change of the primary, in this order. */
enum ear_phase {
    EAR_STEADY = 0,
    /* There is no primary; workers still have transactions on the old one. */
    EAR_DRAINING,
    /* One more round trip receives the notifications of those. */
    EAR_FLUSHING,
    /* It waits for a primary, and stays on the old one in case the change is aborted. */
    EAR_FLUSHED,
    /* It connects to the new primary and listens there. */
    EAR_MOVING,
    EAR_PHASE_NR
};

static const enum publish_delay phase_delays[EAR_PHASE_NR] = {
    [EAR_DRAINING] = PUBLISH_DELAY_DRAIN,
    [EAR_FLUSHING] = PUBLISH_DELAY_DRAIN,
    [EAR_MOVING] = PUBLISH_DELAY_PRIMARY,
};

struct channel {
    struct list_node link, of_bucket;
    bool wanted, listening;
    bool asked;  /* the command under way turns listening */
    bool copied; /* the successor listens to it too */
    char name[CHANNELS_NAME_MAX];
};

/* The connection for one database. */
struct ear {
    struct list_node link;
    struct channels *service;
    int cluster;
    char dbname[DBNAME_MAX];
    struct pgcontrol control, successor;
    /* The channel of a reload's marker, and whether only the old session has received the marker. */
    char marker[CHANNELS_NAME_MAX];
    bool muted;
    struct list channels;
    struct list by_name[BUCKETS];
    usec_t sync_since; /* manager_channels_sync waits; 0: it does not */
    bool late;         /* the last one has waited too long */
    usec_t lost_at;    /* what was sent since is lost; 0: nothing */
    enum ear_phase phase;
    /* Of EAR_FLUSHING and EAR_MOVING. */
    usec_t deadline;
    /* The notifications of all commits that this snapshot sees were received. Owned; NULL: none. */
    char *snapshot;
    usec_t snapshot_at;
    bool wants_snapshot;
};

struct channels {
    struct manager *m;
    const struct channels_ops *ops;
    void *arg;
    struct list ears;
    int n;
    uv_timer_t timer;
    void (*done)(void *arg);
    void *done_arg;
};

static void ear_step(void *arg);

static void tell(struct ear *r, const struct channel *ch, const struct err *e)
{
    struct channels *s = r->service;
    s->ops->listening(s->arg, r->cluster, r->dbname, ch->name, e);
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
    s->ops->synced(s->arg, r->cluster, r->dbname);
}

/* The cluster is held up for as long as one of its connections needs it. */
static void ear_enter(struct ear *r, enum ear_phase phase)
{
    const struct channels *s = r->service;
    enum publish_delay delay = PUBLISH_DELAY_NONE;
    if (r->phase == phase)
        return;
    r->phase = phase;
    r->deadline = now_of(r) + (phase == EAR_MOVING ? MOVE_MAX : FLUSH_MAX);
    r->wants_snapshot = phase == EAR_FLUSHING;
    LIST_FOR_EACH (n, &s->ears) {
        const struct ear *other = LIST_ENTRY(n, struct ear, link);
        if (other->cluster == r->cluster && phase_delays[other->phase] > delay)
            delay = phase_delays[other->phase];
    }
    publish_delay(s->m->publish, r->cluster, delay);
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

static void on_lost(void *arg, const struct err *e)
{
    struct ear *r = arg;
    log_info("channels.lost", "connection that listens in database %s was lost: %s", r->dbname,
             e->text);
    ear_fail(r);
}

static void on_notify(void *arg, const char *channel, const char *payload, int pid)
{
    struct ear *r = arg;
    if (strcmp(channel, r->marker) == 0)
        r->muted = !r->muted;
    else if (!r->muted)
        r->service->ops->notified(r->service->arg, r->cluster, r->dbname, channel, payload, pid);
}

static void on_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    struct ear *r = arg;
    (void)fail;
    const struct err err = *e;
    cluster_connect_failed(r->service->m->clusters[r->cluster], r->control.node, e);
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
                                               .on_lost = on_lost,
                                               .on_notify = on_notify};

/* ---- a reload ----
 *
 * The successor listens to the same channels, and waits in a transaction, where the server holds its
 * notifications back. The old session then sends a marker. All sessions receive notifications in
 * the same order, so the old one supplies those before the marker, and the successor the rest. */

static void on_successor_failed(void *arg, const struct err *e, enum pgconn_fail fail)
{
    const struct ear *r = arg;
    (void)fail;
    log_warning("listen.failed",
                "the connection that listens in database %s keeps its old settings for now: %s",
                r->dbname, e->text);
}

static void on_copied(void *arg, const struct pgresult *res, const struct err *e,
                      enum pgconn_fail fail)
{
    struct ear *r = arg;
    if (!res) {
        pgcontrol_fail(&r->successor);
        on_successor_failed(r, e, fail);
    }
    ear_step(r);
}

static void on_successor_connected(void *arg)
{
    struct ear *r = arg;
    char sql[2 * CHANNELS_NAME_MAX];
    LIST_FOR_EACH (n, &r->channels)
        LIST_ENTRY(n, struct channel, link)->copied = false;
    snprintf(r->marker, sizeof(r->marker), "tanist_%llx", (unsigned long long)cluster_random());
    snprintf(sql, sizeof(sql), "BEGIN; LISTEN %s; COMMIT AND CHAIN", r->marker);
    pgcontrol_query(&r->successor, &(struct pgconn_query){.sql = sql, .timeout = MOVE_MAX},
                    on_copied);
}

static const struct pgcontrol_kind successor_kind = {.connect_timeout = 5 * USEC_PER_SEC,
                                                     .pause_min = USEC_PER_SEC,
                                                     .pause_max = 8 * USEC_PER_SEC,
                                                     .on_connected = on_successor_connected,
                                                     .on_failed = on_successor_failed};

static void on_switched(void *arg, const struct pgresult *res, const struct err *e,
                        enum pgconn_fail fail)
{
    struct ear *r = arg;
    (void)fail;
    if (!res || r->muted)
        on_lost(r, e);
    ear_step(r);
}

static void on_marked(void *arg, const struct pgresult *res, const struct err *e,
                      enum pgconn_fail fail)
{
    struct ear *r = arg;
    if (r->muted && r->successor.state == PGCONTROL_IDLE) {
        pgcontrol_move(&r->control, &r->successor);
        pgcontrol_query(&r->control,
                        &(struct pgconn_query){.sql = "COMMIT", .timeout = COMMAND_MAX},
                        on_switched);
    } else if (r->muted || r->control.state == PGCONTROL_CLOSED) {
        on_switched(r, res, e, fail);
    } else {
        r->marker[0] = '\0';
        on_copied(r, NULL, e, fail);
    }
}

/* Copies the next channels to the successor, or sends the marker. Both sessions must be idle. */
static void hand_over(struct ear *r)
{
    char sql[BATCH_SQL_MAX];
    struct strbuf b;
    int n_copied = 0;
    strbuf_init(&b, sql, sizeof(sql));
    LIST_FOR_EACH (n, &r->channels) {
        struct channel *ch = LIST_ENTRY(n, struct channel, link);
        if (!ch->listening || ch->copied)
            continue;
        ch->copied = true;
        strbuf_adds(&b, "LISTEN ");
        strbuf_add_sql_ident(&b, ch->name);
        strbuf_addc(&b, ';');
        if (++n_copied == BATCH_MAX)
            break;
    }
    if (n_copied > 0) {
        strbuf_adds(&b, "COMMIT AND CHAIN");
        pgcontrol_query(&r->successor, &(struct pgconn_query){.sql = sql, .timeout = MOVE_MAX},
                        on_copied);
        return;
    }
    /* Another session holds the lock of NOTIFY for as long as its commit waits for a standby. */
    strbuf_addf(
        &b,
        "SET LOCAL lock_timeout = 200; SET LOCAL synchronous_commit = off; LISTEN %s; NOTIFY %s",
        r->marker, r->marker);
    pgcontrol_query(&r->control, &(struct pgconn_query){.sql = sql, .timeout = COMMAND_MAX},
                    on_marked);
}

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
        on_lost(r, e);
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
    if (fail != PGCONN_OK && fail != PGCONN_SERVER)
        on_lost(r, e);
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
    if (any && strcmp(any, "f") == 0)
        r->lost_at = 0;
    forget_snapshot(r);
    if (fail != PGCONN_OK && fail != PGCONN_SERVER)
        on_lost(r, e);
    ear_step(r);
}

static void query_commits_since(struct ear *r)
{
    const struct topology *t = &r->service->m->clusters[r->cluster]->topo;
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
    struct channels *s = r->service;
    char sql[BATCH_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    /* A reload waits until a change of the primary or a gap is dealt with. */
    if (r->phase != EAR_STEADY || r->lost_at)
        pgcontrol_close(&r->successor);
    if (r->successor.state == PGCONTROL_IDLE)
        hand_over(r);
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
        const usec_t gap = now_of(r) - r->lost_at;
        r->lost_at = 0;
        s->ops->resumed(s->arg, r->cluster, r->dbname, gap);
    }
    if (r->phase == EAR_MOVING) {
        forget_snapshot(r);
        ear_release(r);
    }
    if (r->wants_snapshot) {
        const struct pgconn_query q = {.sql = "SELECT pg_catalog.txid_current_snapshot()",
                                       .timeout = COMMAND_MAX};
        r->wants_snapshot = false;
        pgcontrol_query(&r->control, &q, on_snapshot);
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
           (i == t->writer || (t->nodes[i].unreadable != READ_DOWN && !t->nodes[i].deposed));
}

static void ear_follow_primary(struct ear *r, const struct topology *t)
{
    const bool steady = r->phase == EAR_STEADY || r->phase == EAR_MOVING;
    if (t->writer >= 0 && !steady)
        ear_enter(r, EAR_MOVING);
    else if (t->writer < 0 && steady)
        ear_enter(r, EAR_DRAINING);
    if (r->phase == EAR_DRAINING &&
        publish_workers_drained(r->service->m->publish, r->cluster, t->epoch))
        ear_enter(r, EAR_FLUSHING);
    if ((r->phase == EAR_FLUSHING || r->phase == EAR_MOVING) && now_of(r) >= r->deadline) {
        log_warning("channels.late",
                    "the connection that listens in database %s does not answer; the change of "
                    "the primary continues without it",
                    r->dbname);
        ear_release(r);
    }
}

static void ear_step(void *arg)
{
    struct ear *r = arg;
    const struct cluster *c = r->service->m->clusters[r->cluster];
    if (r->control.state != PGCONTROL_CLOSED && !ear_is_current(r, c))
        ear_disconnect(r);
    ear_follow_primary(r, &c->topo);
    if (c->topo.writer >= 0 && !list_empty(&r->channels)) {
        struct pgconn_target to = node_target(c->nodes[c->topo.writer]);
        to.dbname = r->dbname;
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
        if (r->cluster == cluster)
            ear_follow_primary(r, &s->m->clusters[cluster]->topo);
    }
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (r->cluster == cluster)
            ear_step(r);
    }
}

/* Whoever waits for it has waited long enough; and so has everybody until it answers again. */
static void give_up_sync(struct ear *r)
{
    if (r->sync_since == 0 || now_of(r) - r->sync_since < SYNC_MAX)
        return;
    log_warning("channels.late", "the connection that listens in database %s does not answer",
                r->dbname);
    r->late = true;
    synced(r);
}

static void on_timer(uv_timer_t *t)
{
    struct channels *s = t->data;
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        /* Other members and direct clients may commit on the old primary until it is fenced. */
        r->wants_snapshot |= r->phase == EAR_FLUSHED && !pgcontrol_pending(&r->control);
        ear_step(r);
        give_up_sync(r);
        if (list_empty(&r->channels) && !pgcontrol_pending(&r->control))
            ear_free(r);
    }
    if (list_empty(&s->ears))
        uv_timer_stop(t);
}

static struct ear *ear_find(struct channels *s, int cluster, const char *dbname)
{
    LIST_FOR_EACH (n, &s->ears) {
        struct ear *r = LIST_ENTRY(n, struct ear, link);
        if (r->cluster == cluster && strcmp(r->dbname, dbname) == 0)
            return r;
    }
    return NULL;
}

static struct ear *ear_new(struct channels *s, int cluster, const char *dbname)
{
    struct ear *r = calloc(1, sizeof(*r));
    if (!r)
        return NULL;
    r->service = s;
    r->control = r->successor = (struct pgcontrol){
        .kind = &ear_kind, .loop = &s->m->loop->uv, .clock = s->m->clock, .arg = r};
    r->control.successor = &r->successor;
    r->successor.kind = &successor_kind;
    r->cluster = cluster;
    str_copy(r->dbname, sizeof(r->dbname), dbname);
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

int manager_listen(struct manager *m, int cluster, const char *dbname, const char *channel,
                   struct err *e)
{
    struct channels *s = m->channels;
    loop_assert_owner(m->loop);
    if (m->closing || cluster < 0 || cluster >= m->n_clusters)
        return err_set(e, ERR_CANCELED, "the daemon stops");
    if (strlen(channel) >= CHANNELS_NAME_MAX || strlen(dbname) >= DBNAME_MAX ||
        s->n >= CHANNELS_MAX)
        return err_set(e, ERR_LIMIT, "too many channels, or too long a name");
    struct ear *r = ear_find(s, cluster, dbname);
    if (!r)
        r = ear_new(s, cluster, dbname);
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

void manager_unlisten(struct manager *m, int cluster, const char *dbname, const char *channel)
{
    loop_assert_owner(m->loop);
    struct ear *r = m->closing ? NULL : ear_find(m->channels, cluster, dbname);
    struct channel *ch = r ? channel_find(r, channel) : NULL;
    if (!ch)
        return;
    ch->wanted = false;
    if (!ch->listening && !ch->asked)
        channel_free(r, ch);
    else
        ear_step(r);
}

void manager_channels_sync(struct manager *m, int cluster, const char *dbname)
{
    struct channels *s = m->channels;
    loop_assert_owner(m->loop);
    struct ear *r = m->closing ? NULL : ear_find(s, cluster, dbname);
    if (!r || r->late) {
        s->ops->synced(s->arg, cluster, dbname);
        return;
    }
    BUG_ON(r->sync_since != 0);
    r->sync_since = now_of(r);
    ear_step(r);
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
