#include "cluster_slots.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/node_need.h"
#include "replication/core/decide/slots_advice.h"
#include "replication/core/decide/slots_logical.h"
#include "replication/core/decide/slots_withheld.h"

static const usec_t PLAN_TIMEOUT = 10 * USEC_PER_SEC;
/* A plan that failed or changed nothing is not repeated sooner. */
static const usec_t SAME_PLAN_AFTER = 5 * USEC_PER_SEC;
static const usec_t FAILURE_LOGGED_EVERY = 60 * USEC_PER_SEC;
/* Pointing a replica ends its WAL receiver, so one that stays without a slot is left alone for a while. */
static const usec_t ATTACH_AGAIN = 30 * USEC_PER_SEC;

void cluster_slots_look(const struct cluster *c, struct slots_look *l)
{
    const int last = cluster_last_primary(c);
    slots_look_init(l, &c->view);
    l->primary = last >= 0 && c->view.nodes[last].obs.role == ROLE_PRIMARY ? last : -1;
    l->policy = (struct slots_policy){.manage = c->failover_conf.manage_slots &&
                                                c->policy.decide.mode != FAILOVER_FOLLOW,
                                      .keep_bytes = c->failover_conf.slot_keep_size,
                                      .advance_only = c->maintenance};
    l->now = clock_now(c->clock);
    l->copying = l->repointed = 0;
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct node_repair *r = &c->nodes[i]->repair;
        l->of[i] = &c->nodes[i]->slots;
        if (r->state == NODE_REPAIR_CLONING || node_need_data(r) == PROOF_DATA_NEW_COPY)
            l->copying |= BIT(i);
        if (last >= 0 && c->nodes[i]->slot_work.attach_at - ATTACH_AGAIN >=
                             c->view.nodes[last].incarnation_since)
            l->repointed |= BIT(i);
    }
}

/* ---- slots that a new primary lacks ---- */

static const char *fate(const struct observe_slot *s)
{
    return s->physical ? "its client (pg_receivewal, a backup) needs a new slot there, and starts "
                         "at that position"
                       : "its subscriber misses changes until it is copied anew";
}

void cluster_slots_plan(const struct cluster *c, int writer, int next, struct strbuf *b)
{
    struct slots_look l;
    cluster_slots_look(c, &l);
    if (next < 0 || writer != l.primary || !slots_known(&l, writer))
        return;
    for (int i = 0; i < l.of[writer]->n; i++) {
        const struct observe_slot *s = &l.of[writer]->slots[i];
        const struct slots_advice a = {slots_ready(&l, s, next), next};
        char why[256];
        if (!slots_is_original(&l, s) || a.reason == SLOTS_FINE)
            continue;
        slots_advice_text(&c->view, a, why, sizeof(why));
        strbuf_addf(b, "slot %s would stay behind: %s (%s)\n", s->name, fate(s), why);
    }
}

/* The slots of the last primary are remembered from when all was well: later nobody can tell any more which of them its
 * replicas used. */
static void note_originals(struct cluster *c, const struct slots_look *l)
{
    const struct observe_slots *list = l->of[l->primary];
    const char *primary = cluster_node_name(c, l->primary);
    struct observe_slots *originals = &c->slots.of_others;
    for (int i = 0; i < originals->n && strcmp(primary, c->slots.seen_on) != 0; i++) {
        const struct observe_slot *s = &originals->slots[i],
                                  *has = observe_slots_find(list, s->name);
        if (has && !has->invalid)
            continue;
        log_event(LOG_WARNING, "slot.lost",
                  LOG_KV({"cluster", c->conf.name}, {"node", primary}, {"slot", s->name},
                         {"kind", s->physical ? "physical" : "logical"}),
                  4, "%s has no slot %s: %s", primary, s->name, fate(s));
    }
    str_copy(c->slots.seen_on, sizeof(c->slots.seen_on), primary);
    originals->n = 0;
    for (int i = 0; i < list->n; i++)
        if (slots_is_original(l, &list->slots[i]))
            originals->slots[originals->n++] = list->slots[i];
}

void cluster_slots_take(struct cluster *c, int node, const struct observe_slots *answer)
{
    BUG_ON(node < 0 || node >= c->view.n_nodes);
    struct slots_look l;
    observe_slots_take(&c->nodes[node]->slots, answer);
    /* A run keeps the ranking that it began with. */
    if (failover_running(&c->failover))
        return;
    cluster_slots_look(c, &l);
    if (!slots_known(&l, l.primary))
        return;
    /* A replica's answer also tells which slot of the primary is its own, and so no other program's. */
    for (int i = 0; i < c->view.n_nodes; i++) {
        c->view.nodes[i].slots_lacking = slots_lacking(&l, i);
        c->view.nodes[i].slot = slots_withheld_state(&l, i);
    }
    if (node == c->topo.writer && node == l.primary)
        note_originals(c, &l);
}

/* ---- replicas ---- */

uint64_t cluster_slots_unattached(const struct cluster *c)
{
    struct slots_look l;
    cluster_slots_look(c, &l);
    uint64_t bits = l.primary == c->decision.kept ? slots_unattached(&l) : 0;
    for (int i = 0; i < c->view.n_nodes; i++)
        if (l.now < c->nodes[i]->slot_work.attach_at && !slots_is_overdrawn(&l, i))
            bits &= ~(UINT64_C(1) << i);
    return bits;
}

void cluster_slots_choose(struct cluster *c, int node, int upstream, struct action *a)
{
    struct slots_look l;
    cluster_slots_look(c, &l);
    if (a->kind != FX_REPOINT || upstream != l.primary || !slots_is_overdrawn(&l, node))
        str_copy(a->slot, sizeof(a->slot), slots_choose(&l, node, upstream));
    if (l.of[node]->server.syncs)
        str_copy(a->dbname, sizeof(a->dbname), l.of[node]->server.database);
    c->nodes[node]->slot_work.attach_at = l.now + ATTACH_AGAIN;
}

/* ---- plans ---- */

/* One plan under way. It has the node's name, because a reload may move or remove the node. */
struct slots_run {
    struct cluster *c;
    char node[TOPO_NAME_MAX];
    usec_t started_at;
    struct slots_plan plan;
    /* As in struct action. */
    uint64_t taken;
};

static void log_steps(const struct slots_run *run)
{
    const struct cluster *c = run->c;
    char took[24];
    snprintf(took, sizeof(took), "%lld",
             (long long)((clock_now(c->clock) - run->started_at) / USEC_PER_MS));
    for (int i = 0; i < run->plan.n; i++) {
        const struct slots_step *s = &run->plan.steps[i];
        const struct log_kv kv[] = {{"cluster", c->conf.name},
                                    {"node", run->node},
                                    {"slot", s->name},
                                    {"action", "drop-slot"},
                                    {"took_ms", took}};
        if (!(run->taken & BIT(i)) || s->action == SLOTS_ADVANCE ||
            slice_starts(slice_of(s->name), SLOTS_MARKER_PREFIX))
            continue;
        if (s->action == SLOTS_RENAME)
            log_event(LOG_INFO, "slot.renamed", kv, 3, "%s on %s is now %s", s->name, run->node,
                      s->new_name);
        else if (s->action == SLOTS_DROP)
            log_event(LOG_NOTICE, "slot.dropped", kv, 5, "the unused slot %s on %s", s->name,
                      run->node);
        else
            log_event(LOG_INFO, "slot.created", kv, 3, "%s on %s%s", s->name, run->node,
                      s->action == SLOTS_RENEW ? ", in place of the old one" : "");
    }
    if (run->taken & BIT(run->plan.n))
        log_event(LOG_INFO, "slot.standbys", LOG_KV({"cluster", c->conf.name}, {"node", run->node}),
                  2, "synchronized_standby_slots of %s is '%s'", run->node,
                  run->plan.standby_slots);
}

/* A node that stops or is lost has events of its own, and a slot that has just got a client is no failure. */
static bool is_worth_a_warning(const struct err *e)
{
    return e->code == ERR_TIMEOUT || (e->sqlstate[0] && strncmp(e->sqlstate, "57P", 3) != 0 &&
                                      strcmp(e->sqlstate, "55006") != 0);
}

/* The positions in a plan change with each probe, so a plan that has failed is known without them. */
static uint64_t plan_digest(const struct slots_plan *plan, bool with_positions)
{
    uint64_t h = 0;
    for (int i = 0; i < plan->n; i++) {
        h = h * 31 + (with_positions ? plan->steps[i].lsn : 0) + plan->steps[i].action;
        for (const char *p = plan->steps[i].name; *p; p++)
            h = h * 31 + (uint8_t)*p;
    }
    for (const char *p = plan->standby_slots; *p; p++)
        h = h * 31 + (uint8_t)*p;
    return h;
}

static bool is_repetition(const struct node_slot_work *w, const struct slots_plan *plan, usec_t now)
{
    return now - w->ended_at < SAME_PLAN_AFTER &&
           (w->digest == plan_digest(plan, true) || w->digest == plan_digest(plan, false));
}

static void on_plan_done(void *arg, const struct err *e)
{
    struct slots_run *run = arg;
    struct cluster *c = run->c;
    const int node = c->close.pending ? -1 : view_find(&c->view, run->node);
    if (node >= 0) {
        struct node_slot_work *w = &c->nodes[node]->slot_work;
        w->busy = false;
        w->digest = plan_digest(&run->plan, !e->code || run->taken);
        w->planned_at = w->ended_at = clock_now(c->clock);
        log_steps(run);
        if (e->code && is_worth_a_warning(e) && w->ended_at >= w->log_at) {
            w->log_at = w->ended_at + FAILURE_LOGGED_EVERY;
            log_event(LOG_WARNING, "slot.failed",
                      LOG_KV({"cluster", c->conf.name}, {"node", run->node}), 2,
                      "not all slots of %s were changed: %s", run->node, e->text);
        }
    }
    free(run);
}

static void start_plan(struct cluster *c, int node, const struct slots_plan *plan)
{
    struct err e = {0};
    struct action *a = cluster_new_action(c, FX_SLOTS, node, PLAN_TIMEOUT);
    struct slots_run *run = calloc(1, sizeof(*run));
    BUG_ON(!run);
    a->slots = *plan;
    a->taken = &run->taken;
    run->c = c;
    run->started_at = clock_now(c->clock);
    run->plan = *plan;
    str_copy(run->node, sizeof(run->node), cluster_node_name(c, node));
    c->nodes[node]->slot_work.busy = true;
    if (cluster_start_action(c, a, on_plan_done, run, &e) != 0)
        on_plan_done(run, &e);
}

enum slots_keeper cluster_slots_keeper(const struct cluster *c, const struct slots_look *l)
{
    const struct coord *k = c->coord;
    const usec_t led_at = !k ? l->now : k->leader_changed_at;
    const struct slots_member m = {.follow_mode = c->policy.decide.mode == FAILOVER_FOLLOW,
                                   .leads = cluster_authority(c) == AUTHORITY_HELD,
                                   .may_lead =
                                       k && c->member_status.may_decide && !coord_difference(k),
                                   .primary = c->topo.writer,
                                   .leader_seen_at = led_at ? led_at : c->ticks.began};
    return slots_keeper(l, &m);
}

void cluster_slots_keep(struct cluster *c)
{
    BUG_ON(failover_running(&c->failover));
    struct slots_look l;
    struct slots_plan plan;
    cluster_slots_look(c, &l);
    const enum slots_keeper keeper = cluster_slots_keeper(c, &l);
    const bool leads = keeper == SLOTS_BY_THIS_LEADER;
    if (c->view.tilt || (!leads && keeper != SLOTS_BY_THIS_MEMBER))
        return;
    /* The advances of a member carry no term, so they neither wait for a leader nor end its sessions (fencing_lock.h). */
    if (!leads)
        l.policy.leaderless = l.policy.advance_only = true;
    const int primary = leads ? c->decision.kept : c->topo.writer;
    for (int i = 0; i < c->view.n_nodes && l.primary == primary; i++) {
        struct node_slot_work *w = &c->nodes[i]->slot_work;
        if (w->busy || l.of[i]->asked_at <= w->planned_at)
            continue;
        w->planned_at = l.of[i]->asked_at;
        if (slots_plan(&l, i, &plan) && !is_repetition(w, &plan, l.now))
            start_plan(c, i, &plan);
    }
}
