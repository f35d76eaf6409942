#include "cluster_action.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster_failover.h"
#include "cluster_node_repair.h"
#include "cluster_publish.h"
#include "cluster_quorum.h"
#include "cluster_restore.h"
#include "cluster_slots.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/node_need.h"
#include "replication/core/decide/promotion_order.h"

static const usec_t REJOIN_TIMEOUT = 3600 * USEC_PER_SEC;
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
    /* As in struct action. */
    bool archive;
    /* The node was seen on this timeline when the action was ordered. */
    uint32_t timeline;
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
    if (p->kind == FX_PROMOTE && e->code == ERR_REFUSED && node >= 0)
        promotion_order_unsend(&c->view.nodes[node]);
    if (p->kind == FX_REPOINT && !e->code && !p->archive && node >= 0)
        c->nodes[node]->restore.emptied = false;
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

/* In quorum mode a receiver has a name that nobody else knows. A replica of another history gets none: it would confirm
 * commits that it can never replay. */
static void add_names(const struct cluster *c, struct action *a, int node, bool repair)
{
    const struct decide_memory *m = repair ? &c->memory : &c->failover.memory;
    if (a->kind == FX_STEP_DOWN) /* what it takes over is the candidate's */
        str_copy(a->application_name, sizeof(a->application_name), c->view.nodes[node].name);
    const bool astray = !view_may(&c->view.nodes[node], MARK_QUORUM) ||
                        (repair && rejoin_need(&c->view, node) == REJOIN_REWIND);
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

static int check_proof(const struct cluster *c, enum failover_effect_kind kind, int node, int to,
                       struct err *e)
{
    /* A replica that is pointed at its source already begins to stream when it has its slot. */
    static const enum proof_verb verbs[FX_NR] = {
        [FX_CREATE_SLOT] = PROOF_FOLLOW, [FX_REPOINT] = PROOF_FOLLOW,
        [FX_STEP_DOWN] = PROOF_FOLLOW,   [FX_PROMOTE] = PROOF_PROMOTE,
        [FX_DEMOTE] = PROOF_OVERWRITE,   [FX_REJOIN] = PROOF_OVERWRITE,
    };
    const struct failover *f = &c->failover;
    const struct proof_request r = {.verb = verbs[kind],
                                    .node = node,
                                    .source = to,
                                    .old_lsn =
                                        f->kind == FAILOVER_SWITCHOVER ? f->goal_lsn : f->old_lsn,
                                    .accept_loss = f->accept_loss,
                                    .force = f->force};
    return r.verb ? cluster_check_proof(c, &r, e) : 0;
}

int cluster_action(struct cluster *c, enum failover_effect_kind kind, int node, int to,
                   usec_t timeout, bool repair)
{
    struct err e = {0};
    if (check_proof(c, kind, node, to, &e) != 0) {
        log_event(LOG_WARNING, "history.refused",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, node)},
                         {"action", failover_effect_name(kind)}),
                  3, "%s", e.text);
        return e.code;
    }
    struct action *a = cluster_new_action(c, kind, node, timeout);
    struct pending *p = calloc(1, sizeof(*p));
    BUG_ON(!p);
    str_copy(a->user, sizeof(a->user), c->conf.replication_user);
    a->epoch = c->topo.epoch;
    a->receiver_timeout = kind == FX_RESET_WITNESS ? c->view.nodes[node].obs.receiver_timeout
                                                   : c->failover_conf.receiver_timeout;
    add_command(c, a, node);
    if (to >= 0)
        cluster_place(c, to, &a->to);
    add_names(c, a, node, repair);
    a->archive = cluster_restore_cuts_off(c, kind, node, to);
    /* The clean stop of an old primary gives the candidate all its commits. */
    a->blocks_commits = !repair && c->failover.kind == FAILOVER_SWITCHOVER &&
                        c->policy.failover.step_down == STEP_DOWN_OFF;
    if (kind == FX_CREATE_SLOT || (kind == FX_REPOINT && !(c->repairs.slotless & BIT(node))))
        cluster_slots_choose(c, node, to, a);
    if (kind == FX_END_SENDERS || kind == FX_SHUT_OUT)
        str_copy(a->slot, sizeof(a->slot), c->view.nodes[to].obs.receiver_slot);
    *p = (struct pending){.c = c,
                          .kind = kind,
                          .started_at = clock_now(c->clock),
                          .run = c->failover.hold_epoch,
                          .timeline = node < 0 ? 0 : c->view.nodes[node].timeline,
                          .archive = a->archive,
                          .repair = repair};
    str_copy(p->node, sizeof(p->node), cluster_node_name(c, node));
    str_copy(p->to, sizeof(p->to), cluster_node_name(c, to));
    a->fork = &c->fork;
    const int rc = cluster_start_action(c, a, on_action, p, &e);
    if (rc != 0) {
        log_action(c, p, &e);
        free(p);
    } else if (kind == FX_PROMOTE) {
        promotion_order_send(&c->view.nodes[node]);
    }
    return rc;
}

/* ---- repairs outside of runs ---- */

static void repair_next(struct cluster *c, const struct pending *p, const struct err *e)
{
    const int node = view_find(&c->view, p->node), to = view_find(&c->view, p->to);
    if (node < 0)
        return;
    c->repairs.busy &= ~BIT(node);
    if (p->kind == FX_REJOIN)
        c->nodes[node]->repair.rejoin_failed = e->code != 0;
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
    /* A node that has got to another timeline meanwhile may have WAL that a repointing would overwrite. */
    const bool on = p->kind == FX_CREATE_SLOT && !e->code && to >= 0 &&
                    c->view.nodes[node].timeline == p->timeline &&
                    (to == c->decision.kept || view_is_remote(&c->view, c->decision.kept, to)) &&
                    cluster_authority(c) == AUTHORITY_HELD;
    if (on && !failover_running(&c->failover) &&
        cluster_action(c, FX_REPOINT, node, to, REPAIR_TIMEOUT, true) == 0)
        c->repairs.busy |= BIT(node);
    else
        node_probe(c->nodes[node], c->policy.health.check_timeout);
}

static void log_rejoin(const struct cluster *c, int i)
{
    const struct view_node *n = &c->view.nodes[i], *to = &c->view.nodes[c->decision.kept];
    const enum rejoin need = rejoin_need(&c->view, i);
    const bool command = c->failover_conf.rejoin_command[0] != '\0';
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
}

/* A replica is repointed when its slot has been made (repair_next). */
static void start_fix(struct cluster *c, int node, enum node_fix fix, int to)
{
    static const struct {
        enum failover_effect_kind kind;
        bool names_node;
    } fixes[NODE_FIX_NR] = {
        [NODE_FIX_UNFENCE] = {FX_UNFENCE, false},
        [NODE_FIX_FENCE] = {FX_FENCE, false},
        [NODE_FIX_REJOIN] = {FX_REJOIN, true},
        [NODE_FIX_REPOINT] = {FX_CREATE_SLOT, true},
        [NODE_FIX_WITNESS] = {FX_WITNESS, false},
        [NODE_FIX_RESET_WITNESS] = {FX_RESET_WITNESS, false},
    };
    const bool rejoins = fix == NODE_FIX_REJOIN;
    if (rejoins)
        log_rejoin(c, node);
    if (fix == NODE_FIX_NONE || (rejoins && !c->failover_conf.rejoin_command[0]))
        return;
    if (cluster_action(c, fixes[fix].kind, node, fixes[fix].names_node ? to : -1,
                       rejoins ? REJOIN_TIMEOUT : REPAIR_TIMEOUT, true) == 0)
        c->repairs.busy |= BIT(node);
}

void cluster_point_at_primary(struct cluster *c, int node)
{
    BUG_ON(c->decision.kept < 0 || (c->repairs.busy & BIT(node)));
    start_fix(c, node, NODE_FIX_REPOINT, c->decision.kept);
}

void cluster_repair(struct cluster *c)
{
    if (c->policy.decide.mode == FAILOVER_FOLLOW || c->decision.kept < 0)
        return;
    struct node_repair_facts f = cluster_node_repair_facts(c);
    f.published = c->topo.writer;
    f.interrupted = c->interrupted;
    f.misconfigured = c->quorum.step.unnamed | cluster_slots_unattached(c) | cluster_restore_due(c);
    f.detached_host = ACTIONS_NOWHERE;
    f.configured_receiver_timeout = c->failover_conf.receiver_timeout;
    if (c->policy.decide.mode == FAILOVER_AUTOMATIC)
        f.receiver_timeout = c->failover_conf.receiver_timeout;
    for (int i = 0; i < c->n_nodes; i++) {
        struct node_repair *r = &c->nodes[i]->repair;
        const enum node_fix fix = node_need_fix(r, &f, i);
        start_fix(c, i, fix,
                  fix == NODE_FIX_REPOINT ? node_need_upstream(r, &f, i) : c->decision.kept);
    }
    const struct view_node *primary = &c->view.nodes[c->decision.kept];
    if (primary->health.verdict == HEALTH_OK && !primary->obs.read_only)
        c->interrupted = false;
}

void cluster_pause_repairs(struct cluster *c, usec_t now)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (!view_is_remote(&c->view, c->topo.writer, i))
            node_need_pause(&c->nodes[i]->repair, &c->view.nodes[i], now);
}
