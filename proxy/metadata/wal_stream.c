#include "wal_stream.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/fnv.h"
#include "replication/base/log.h"
#include "replication/conf/repl_conf_sites.h"
#include "replication/core/wal/wal_reader.h"
#include "replication/publish/publish.h"
#include "proxy/core/sql/catalog_watch.h"
#include "metadata.h"
#include "peers.h"
#include "wal_receiver.h"

static struct wal_stream *stream_of(const struct proxy *p, int cluster)
{
    BUG_ON(cluster < 0 || cluster >= REPL_CLUSTERS_MAX);
    return &p->metadata->wal_streams.of_cluster[cluster];
}

/* Records the reason for the present state, and logs a change from the state `was`. */
static void explain_state(const struct proxy *p, int cluster, enum wal_stream_state was,
                          const char *error)
{
    struct wal_stream *s = stream_of(p, cluster);
    const enum wal_stream_state state = s->plan.state;
    const char *text = wal_stream_state_text(state), *advice = s->advice[state];
    const struct log_kv kv[] = {{"cluster", p->conf->repl.clusters[cluster].name},
                                {"state", wal_stream_state_name(state)}};
    snprintf(s->because, sizeof(s->because), "%s%s%s", text ? text : "", *error ? ": " : "", error);
    if (state == was)
        return;
    if (was == WAL_STREAM_STREAMING)
        LOG_AT(LOG_INFO, "wal_stream.ended", kv, "the WAL stream has ended: %s",
               *error ? error : s->because);
    if (state > WAL_STREAM_STREAMING)
        LOG_AT(LOG_NOTICE, "wal_stream.unavailable", kv,
               "more reads use the primary, because there is no WAL stream: %s%s%s", s->because,
               *advice ? "; " : "", advice);
}

/* ---- the receiver ---- */

static void on_wal_report(void *owner, const void *copy)
{
    const struct proxy *p = owner;
    const struct wal_report *r = copy;
    struct wal_stream *s = stream_of(p, r->cluster);
    const enum wal_stream_state was = s->plan.state;
    char lsn[24];
    if (p->stopping || !s->plan.active || r->id != s->attempt)
        return;
    wal_stream_reported(&s->plan, r->outcome, clock_now(clock_real()), (uint32_t)r->id);
    explain_state(p, r->cluster, was, r->error.text);
    if (r->outcome != WAL_STREAM_STREAMING)
        return;
    s->starts++;
    LOG_AT(LOG_INFO, "wal_stream.started",
           LOG_KV({"cluster", p->conf->repl.clusters[r->cluster].name},
                  {"lsn", lsn_text(r->from, lsn)}),
           "reading the primary's WAL");
}

static void start_receiver(struct proxy *p, int cluster)
{
    struct wal_streams *all = &p->metadata->wal_streams;
    struct wal_stream *s = stream_of(p, cluster);
    const struct topology *t = publish_current(p->publish, cluster);
    BUG_ON(t->writer < 0);
    struct wal_attempt a = {.cluster = cluster,
                            .primary = t->nodes[t->writer],
                            .timeline = t->timeline,
                            .n_replicas = t->n_nodes - 1};
    struct wal_report failure = {.cluster = cluster,
                                 .id = s->attempt,
                                 .outcome = WAL_STREAM_FAILED,
                                 .error.text = "out of memory"};
    str_copy(a.monitor, sizeof(a.monitor), p->conf->repl.clusters[cluster].monitor);
    if (!all->receivers)
        all->receivers = wal_receivers_new(p, on_wal_report, &failure.error);
    if (all->receivers && crypto_random(&a.id, sizeof(a.id)) == 0 && a.id &&
        wal_receivers_run(all->receivers, &a))
        s->attempt = a.id;
    else
        on_wal_report(p, &failure);
    crypto_wipe(a.monitor, sizeof(a.monitor));
}

/* Without memory, the next tick tries again. */
static void stop_unwanted_receiver(const struct proxy *p, int cluster)
{
    struct wal_stream *s = stream_of(p, cluster);
    if (s->attempt && !s->plan.active &&
        wal_receivers_run(p->metadata->wal_streams.receivers,
                          &(struct wal_attempt){.cluster = cluster}))
        s->attempt = 0;
}

/* ---- the snapshot ---- */

/* Only one replica of a site streams across the link. */
static bool is_remote(const struct repl_conf *conf, const struct topology *t)
{
    return t && t->writer >= 0 &&
           repl_conf_site(&conf->failover, t->nodes[t->writer].zone) !=
               repl_conf_site(&conf->failover, conf->coordination.zone);
}

/* Returns true if the stream can pause because the cluster has no clients. That needs peers: reads
 * then send position queries, which cover all that the stream has missed. A catalog is kept for
 * some time after its last client, and the same time applies after the start of the process. */
static bool lacks_clients(const struct proxy *p, int cluster)
{
    const struct catalog_watch start = {.used_at = p->started_at};
    return peers_count(p, cluster) > 0 && p->metadata->catalogs.n_databases[cluster] == 0 &&
           catalog_watch_is_over(&start, clock_now(clock_real()));
}

static enum wal_stream_state need_of(const struct proxy *p, int cluster)
{
    if (cluster >= p->conf->repl.n_clusters)
        return WAL_STREAM_OFF;
    const struct topology *t = publish_current(p->publish, cluster);
    if (t && t->no_positions)
        return WAL_STREAM_NO_POSITIONS;
    if (!p->conf->routing.wal_stream)
        return WAL_STREAM_OFF;
    if (is_remote(&p->conf->repl, t))
        return WAL_STREAM_REMOTE;
    const enum wal_stream_state need = wal_stream_need(t);
    return need == WAL_STREAM_STARTING && lacks_clients(p, cluster) ? WAL_STREAM_NO_CLIENTS : need;
}

static uint64_t target_of(const struct proxy *p, int cluster)
{
    const struct topology *t = publish_current(p->publish, cluster);
    const struct topo_node *n = &t->nodes[t->writer];
    const uint64_t parts[] = {fnv64(slice_of(n->host)), n->port, (uint64_t)n->server,
                              (uint64_t)n->incarnation, t->timeline};
    uint64_t hash = fnv64(slice_of(p->conf->repl.clusters[cluster].monitor));
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        hash = fnv_add(hash, parts[i]);
    return hash;
}

const struct wal_stream *wal_stream_current(const struct proxy *p, int cluster)
{
    struct wal_stream *s = stream_of(p, cluster);
    if (p->stopping)
        return s;
    const enum wal_stream_state was = s->plan.state, need = need_of(p, cluster);
    const uint64_t target =
        need == WAL_STREAM_STARTING ? target_of(p, cluster) : fnv_add(FNV_BASIS, need);
    if (target != s->target) {
        const bool is_replaced = was == WAL_STREAM_STREAMING && need == WAL_STREAM_STARTING;
        s->plan = (struct wal_stream_plan){.state = need};
        s->target = target;
        s->target_since = clock_now(clock_real());
        explain_state(p, cluster, was,
                      is_replaced ? "the primary or its settings have changed" : "");
    }
    if (need == WAL_STREAM_STARTING)
        wal_stream_observed(&s->plan, publish_current(p->publish, cluster));
    stop_unwanted_receiver(p, cluster);
    return s;
}

void wal_streams_tick(struct proxy *p, usec_t now)
{
    (void)now;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        (void)wal_stream_current(p, i);
}

void wal_streams_configure(struct proxy *p)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        struct wal_stream_plan *plan = &stream_of(p, i)->plan;
        plan->retry_at = plan->check_at = 0;
    }
}

void wal_streams_close(struct proxy *p)
{
    BUG_ON(!p->stopping);
    wal_receivers_free(p->metadata->wal_streams.receivers);
    p->metadata->wal_streams.receivers = NULL;
}

/* ---- the watch ---- */

bool wal_stream_wanted(const struct watch *k, usec_t now)
{
    return wal_stream_check_is_due(&stream_of(k->proxy, k->cluster)->plan, now);
}

bool wal_stream_prepare(struct watch *k, struct query_spec *spec)
{
    struct wal_streams *all = &k->proxy->metadata->wal_streams;
    snprintf(all->parameter, sizeof(all->parameter), "%d",
             publish_current(k->proxy->publish, k->cluster)->n_nodes - 1);
    spec->params[spec->n_params++] = all->parameter;
    spec->repeated = true;
    wal_stream_check_begins(&stream_of(k->proxy, k->cluster)->plan);
    return true;
}

static int read_senders(struct wal_stream *s, const struct query_result *r, struct wal_senders *out,
                        struct err *e)
{
    const char *row[WAL_SENDERS_COLUMNS];
    int64_t version = 0;
    for (int i = 0; i < WAL_SENDERS_COLUMNS; i++)
        row[i] = query_text(r, 0, i);
    if (!slice_eq(slice_of(row[WAL_SENDERS_IN_RECOVERY]), "f") || !row[WAL_SENDERS_SPARE] ||
        !str_to_i64(row[WAL_SENDERS_SPARE], &out->spare) || !row[WAL_SENDERS_VERSION] ||
        !str_to_i64(row[WAL_SENDERS_VERSION], &version))
        return err_set(e, ERR_STATE, "the primary's walsenders could not be counted");
    out->unsupported = !wal_reader_supports(version);
    out->may_replicate = slice_eq(slice_of(row[WAL_SENDERS_MAY_REPLICATE]), "t");
    out->configuration = fnv64(slice_of(row[WAL_SENDERS_LOAD_TIME]));
    for (enum wal_stream_state state = 0; state < WAL_STREAM_NR; state++)
        wal_senders_advice(state, row, s->advice[state]);
    return 0;
}

enum watch_step wal_stream_parse(struct watch *k, const struct query_result *r, struct err *e)
{
    struct proxy *p = k->proxy;
    struct wal_stream *s = stream_of(p, k->cluster);
    struct wal_senders senders = {0};
    const enum wal_stream_state was = wal_stream_current(p, k->cluster)->plan.state;
    if (p->stopping || was < WAL_STREAM_STARTING || k->sent_at < s->target_since)
        return WATCH_ENDS;
    if (e->code || read_senders(s, r, &senders, e) < 0) {
        if (was == WAL_STREAM_STARTING && !s->plan.active)
            s->plan.state = WAL_STREAM_FAILED;
    } else if (wal_stream_checked(&s->plan, &senders, clock_now(clock_real()))) {
        start_receiver(p, k->cluster);
        return WATCH_ENDS;
    }
    if (s->plan.state != was)
        explain_state(p, k->cluster, was, e->text);
    stop_unwanted_receiver(p, k->cluster);
    return WATCH_ENDS;
}
