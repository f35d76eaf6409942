#include "cluster_council.h"

#include <stdlib.h>

#include "cluster.h"
#include "cluster_agree.h"
#include "cluster_command.h"
#include "cluster_errand.h"
#include "cluster_etcd.h"
#include "cluster_failover.h"
#include "cluster_failsafe.h"
#include "cluster_observe.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/coordination/assigned.h"
#include "replication/core/coordination/seats.h"
#include "replication/etcd/store.h"

static const usec_t PART_MAX = USEC_PER_SEC;

/* ---- what the store shows ---- */

enum record_from {
    /* Ours: we know better, but for the writer: it is the one that we wished for only from now on. */
    FROM_US,
    FROM_DECIDER,     /* whom we follow */
    FROM_PREDECESSOR, /* whose work we go on with */
};

static void take_record(struct cluster *c, enum record_from whom)
{
    struct err e = {0};
    struct journal_record *r = calloc(1, sizeof(*r));
    const char *text = c->council->state.record;
    BUG_ON(!r);
    if (journal_decode(text, strlen(text), r, &e) != 0) {
        log_event(LOG_ERROR, "council.record", LOG_KV({"cluster", c->conf.name}), 1,
                  "the leader's record cannot be read: %s", e.text);
    } else {
        const uint64_t epoch = c->memory.epoch;
        c->memory = r->memory;
        c->memory.epoch = epoch;
    }
    if (!e.code && whom != FROM_US) {
        c->maintenance = r->maintenance;
        c->interrupted = whom == FROM_PREDECESSOR && r->memory.kind != 0;
        cluster_take_drained(c, r);
        c->plan_at = 0;
        if (whom == FROM_PREDECESSOR)
            cluster_plan_take(c, r);
    }
    free(r);
}

/* The promotion came after we had let go of the old writer: what its decider learned then holds for us, too. */
static void take_fork(struct cluster *c)
{
    const struct council_state *s = &c->council->state;
    c->fork = (struct term_fork){0};
    if (!s->frontier || c->seat.let_go_reign + 1 != s->reign)
        return;
    c->fork.frontier = s->frontier;
    c->fork.replayed = s->replayed;
    c->fork.at = c->seat.let_go_at;
    str_copy(c->fork.node, sizeof(c->fork.node), s->writer);
}

static void take_state(struct cluster *c)
{
    struct council *k = c->council;
    if (c->seat.revision == k->state_revision)
        return;
    const bool decides = cluster_authority(c) == AUTHORITY_HELD;
    const bool anew = c->seat.reign != k->state.reign;
    c->seat.revision = k->state_revision;
    if (anew && decides && assigned_overtakes(&k->state, &c->failover.memory))
        cluster_run_drop(c);
    if (k->state.reign && (!decides || (anew && k->state.writer[0])))
        take_record(c, decides ? FROM_US : FROM_DECIDER);
    if (anew && k->state.writer[0] && !decides)
        take_fork(c);
    cluster_publish(c, TOPO_NO_WRITER, true, 0);
    /* Any journal may have to found the store anew. Held clients do not wait for that. A new reign must be on disk before a
     * promotion, or a restart in failsafe mode would confirm the old one. */
    if ((k->state.writer[0] || anew) && council_mark_before(c->seat.journaled, k->newest))
        cluster_journal_now(c);
    if (anew) {
        c->seat.reign = k->state.reign;
        c->seat.epoch = c->topo.epoch;
        cluster_probe_all(c);
    }
    cluster_mark_dirty(c);
}

void cluster_claim_nodes(struct cluster *c)
{
    for (int i = 0; c->council && i < c->n_nodes; i++)
        node_claim(c->nodes[i], cluster_term(c));
}

static void set_office(struct cluster *c, uint64_t held)
{
    const struct council *k = c->council;
    const bool has = held != 0;
    char term[24];
    c->seat.term = held;
    cluster_claim_nodes(c);
    snprintf(term, sizeof(term), "%llu", (unsigned long long)k->term);
    log_event(has ? LOG_NOTICE : LOG_WARNING, has ? "office.taken" : "office.lost",
              LOG_KV({"cluster", c->conf.name}, {"term", term}), 2,
              has ? "this tanist is now the leader"
                  : "another tanist is the leader, or may be soon");
    if (!has)
        cluster_run_drop(c);
    else if (k->state.reign)
        take_record(c, FROM_PREDECESSOR);
    cluster_mark_dirty(c);
}

static void look_at_office(struct cluster *c)
{
    const uint64_t held = council_term_held(c->council, clock_now(c->clock));
    if (c->seat.term && c->seat.term != held)
        set_office(c, 0);
    if (c->seat.term != held)
        set_office(c, held);
}

static void log_trouble(struct cluster *c)
{
    const enum council_trouble now = c->council->trouble;
    if (now == c->seat.trouble)
        return;
    c->seat.trouble = now;
    if (now)
        log_event(LOG_ERROR, "council.trouble", LOG_KV({"cluster", c->conf.name}), 1, "%s",
                  council_trouble_text(now));
}

/* One line when requests have failed for a second, one a minute from then on, and one at the end. */
static void log_etcd(struct cluster *c)
{
    static const usec_t FIRST = USEC_PER_SEC, AGAIN = 60 * USEC_PER_SEC;
    struct cluster_seat *s = &c->seat;
    const char *trouble = store_trouble(c->store);
    const usec_t now = clock_now(c->clock);
    if (!trouble[0]) {
        if (s->etcd_logged)
            log_event(LOG_NOTICE, "etcd.works", LOG_KV({"cluster", c->conf.name}), 1, "%s answers",
                      store_endpoint(c->store));
        s->etcd_logged = false;
        s->etcd_log_at = 0;
    } else if (!s->etcd_log_at) {
        s->etcd_log_at = now + FIRST;
    } else if (now >= s->etcd_log_at) {
        log_event(LOG_WARNING, "etcd.failed", LOG_KV({"cluster", c->conf.name}), 1, "%s", trouble);
        s->etcd_logged = true;
        s->etcd_log_at = now + AGAIN;
    }
}

/* One line an hour while etcd's database is large. */
static void watch_quota(struct cluster *c)
{
    static const usec_t AGAIN = 3600 * USEC_PER_SEC;
    const usec_t now = clock_now(c->clock);
    const struct store_usage u = store_usage(c->store);
    char text[256];
    struct strbuf b;
    store_measure(c->store);
    strbuf_init(&b, text, sizeof(text));
    if (now < c->seat.quota_log_at || !council_quota_low(u.size, u.quota, &b))
        return;
    log_event(LOG_WARNING, "etcd.quota", LOG_KV({"cluster", c->conf.name}), 1, "%s", text);
    c->seat.quota_log_at = now + AGAIN;
}

/* ---- questions and answers ---- */

static void on_answer(void *arg, const struct register_answer *a)
{
    struct cluster *c = arg;
    struct council *k = c->council;
    if (c->closing)
        return;
    council_learn(k, a, clock_now(c->clock));
    if (c->seat.parting) {
        cluster_parted(c);
        return;
    }
    log_trouble(c);
    log_etcd(c);
    if (k->store)
        watch_quota(c);
    look_at_office(c);
    if (!k->trouble && k->store)
        take_state(c);
    cluster_run_recorded(c);
    cluster_errands_see(c, a);
    cluster_errands_work(c);
    cluster_council_tick(c);
}

static void on_bell(void *arg)
{
    struct cluster *c = arg;
    council_ring(c->council);
    if (!c->closing && !c->seat.parting)
        cluster_etcd_send(c);
}

/* Clients notice first that a writer is gone, and they may all be at members that do not decide. */
static void look_at_writer(struct cluster *c)
{
    const int w = c->topo.writer;
    const bool well = w < 0 || c->view.nodes[w].health.verdict == HEALTH_OK;
    council_doubts(c->council, !well);
    if (w >= 0 && well && c->seat.term && council_others_doubt(c->council, clock_now(c->clock)))
        node_probe(c->nodes[w], health_probe_timeout(&c->view.nodes[w].health, &c->health_policy));
}

/* Keeps what a failover loses within failover_max_lag, also if this member and the primary are cut off from the rest. */
static void watch_lag(struct cluster *c)
{
    static const usec_t IN_USE = 200 * USEC_PER_MS;
    const usec_t now = clock_now(c->clock);
    const bool bounded = !council_counted(c->council) && c->decide_policy.mode != FAILOVER_FOLLOW;
    const int primary = bounded ? c->topo.writer : TOPO_NO_WRITER;
    council_watch_lag(c->council, &c->view, primary, c->failover_conf.failover_max_lag, now);
    /* Probes alone are too rare for that. */
    if (primary >= 0 && now - publish_heard_at(c->publish, c->index) < IN_USE)
        cluster_want_sample(c, SAMPLE_OF_USE);
}

/* A leader that has lost the primary measures the replicas against what other members have seen of it since. */
static void take_reported_lsn(struct cluster *c)
{
    const int w = view_find(&c->view, c->memory.writer);
    const lsn_t reported = council_reported_lsn(c->council, &c->memory);
    if (c->seat.term && w >= 0 && c->view.nodes[w].health.verdict != HEALTH_OK &&
        !failover_running(&c->failover) && reported > c->memory.writer_lsn)
        c->memory.writer_lsn = reported;
}

/* A leader in follow mode records the primary that the other manager has chosen. Beside members of a version that compares no
 * settings, a member in follow mode leaves the lead to them, as it did in that version. */
static bool may_decide(const struct cluster *c)
{
    const struct council *k = c->council;
    const bool uncompared = k->state.reign && !k->agreement.revision;
    return c->seat.may_decide && !c->retired &&
           !(c->failover_conf.mode == FAILOVER_FOLLOW && uncompared);
}

void cluster_council_tick(struct cluster *c)
{
    struct council *k = c->council;
    if (!k)
        return;
    k->policy.decides = may_decide(c);
    cluster_agree_tick(c);
    look_at_office(c);
    look_at_writer(c);
    watch_lag(c);
    take_reported_lsn(c);
    k->safe = cluster_quorum_safe(c);
    council_heard(k, publish_heard_at(c->publish, c->index));
    const bool drained =
        c->seat.reign == k->state.reign && publish_all_drained(c->publish, c->index, c->seat.epoch);
    if (drained && k->drained != k->state.reign) {
        c->seat.let_go_reign = k->state.reign;
        c->seat.let_go_at = clock_now(c->clock);
        council_drained(k, k->state.reign);
    }
    /* A permit is good for whatever writer the workers still use. Quorum mode has none, and does not wait for silent members. */
    if (c->seat.revision == k->state_revision && (drained || council_counted(k)))
        council_follow(k);
    publish_permit(c->publish, c->index, council_permit(k));
    cluster_failsafe_tick(c);
    cluster_etcd_send(c);
}

/* ---- life ---- */

static void name_self(struct council_self *self, const struct coordination_conf *conf,
                      const char *version)
{
    str_copy(self->name, sizeof(self->name), conf->name);
    str_copy(self->address, sizeof(self->address), conf->address);
    str_copy(self->version, sizeof(self->version), version);
    self->boot = cluster_random();
}

static void set_policy(struct cluster *c, const struct repl_conf *conf)
{
    struct council_policy *p = &c->council->policy;
    c->seat.failsafe.wanted = conf->coordination.failsafe;
    const bool failsafe = cluster_failsafe_enabled(c);
    council_policy_default(p);
    c->seat.may_decide = conf->coordination.decide;
    p->decides = may_decide(c);
    p->counted = c->quorum_policy.k > 0;
    p->patience = conf->coordination.patience;
    p->failsafe = failsafe;
    if (!p->counted) /* a silent member is waited for until its permit has run out */
        c->failover_policy.hold_timeout = p->patience + 2 * USEC_PER_SEC;
}

void cluster_council_configure(struct cluster *c, const struct repl_conf *conf)
{
    if (!c->store)
        return;
    if (!c->council) {
        struct council_self self;
        struct council_policy none = {0};
        c->council = calloc(1, sizeof(*c->council));
        BUG_ON(!c->council);
        name_self(&self, &conf->coordination, conf->version);
        council_init(c->council, &self, &none);
        c->council->newest = c->seat.journaled;
        cluster_failsafe_load(c);
        c->seat.on_answer = on_answer;
        c->errands = cluster_errands_new();
        store_bell(c->store, c->conf.name, on_bell, c);
    }
    set_policy(c, conf);
    cluster_agree_configure(c, conf);
}

void cluster_council_resign(struct cluster *c)
{
    if (!c->council)
        return;
    c->seat.may_decide = c->council->policy.decides = false;
    cluster_etcd_send(c);
}

bool cluster_council_part(struct cluster *c)
{
    const usec_t now = clock_now(c->clock);
    if (!c->council || c->council->left)
        return true;
    if (!c->council->leaving) {
        council_leave(c->council);
        cluster_failsafe_close(c);
        c->seat.part_until = now + PART_MAX;
    }
    if (now >= c->seat.part_until)
        return true;
    cluster_failsafe_save(c);
    cluster_etcd_send(c);
    return false;
}
