#include "cluster_quorum.h"

#include <stdio.h>

#include "cluster_action.h"
#include "cluster_etcd.h"
#include "cluster_publish.h"
#include "cluster_warnings.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/history.h"

static const usec_t APPLY_TIMEOUT = 5 * USEC_PER_SEC;
static const usec_t APPLY_PAUSE = 500 * USEC_PER_MS;
static const usec_t WEAK_QUIET = 5 * USEC_PER_SEC;

enum { STEPS_MAX = 4 }; /* of the record in one turn; more come with the next probe */

static struct quorum_look look(const struct cluster *c)
{
    return (struct quorum_look){.view = &c->view,
                                .writer = c->decision.kept,
                                .policy = &c->policy.quorum,
                                .term = cluster_term(c),
                                .maintenance = c->maintenance != 0,
                                .now = clock_now(c->clock)};
}

uint64_t cluster_quorum_weak(const struct cluster *c)
{
    usec_t last;
    return publish_weak_count(c->publish, c->index, &last) - c->quorum.weak_covered;
}

bool cluster_quorum_weak_lately(const struct cluster *c)
{
    usec_t last;
    return publish_weak_count(c->publish, c->index, &last) > c->quorum.weak_covered &&
           clock_now(c->clock) - last <= WEAK_QUIET;
}

void cluster_quorum_weak_gone(struct cluster *c)
{
    char n[24];
    usec_t last;
    const bool lost = c->failover.kind == FAILOVER_UNPLANNED && c->policy.quorum.k;
    snprintf(n, sizeof(n), "%llu", (unsigned long long)cluster_quorum_weak(c));
    if (lost && cluster_quorum_weak(c) > 0)
        log_event(LOG_WARNING, "failover.weak",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, c->run.to)},
                         {"commits", n}),
                  3, "%s commits with synchronous_commit below on may be lost", n);
    c->quorum.weak_covered = publish_weak_count(c->publish, c->index, &last);
}

/* The quorum has all that the writer had after the last of them. Not sooner than a while after it, or one commit in a second
 * would have us say yes and no all the time. */
static void cover_weak(struct cluster *c)
{
    usec_t last;
    const uint64_t n = publish_weak_count(c->publish, c->index, &last);
    const int w = c->decision.kept;
    if (n == c->quorum.weak_covered || w < 0 || !c->view.nodes[w].seen)
        return;
    const struct observation *o = &c->view.nodes[w].obs;
    if (o->sent_at > last && clock_now(c->clock) - last > WEAK_QUIET &&
        quorum_covered(&c->memory.quorum, &c->view, w, lsn_of_insert(o->insert_lsn)))
        c->quorum.weak_covered = n;
}

enum quorum_reason cluster_quorum_safe(const struct cluster *c)
{
    if (c->synchronous.obstacle != QUORUM_OK)
        return c->synchronous.obstacle;
    /* Only the leader watches the quorum. */
    if (c->policy.quorum.k && cluster_authority(c) != AUTHORITY_HELD) {
        const bool told =
            cluster_election_sees_leader(&c->election) && c->election.core.leader.safe;
        return c->coord ? c->coord->safe : told ? QUORUM_OK : QUORUM_UNTOLD;
    }
    const struct quorum_look l = look(c);
    const enum quorum_reason why = quorum_safe(&c->memory.quorum, &c->quorum.watch, &l);
    return why == QUORUM_OK && cluster_quorum_weak(c) > 0 ? QUORUM_WEAK : why;
}

struct zones_facts cluster_quorum_facts(const struct cluster *c)
{
    return (struct zones_facts){.view = &c->view,
                                .primary = c->topo.writer,
                                .policy = &c->policy.quorum,
                                .record = &c->memory.quorum,
                                .safe = cluster_quorum_safe(c),
                                .candidates = &c->readiness.candidates,
                                .barred = cluster_warnings_barred(c)};
}

static void log_record(const struct cluster *c, enum quorum_reason why)
{
    char text[TOPO_NODES_MAX * 8];
    struct strbuf b;
    const struct quorum_record *r = &c->memory.quorum;
    const struct quorum_config *newest = quorum_newest(r);
    if (!newest)
        return;
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "any %d of", newest->k);
    for (int i = 0; i < newest->n; i++)
        strbuf_addf(&b, "%s %s", i ? "," : "", newest->members[i]);
    const struct log_kv kv[] = {{"cluster", c->conf.name},
                                {"quorum", newest->k ? text : "none"},
                                {"step", r->n > 1 ? "changing" : "settled"}};
    if (why == QUORUM_FOREIGN)
        log_event(LOG_WARNING, "quorum.foreign", kv, 3, "%s", quorum_reason_text(why));
    else if (why == QUORUM_NAMESAKE)
        log_event(LOG_WARNING, "quorum.namesake", kv, 3, "%s", quorum_reason_text(why));
    else if (newest->k)
        log_event(LOG_NOTICE, r->n > 1 ? "quorum.changing" : "quorum.settled", kv, 3,
                  r->n > 1 ? "commits shall wait for %s" : "commits wait for %s", text);
}

/* False when the intent is not on disk, or not in the store yet: then nothing is changed on a node. */
static bool take(struct cluster *c, const struct quorum_step *s)
{
    struct err e = {0};
    struct quorum_record was = c->memory.quorum;
    c->memory.quorum = s->record;
    /* With etcd, the journal is not the record. */
    if (cluster_journal(c, &c->memory, &e) != 0 && !c->coord) {
        c->memory.quorum = was;
        return false;
    }
    log_record(c, s->reason);
    if (quorum_yielded(&was) && s->record.n && !quorum_yielded(&s->record))
        log_event(LOG_NOTICE, "quorum.restored", LOG_KV({"cluster", c->conf.name}), 1,
                  "the quorum has every commit again, and commits wait for it");
    return cluster_recorded(c, &c->memory); /* nothing is done before it is, and it stays */
}

static void apply(struct cluster *c, bool clear)
{
    const usec_t now = clock_now(c->clock);
    const uint64_t bit = UINT64_C(1) << c->decision.kept;
    if ((c->repairs.busy & bit) || now < c->quorum.apply_at)
        return;
    c->quorum.apply_at = now + APPLY_PAUSE;
    c->quorum.clearing = clear;
    if (cluster_action(c, FX_SET_SYNC, c->decision.kept, -1, APPLY_TIMEOUT, true) == 0)
        c->repairs.busy |= bit;
}

static void confirm(struct cluster *c)
{
    static const usec_t CONFIRM_TIMEOUT = 600 * USEC_PER_SEC;
    const usec_t now = clock_now(c->clock);
    if (c->quorum.confirming || now < c->quorum.confirm_at)
        return;
    c->quorum.confirm_at = now + APPLY_PAUSE;
    c->quorum.confirming =
        cluster_action(c, FX_CHECKPOINT, c->decision.kept, -1, CONFIRM_TIMEOUT, true) == 0;
}

/* Positions are compared with what the writer had after it. */
void cluster_quorum_confirmed(struct cluster *c, const struct err *e, usec_t started_at)
{
    c->quorum.confirming = false;
    if (e->code || !c->quorum.watch.in_force_since || started_at < c->quorum.watch.in_force_since)
        return;
    c->quorum.confirm_at = 0; /* only a try that was in vain delays the next one */
    c->quorum.watch.sure = true;
    c->quorum.watch.in_force_since = clock_now(c->clock);
}

void cluster_quorum_cleared(struct cluster *c)
{
    struct err e = {0};
    c->quorum.clearing = false;
    c->memory.quorum = (struct quorum_record){0};
    (void)cluster_journal(c, &c->memory, &e);
    log_event(LOG_NOTICE, "quorum.cleared", LOG_KV({"cluster", c->conf.name}), 1,
              "commits no longer wait for replicas (failover.synchronous)");
}

/* A reload forgets the primary's WAL senders until the next probe. */
static bool awaits_senders(const struct cluster *c)
{
    const int primary = c->decision.kept;
    return primary >= 0 && c->view.nodes[primary].health.verdict == HEALTH_OK &&
           c->view.peers_of != primary;
}

static void say(struct cluster *c)
{
    const enum quorum_reason now = cluster_quorum_safe(c);
    if (now == c->quorum.logged || (now == QUORUM_NO_WRITER && awaits_senders(c)))
        return;
    c->quorum.logged = now;
    if (now == QUORUM_YIELDED)
        log_event(LOG_WARNING, "quorum.yielded", LOG_KV({"cluster", c->conf.name}), 1,
                  "unprotected: commits do not wait for the missing replicas (quorum_yield)");
    log_event(now == QUORUM_OK || now == QUORUM_OFF ? LOG_NOTICE : LOG_WARNING,
              now == QUORUM_OK ? "quorum.safe" : "quorum.unsafe",
              LOG_KV({"cluster", c->conf.name}, {"because", quorum_reason_name(now)}), 2,
              "failover without loss is %s: %s", now == QUORUM_OK ? "possible" : "not possible",
              quorum_reason_text(now));
}

/* The stop of an aborted switchover may arrive late, while the recorded quorum permits no promotion. No primary would ever settle it. */
static void settle_for_demoted(struct cluster *c)
{
    const struct decide_memory *m = &c->memory;
    struct quorum_step *s = &c->quorum.step;
    s->reason = QUORUM_OK;
    if (quorum_of_demoted(&m->quorum, &c->view, view_find(&c->view, m->writer), m->timeline,
                          history_acknowledged(&c->view, m), &s->record))
        (void)take(c, s);
}

void cluster_quorum(struct cluster *c)
{
    struct quorum_step *s = &c->quorum.step;
    const bool off = !c->policy.quorum.k && !c->memory.quorum.n;
    s->unnamed = 0;
    /* Under another manager, tanist only takes its own list back. */
    const bool follows = c->policy.quorum.k && c->policy.decide.mode == FAILOVER_FOLLOW;
    if (off || follows || c->retired || c->view.tilt || (c->maintenance & MAINTENANCE_HOLD))
        return;
    if (c->decision.verdict == DECIDE_DOWN_QUORUM)
        settle_for_demoted(c);
    for (int i = 0; i < STEPS_MAX; i++) {
        struct quorum_look l = look(c);
        l.random = cluster_random();
        quorum_next(&c->memory.quorum, &c->quorum.watch, &l, s);
        if (s->what != QUORUM_JOURNAL)
            break;
        if (!take(c, s))
            return;
    }
    if (s->what == QUORUM_APPLY || s->what == QUORUM_CLEAR)
        apply(c, s->what == QUORUM_CLEAR);
    if (s->what == QUORUM_CONFIRM)
        confirm(c);
    if (c->policy.quorum.k) {
        cover_weak(c);
        say(c);
    }
}
