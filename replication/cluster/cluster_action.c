#include "cluster_action.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster_failover.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_slots.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

static const usec_t REPAIR_PAUSE = 5 * USEC_PER_SEC;
static const usec_t STUCK_AFTER = 6 * USEC_PER_SEC; /* wal_retrieve_retry_interval and a bit */
static const usec_t STUCK_AGAIN = 60 * USEC_PER_SEC;
static const usec_t REJOIN_LOOK = 2 * USEC_PER_SEC;
static const usec_t REJOIN_AGAIN = 60 * USEC_PER_SEC;
static const usec_t REJOIN_TIMEOUT = 3600 * USEC_PER_SEC;
static const usec_t WITNESS_AGAIN = 60 * USEC_PER_SEC;
static const usec_t REPAIR_TIMEOUT = 10 * USEC_PER_SEC;

/* ---- actions ---- */

/* One action under way; names instead of indices, because a reload may move nodes between start and end. */
struct pending {
    struct cluster *c;
    enum failover_effect_kind kind;
    char node[TOPO_NAME_MAX];
    char to[TOPO_NAME_MAX];
    usec_t started_at;
    uint64_t run; /* the run's no-writer epoch: an answer to an older run's question is no answer */
    bool repair;  /* not part of a run */
};

static void log_action(const struct cluster *c, const struct pending *p, const struct err *e)
{
    char took[24];
    snprintf(took, sizeof(took), "%lld",
             (long long)((clock_now(c->clock) - p->started_at) / USEC_PER_MS));
    const struct log_kv kv[] = {{"cluster", c->conf.name},
                                {"node", p->node},
                                {"action", failover_effect_name(p->kind)},
                                {"took_ms", took},
                                {"sqlstate", e->sqlstate[0] ? e->sqlstate : NULL}};
    const bool shuts_down = p->kind == FX_STEP_DOWN && strcmp(e->sqlstate, "57P01") == 0;
    if (e->code && !shuts_down)
        log_event(LOG_WARNING, "failover.action.failed", kv, 5, "%s on %s: %s",
                  failover_effect_name(p->kind), p->node, e->text);
    else if (p->kind == FX_DEMOTE)
        log_event(LOG_NOTICE, "switchover.demoted", kv, 4, "demote_command for %s ended well",
                  p->node);
    else if (p->kind == FX_REJOIN)
        log_event(LOG_NOTICE, "rejoin.done", kv, 4, "rejoin_command for %s ended well", p->node);
    else if (p->kind == FX_REPOINT)
        log_event(LOG_INFO, "failover.repointed", kv, 4, "%s was pointed at %s", p->node, p->to);
    else if (p->kind == FX_SHUT_OUT)
        log_event(LOG_NOTICE, "fence.replication", kv, 4,
                  "%s is away: its slot, or the right to stream, was removed on the old primary %s",
                  p->to, p->node);
    else if (p->kind == FX_FENCE)
        log_event(LOG_NOTICE, "fence.soft", kv, 4,
                  "%s was made read-only and its sessions were ended", p->node);
    else
        log_event(LOG_DEBUG, "failover.action.done", kv, 4, "%s on %s",
                  failover_effect_name(p->kind), p->node);
}

static void repair_next(struct cluster *c, const struct pending *p, const struct err *e);

static void on_action(void *arg, const struct err *e)
{
    struct pending *p = arg;
    struct cluster *c = p->c;
    struct err result = *e;
    if (c->close.pending) {
        free(p);
        return;
    }
    const int node = view_find(&c->view, p->node);
    log_action(c, p, e);
    if (e->code && node >= 0)
        node_suspect(c->nodes[node]);
    if (p->kind == FX_CREATE_SLOT && node >= 0) {
        /* No right to make slots, or no free one: a follower without a slot is better than none. */
        const bool slotless =
            strcmp(e->sqlstate, "42501") == 0 || strcmp(e->sqlstate, "53400") == 0;
        c->repairs.slotless =
            slotless ? c->repairs.slotless | BIT(node) : c->repairs.slotless & ~BIT(node);
        if (slotless)
            err_clear(&result);
    }
    if (p->repair) {
        repair_next(c, p, &result);
    } else if (node >= 0 && p->run == c->failover.hold_epoch) {
        if (p->kind == FX_PROMOTE || p->kind == FX_FENCE)
            node_probe(c->nodes[node], c->policy.health.check_timeout);
        const struct failover_effect fx = {
            .kind = p->kind, .node = node, .to = view_find(&c->view, p->to)};
        cluster_action_ended(c, &fx, &result);
    }
    free(p);
}

/* In quorum mode a receiver has a name that nobody else knows. One that has more than the writer's history gets none: its
 * walsender would count it, while it streams the end of the old timeline, as if it had what the writer commits now. */
static void add_names(const struct cluster *c, struct action *a, int node, bool repair)
{
    const struct decide_memory *m = repair ? &c->memory : &c->failover.memory;
    if (a->kind == FX_STEP_DOWN) /* what it takes over is the candidate's */
        str_copy(a->application_name, sizeof(a->application_name), c->view.nodes[node].name);
    a->archive = c->policy.quorum.k > 0;
    const bool astray = repair && rejoin_need(&c->view, node) == REJOIN_REWIND;
    if (a->kind == FX_REPOINT && c->policy.quorum.k > 0 && m->quorum.secret && !astray)
        quorum_name(m->quorum.secret, c->view.nodes[node].name, a->application_name);
    if (a->kind == FX_PROMOTE && c->policy.quorum.k == 0) {
        /* A former primary may still have its list from quorum mode. No replica has those names
         * any more, so the promotion empties it. */
        a->counted = quorum_text_is_ours(c->view.nodes[node].obs.synchronous_standby_names);
        a->names[0] = '\0';
        return;
    }
    a->counted = a->kind == FX_PROMOTE;
    if (!a->counted && (a->kind != FX_SET_SYNC || c->quorum.clearing))
        return;
    const struct quorum_record *r = a->counted ? &m->plan : &m->quorum;
    const struct quorum_config *newest = quorum_newest(r);
    BUG_ON(!newest);
    quorum_text(r->secret, newest, a->names);
}

static void add_command(const struct cluster *c, struct action *a, int node)
{
    const struct failover_conf *f = &c->failover_conf;
    const char *command = a->kind == FX_DEMOTE       ? f->demote_command
                          : a->kind == FX_FENCE_HOOK ? f->fence_command
                          : a->kind == FX_VETO       ? f->pre_promote_command
                          : a->kind == FX_NOTIFY     ? f->notify_command
                          : a->kind == FX_REJOIN     ? f->rejoin_command
                                                     : "";
    str_copy(a->command, sizeof(a->command), command);
    if (a->kind == FX_NOTIFY)
        str_copy(a->result, sizeof(a->result), failover_result_name(c->failover.result));
    if (a->kind == FX_REJOIN)
        str_copy(a->result, sizeof(a->result), rejoin_name(rejoin_need(&c->view, node)));
}

int cluster_action(struct cluster *c, enum failover_effect_kind kind, int node, int to,
                   usec_t timeout, bool repair)
{
    struct err e = {0};
    struct action *a = cluster_new_action(c, kind, node, timeout);
    struct pending *p = calloc(1, sizeof(*p));
    BUG_ON(!p);
    str_copy(a->user, sizeof(a->user), c->conf.replication_user);
    a->epoch = c->topo.epoch;
    a->receiver_timeout = c->failover_conf.receiver_timeout;
    add_command(c, a, node);
    if (to >= 0)
        cluster_place(c, to, &a->to);
    add_names(c, a, node, repair);
    if (kind == FX_CREATE_SLOT || (kind == FX_REPOINT && !(c->repairs.slotless & BIT(node))))
        cluster_slots_choose(c, node, to, a);
    if (kind == FX_END_SENDERS || kind == FX_SHUT_OUT)
        str_copy(a->slot, sizeof(a->slot), c->view.nodes[to].obs.receiver_slot);
    *p = (struct pending){.c = c,
                          .kind = kind,
                          .started_at = clock_now(c->clock),
                          .run = c->failover.hold_epoch,
                          .repair = repair};
    str_copy(p->node, sizeof(p->node), cluster_node_name(c, node));
    str_copy(p->to, sizeof(p->to), cluster_node_name(c, to));
    a->fork = &c->fork;
    const int rc = cluster_start_action(c, a, on_action, p, &e);
    if (rc != 0) {
        log_action(c, p, &e);
        free(p);
    }
    return rc;
}

/* ---- repairs outside of runs ---- */

static bool may_repair(struct cluster *c, int i)
{
    const usec_t now = clock_now(c->clock);
    if ((c->repairs.busy & BIT(i)) || now < c->repairs.next_at[i] ||
        c->view.nodes[i].health.verdict != HEALTH_OK)
        return false;
    c->repairs.next_at[i] = now + REPAIR_PAUSE;
    return true;
}

static void repair_next(struct cluster *c, const struct pending *p, const struct err *e)
{
    const int node = view_find(&c->view, p->node), to = view_find(&c->view, p->to);
    if (node < 0)
        return;
    c->repairs.busy &= ~BIT(node);
    if (p->kind == FX_REJOIN)
        c->nodes[node]->rejoin_failed = e->code != 0;
    /* A run that began meanwhile has noted a newer fence. */
    if (p->kind == FX_UNFENCE && !e->code && !failover_running(&c->failover) &&
        strcmp(c->memory.fenced, p->node) == 0) {
        struct err je = {0};
        c->memory.fenced[0] = '\0';
        (void)cluster_journal(c, &c->memory, &je);
    }
    if (p->kind == FX_CHECKPOINT)
        cluster_quorum_confirmed(c, e, p->started_at);
    if (p->kind == FX_SET_SYNC && !e->code && c->quorum.clearing)
        cluster_quorum_cleared(c);
    const bool on = p->kind == FX_CREATE_SLOT && !e->code && to >= 0 && to == c->decision.kept &&
                    cluster_authority(c) == AUTHORITY_HELD;
    if (on && !failover_running(&c->failover) &&
        cluster_action(c, FX_REPOINT, node, to, REPAIR_TIMEOUT, true) == 0)
        c->repairs.busy |= BIT(node);
    else
        node_probe(c->nodes[node], c->policy.health.check_timeout);
}

static void repair(struct cluster *c, enum failover_effect_kind kind, int node, int to)
{
    if (cluster_action(c, kind, node, to, REPAIR_TIMEOUT, true) == 0)
        c->repairs.busy |= BIT(node);
}

/* Replicas whose receiver we stopped and never started again (an interrupted run). */
static uint64_t left_stopped(const struct cluster *c)
{
    uint64_t bits = 0;
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (n->seen && n->obs.role == ROLE_REPLICA && !n->obs.streaming && i != c->topo.writer &&
            strcmp(n->obs.primary_conninfo_host, ACTIONS_NOWHERE) == 0)
            bits |= BIT(i);
    }
    return bits;
}

static bool points_at(const struct view_node *n, const struct view_node *w)
{
    const struct observation *o = &n->obs;
    return o->primary_conninfo_port == w->port && (strcmp(o->primary_conninfo_host, w->host) == 0 ||
                                                   strcmp(o->primary_conninfo_host, w->addr) == 0);
}

/* Replicas that point at the writer and yet do not stream for long: mostly a slot that is not there (a copy of another
 * node brings that node's slot name along). Making their own slot and pointing them again helps or does no harm. */
static uint64_t stuck(struct cluster *c)
{
    const struct view_node *w = &c->view.nodes[c->decision.kept];
    const usec_t now = clock_now(c->clock);
    uint64_t bits = 0;
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        const struct observation *o = &n->obs;
        if (!n->seen || o->role != ROLE_REPLICA || o->streaming || !points_at(n, w) ||
            n->timeline > w->timeline)
            c->repairs.silent_since[i] = 0;
        else if (!c->repairs.silent_since[i])
            c->repairs.silent_since[i] = now;
        else if (now - c->repairs.silent_since[i] > STUCK_AFTER)
            bits |= BIT(i);
    }
    return bits;
}

/* A fenced old primary of an older timeline. */
static bool outcast(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    return (c->decision.fenced & BIT(i)) && n->health.verdict == HEALTH_OK &&
           n->obs.role == ROLE_PRIMARY && n->timeline < c->topo.timeline;
}

/* A replica that is pointed at the writer and has WAL that the writer's history does not have: it asks for the next timeline
 * again and again. What one probe says may be of two moments, so it must stay so. */
static bool diverged(struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const usec_t now = clock_now(c->clock);
    if (!n->seen || n->obs.role != ROLE_REPLICA || n->timeline >= c->topo.timeline ||
        !points_at(n, &c->view.nodes[c->decision.kept]) ||
        rejoin_need(&c->view, i) != REJOIN_REWIND)
        c->repairs.diverged_since[i] = 0;
    else if (!c->repairs.diverged_since[i])
        c->repairs.diverged_since[i] = now;
    return c->repairs.diverged_since[i] && now - c->repairs.diverged_since[i] > STUCK_AFTER;
}

/* A stopped node is for rejoin_command if that has failed on it, or takes the place of node_command. */
static bool awaits_hook(struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    struct node *node = c->nodes[i];
    if (n->health.verdict == HEALTH_OK && (n->obs.streaming || i == c->decision.kept))
        node->rejoin_failed = false;
    return n->health.reason == HEALTH_REFUSED && !n->drained && c->planned.state == PLANNED_NONE &&
           c->failover_conf.rejoin_command[0] &&
           (node->rejoin_failed || node->repair.state == NODE_REPAIR_HOOK);
}

static void rejoin(struct cluster *c, int i, int w)
{
    const usec_t now = clock_now(c->clock);
    const struct view_node *n = &c->view.nodes[i], *to = &c->view.nodes[w];
    const enum rejoin need = rejoin_need(&c->view, i);
    const bool asked = c->view.lineage.timeline == c->topo.timeline;
    const bool command = c->failover_conf.rejoin_command[0] != '\0';
    const struct node_repair *r = &c->nodes[i]->repair;
    if (view_is_protected(n))
        return;
    if ((c->repairs.busy & BIT(i)) || now < c->repairs.rejoin_at[i] || node_repair_running(r) ||
        node_repair_rebuilding(r) || (c->failover_conf.node_command[0] && !command))
        return;
    if (!asked && !c->repairs.rejoin_at[i]) { /* the next probe of the writer brings its history */
        c->repairs.rejoin_at[i] = now + REJOIN_LOOK;
        return;
    }
    c->repairs.rejoin_at[i] = now + REJOIN_AGAIN;
    char from_text[24], to_text[24], bytes[24] = "0";
    lsn_t from = 0, upto = 0;
    const bool own = rejoin_own_wal(&c->view, i, &from, &upto);
    snprintf(bytes, sizeof(bytes), "%llu", (unsigned long long)(own ? upto - from : 0));
    const struct log_kv kv[] = {{"cluster", c->conf.name},
                                {"node", n->name},
                                {"rewind", rejoin_name(need)},
                                {"lsn_from", own ? lsn_text(from, from_text) : NULL},
                                {"lsn_to", own ? lsn_text(upto, to_text) : NULL},
                                {"bytes", own ? bytes : NULL}};
    log_event(LOG_WARNING, command ? "rejoin.started" : "rejoin.needed", kv, (int)ARRAY_LEN(kv),
              "%s stays out: %s. On its host: stop it, pg_rewind -D DATADIR -R "
              "--source-server='host=%s port=%u user=... dbname=postgres' (or pg_basebackup -R "
              "into an empty directory), start it",
              n->name, rejoin_text(need), to->host, (unsigned)to->port);
    if (command && cluster_action(c, FX_REJOIN, i, w, REJOIN_TIMEOUT, true) == 0)
        c->repairs.busy |= BIT(i);
}

/* The replica keeps a silent primary's silence to itself for too long. */
static bool mute(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i];
    const usec_t wanted = c->failover_conf.receiver_timeout, has = n->obs.receiver_timeout;
    return wanted > 0 && c->policy.decide.mode == FAILOVER_AUTOMATIC && n->seen &&
           n->obs.role == ROLE_REPLICA && (has == 0 || has > wanted);
}

void cluster_repair(struct cluster *c)
{
    const int w = c->decision.kept;
    if (c->policy.decide.mode == FAILOVER_FOLLOW || w < 0 || c->view.tilt ||
        c->view.nodes[w].health.verdict != HEALTH_OK)
        return;
    const bool left_fenced = decide_unfence(&c->view, &c->memory, &c->topo) ||
                             (c->interrupted && c->view.nodes[w].obs.read_only);
    if (left_fenced && may_repair(c, w))
        repair(c, FX_UNFENCE, w, -1);
    else if (!c->view.nodes[w].obs.read_only)
        c->interrupted = false;
    const uint64_t lost = stuck(c);
    const uint64_t strays = decide_strays(&c->view, &c->topo, w) | left_stopped(c) |
                            c->quorum.step.unnamed | cluster_slots_unattached(c);
    for (int i = 0; i < c->view.n_nodes; i++) {
        const struct view_node *n = &c->view.nodes[i];
        if (n->found || (n->history == HISTORY_DIVERGED && n->obs.role == ROLE_REPLICA))
            continue;
        /* node_command tells two primaries of one timeline apart by the fence. */
        const bool twin = c->failover_conf.node_command[0] && n->timeline == c->topo.timeline;
        const bool returned = (c->decision.fenced & BIT(i)) && i != w &&
                              n->obs.role == ROLE_PRIMARY && !n->obs.read_only &&
                              (n->timeline < c->topo.timeline || twin);
        if (returned && may_repair(c, i))
            repair(c, FX_FENCE, i, -1);
        else if (awaits_hook(c, i) || outcast(c, i) || diverged(c, i))
            rejoin(c, i, w);
        else if (((strays | lost) & BIT(i)) && may_repair(c, i)) {
            repair(c, FX_CREATE_SLOT, i, w);
            if (lost & BIT(i))
                c->repairs.silent_since[i] = clock_now(c->clock) + STUCK_AGAIN;
        } else if (mute(c, i) && clock_now(c->clock) >= c->repairs.witness_at[i] &&
                   may_repair(c, i)) {
            c->repairs.witness_at[i] = clock_now(c->clock) + WITNESS_AGAIN;
            c->repairs.next_at[i] = 0; /* nothing else has to wait for it */
            repair(c, FX_WITNESS, i, -1);
        }
    }
}

void cluster_pause_repairs(struct cluster *c, usec_t now)
{
    for (int i = 0; i < c->view.n_nodes; i++) {
        if (c->view.nodes[i].obs.role == ROLE_REPLICA)
            c->repairs.next_at[i] = now + REPAIR_PAUSE;
    }
}
