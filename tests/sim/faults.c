/* The fault menu. A seed picks which kinds are on in its run (swarm), then faults come and go until heal_at. Most of them
 * strike at random; those of FAULT_AIM wait for the moments in which a mistake would show: the quorum changes, a run
 * begins, a node was just promoted. */
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "sim.h"

enum fault {
    FAULT_CRASH = 0,
    FAULT_FREEZE,
    FAULT_DEAD_HOST,
    FAULT_CUT_MANAGER, /* manager and workers cut from a node, one or both ways */
    FAULT_CUT_WITNESS, /* the manager alone is cut from a node, workers are not */
    FAULT_CUT_REPLICA, /* a replica cut from the others */
    FAULT_SLOW_WORKER,
    FAULT_SLOW_WAL,
    FAULT_SLOW_REPLAY,
    FAULT_JOURNAL,
    FAULT_LOSS,
    FAULT_LOST_REPLIES,
    FAULT_CLOCK,
    FAULT_DAEMON,
    FAULT_HAND_PROMOTE, /* somebody promotes a replica behind our back */
    FAULT_SWITCHOVER,   /* not a fault: an operator */
    FAULT_CUT_PAIR,     /* two nodes do not reach each other; how: the other one */
    FAULT_STALE,        /* answers of probes come late and tell of the past */
    FAULT_DRAIN,        /* an operator takes a node out of the cohort and back */
    FAULT_REBUILD,      /* ... and makes a diverged node a copy of the writer */
    FAULT_STILL,        /* all nodes stand still, then go on in any order */
    FAULT_PAUSE_REPLAY,
    FAULT_LIMIT, /* a node gets a higher max_connections, the others only later */
    FAULT_DISK,  /* a primary cannot flush */
    FAULT_AIM,
    FAULT_NR
};

#define BY_HAND_AFTER \
    (20 * SIM_SEC) /* from the end of the faults to somebody who looks at what he promoted */

static usec_t next_fault(struct sim *s)
{
    return (200 + (usec_t)sim_below(s, 3000)) * SIM_MS;
}

/* These planted bugs show only in a rare coincidence, so their runs have just the faults that make it. */
static const uint32_t faults_of_bug[SIM_BUG_NR] = {
    [SIM_BUG_SHORT_SWITCHOVER] = 1u << FAULT_SWITCHOVER | 1u << FAULT_SLOW_WAL | 1u << FAULT_AIM,
    [SIM_BUG_NO_SETTLE] = 1u << FAULT_AIM | 1u << FAULT_DRAIN,
    [SIM_BUG_NO_PREPARE] = 1u << FAULT_SWITCHOVER | 1u << FAULT_PAUSE_REPLAY,
    [SIM_BUG_IGNORE_STALL] = 1u << FAULT_DISK,
    [SIM_BUG_NO_SECOND_LOOK] = 1u << FAULT_CRASH | 1u << FAULT_SWITCHOVER,
};

void sim_faults_init(struct sim *s)
{
    s->fault_kinds = 0;
    for (int f = 0; f < FAULT_NR; f++)
        if (sim_chance(s, f == FAULT_AIM || f == FAULT_REBUILD ? 60 : 35))
            s->fault_kinds |= 1u << f;
    if (faults_of_bug[s->bug])
        s->fault_kinds = faults_of_bug[s->bug];
    /* A promotion by hand voids the promise of the quorum, and that of a takeover. */
    if (s->quorum.k || s->sites.takes_over)
        s->fault_kinds &= ~(1u << FAULT_HAND_PROMOTE);
    if (s->roll_limit) /* the roll changes the limits */
        s->fault_kinds &= ~(1u << FAULT_LIMIT);
    if (s->mode == FAILOVER_FOLLOW) /* that is the other manager */
        s->fault_kinds |= 1u << FAULT_HAND_PROMOTE;
    /* What counts is in the store: a local journal that fails is gone without. Time does not jump: whoever misses some of it
     * stood still (faults_coord.c). */
    if (s->store.on)
        s->fault_kinds &= ~(1u << FAULT_JOURNAL | 1u << FAULT_CLOCK);
    sim_push(s, 3 * SIM_SEC + next_fault(s), (struct sim_event){.kind = SIM_EV_FAULT});
    sim_push(s, s->heal_at, (struct sim_event){.kind = SIM_EV_HEAL});
}

static void cut(struct sim *s, int a, int b, int how, int by)
{
    if (how & 1)
        s->cut[a][b] += by;
    if (how & 2)
        s->cut[b][a] += by;
}

static void cut_daemon(struct sim *s, const struct sim_event *what, int by, bool workers)
{
    const int d = what->daemon, node = what->b, how = what->c;
    cut(s, sim_manager_end(d), node, how, by);
    for (int w = 0; w < SIM_WORKERS && workers; w++)
        cut(s, sim_worker_end(d, w), node, how, by);
}

static void cut_node(struct sim *s, int node, int how, int by)
{
    for (int j = 0; j < s->n_nodes; j++)
        if (j != node)
            cut(s, node, j, how, by);
}

/* on: begins; else ends. how: directions of a cut. */
static void apply(struct sim *s, int fault, const struct sim_event *what, bool on)
{
    const int node = what->b, how = what->c, by = on ? 1 : -1;
    switch (fault) {
    case FAULT_CRASH:
    case FAULT_DEAD_HOST:
        if (on) {
            sim_pg_crash(s, node);
            s->nodes[node].dead_host = fault == FAULT_DEAD_HOST;
        } else {
            sim_node_repair_boot(s, node);
        }
        break;
    case FAULT_FREEZE:
        sim_pg_freeze(s, node, on);
        /* A shorter standstill need not delay any probe by half of check_timeout, and so may not
         * show. The end of an earlier freeze can cut it short too. */
        if (!on && s->now - s->still_since < SIM_SEC)
            s->still = -1;
        if (!on && !s->woken_at)
            s->woken_at = s->now;
        break;
    case FAULT_CUT_MANAGER:
    case FAULT_CUT_WITNESS:
        cut_daemon(s, what, by, fault == FAULT_CUT_MANAGER);
        break;
    case FAULT_CUT_REPLICA:
        cut_node(s, node, how, by);
        break;
    case FAULT_CUT_PAIR:
        cut(s, node, how, 3, by);
        break;
    case FAULT_STALE:
        s->stale_max = on ? (usec_t)how * 250 * SIM_MS : 0;
        break;
    case FAULT_DRAIN:
        s->operator.drained = on ? s->operator.drained | BIT(node)
                                 : s->operator.drained & ~BIT(node);
        break;
    case FAULT_SLOW_WORKER:
        s->daemons[what->daemon].workers[node % SIM_WORKERS].slow = on ? (usec_t)how * SIM_SEC : 0;
        break;
    case FAULT_SLOW_WAL:
        s->nodes[node].wal_rate = on ? 30 : 1 << 20;
        break;
    case FAULT_SLOW_REPLAY:
        s->nodes[node].replay_rate = on ? 30 : 1 << 20;
        break;
    case FAULT_PAUSE_REPLAY:
        s->nodes[node].paused_at = on && s->nodes[node].recovery ? s->now : 0;
        break;
    case FAULT_LIMIT:
        if (on)
            sim_cond_raise_limit(s, node);
        else
            sim_cond_level_limits(s);
        break;
    case FAULT_DISK:
        s->nodes[node].disk_hangs = on && s->nodes[node].up && !s->nodes[node].recovery;
        if (s->nodes[node].disk_hangs)
            s->nodes[node].disk_hung = s->now;
        break;
    case FAULT_JOURNAL:
        s->journal_fail_percent = on ? 30 : 0;
        break;
    case FAULT_LOSS:
        s->loss_percent = on ? 10 : 0;
        break;
    case FAULT_LOST_REPLIES:
        s->reply_loss_percent = on ? 30 : 0;
        break;
    default:
        BUG("not a fault with a duration");
    }
}

void sim_faults_crash(struct sim *s, struct sim_daemon *d)
{
    if (!d->alive)
        return;
    sim_daemon_crash(s, d);
    sim_push(s, (100 + (usec_t)sim_below(s, 3000)) * SIM_MS,
             (struct sim_event){.kind = SIM_EV_RESTART, .daemon = d->index});
}

/* A fault that begins after `delay` and lasts for `time`. Who draws both does so before the call: the order of arguments is
 * the compiler's. */
static void plan(struct sim *s, const struct sim_event *what, usec_t delay, usec_t time)
{
    struct sim_event ev = *what;
    ev.kind = SIM_EV_FAULT;
    ev.id = (uint64_t)time;
    sim_push(s, delay, ev);
}

static usec_t some_ms(struct sim *s, uint32_t n)
{
    return (usec_t)sim_below(s, n) * SIM_MS;
}

static bool aims(struct sim *s, uint32_t percent)
{
    return !s->healed && (s->fault_kinds & (1u << FAULT_AIM)) && sim_chance(s, percent);
}

/* Replicas fall behind a node or lose it, each at its own moment. */
static void part_from(struct sim *s, int node, uint32_t percent)
{
    const uint32_t later = sim_chance(s, 50) ? 400 : 1;
    for (int i = 0; i < s->n_nodes; i++) {
        if (i == node || !sim_chance(s, percent))
            continue;
        const bool lost = sim_chance(s, 60);
        const usec_t time = some_ms(s, 3000), delay = some_ms(s, later);
        if (lost)
            plan(s, &(struct sim_event){.a = 1 + FAULT_CUT_PAIR, .b = node, .c = i}, delay, time);
        else
            plan(s, &(struct sim_event){.a = 1 + FAULT_SLOW_WAL, .b = i}, delay, time);
    }
}

static int away_for(struct sim *s)
{
    static const int kinds[] = {FAULT_CRASH, FAULT_CRASH, FAULT_FREEZE, FAULT_DEAD_HOST};
    return kinds[sim_below(s, 4)];
}

/* Who has just left the quorum goes on, and of those who are in it one too few: a commit that still counts him shows now. */
static bool only_left(struct sim *s, int writer)
{
    const struct quorum_record *r = &sim_record(s)->quorum;
    if (r->n == 0) /* another daemon's record came between */
        return false;
    const uint64_t members = quorum_members(quorum_newest(r), &s->names);
    bool left = false;
    for (int i = 0; r->n == 1 && r->c[0].k && i < s->n_nodes; i++)
        left = left || (!((members >> i) & 1) && s->nodes[i].app == r->secret);
    for (int i = 0, kept = 1; left && i < s->n_nodes; i++)
        if (((members >> i) & 1) && kept++ >= r->c[0].k)
            plan(s, &(struct sim_event){.a = 1 + FAULT_CUT_PAIR, .b = writer, .c = i}, 0,
                 some_ms(s, 3000));
    return left;
}

/* A configuration of the quorum begins or was forgotten: what only the other one protects would be lost now. */
void sim_faults_quorum(struct sim *s)
{
    const int writer = s->check.newest_writer;
    if (writer < 0 || !aims(s, 60) || only_left(s, writer))
        return;
    if (sim_chance(s, 60)) { /* the next change of it comes soon */
        const usec_t time = some_ms(s, 4000), delay = some_ms(s, 2000);
        const int node = (int)sim_below(s, (uint32_t)s->n_nodes);
        plan(s, &(struct sim_event){.a = 1 + FAULT_DRAIN, .b = node}, delay, time);
        if (sim_chance(s, 50))
            return;
    }
    part_from(s, writer, 40);
    const usec_t when = (50 + (usec_t)sim_below(s, 1200)) * SIM_MS;
    if (sim_chance(s, 70)) {
        const usec_t time = some_ms(s, 5000);
        plan(s, &(struct sim_event){.a = 1 + away_for(s), .b = writer}, when, time);
    }
    if (sim_chance(s, 40))
        plan(s, &(struct sim_event){.a = 1 + FAULT_DAEMON},
             sim_chance(s, 50) ? when : some_ms(s, 600), 0);
}

void sim_faults_behind(struct sim *s, int writer, uint64_t replicas, usec_t time)
{
    for (int i = 0; i < s->n_nodes; i++)
        if (i != writer && ((replicas >> i) & 1))
            plan(s, &(struct sim_event){.a = 1 + FAULT_CUT_PAIR, .b = writer, .c = i}, 0, time);
    const usec_t when = time / 2 + (usec_t)sim_below(s, (uint32_t)time);
    const usec_t away = 2 * SIM_SEC + some_ms(s, 6000);
    plan(s, &(struct sim_event){.a = 1 + away_for(s), .b = writer}, when, away);
}

void sim_faults_fetch(struct sim *s, int candidate, int source)
{
    if (!aims(s, 70))
        return;
    const usec_t time = some_ms(s, 8000), delay = some_ms(s, 40);
    const int node = sim_chance(s, 70) ? candidate : source;
    if (sim_chance(s, 40))
        plan(s, &(struct sim_event){.a = 1 + FAULT_CUT_PAIR, .b = candidate, .c = source}, 0, time);
    else
        plan(s, &(struct sim_event){.a = 1 + away_for(s), .b = node}, delay, time);
}

/* Replicas fall behind the writer just before the operator wants another one: what the last look told of them is not so. */
void sim_faults_operator(struct sim *s)
{
    s->operator.switchover = true;
    if (s->check.newest_writer >= 0 && aims(s, 50))
        part_from(s, s->check.newest_writer, 70);
}

/* The old writer goes on for those who reach it, while its successor is looked for. */
void sim_faults_run(struct sim *s)
{
    if (s->layout.zones_only || s->history.only)
        return;
    sim_trouble_run(s);
    const int writer = s->check.newest_writer;
    if (writer < 0 || !aims(s, 50))
        return;
    const struct sim_event alone = {
        .a = 1 + FAULT_CUT_MANAGER, .b = writer, .c = 3, .daemon = sim_leader(s)->index};
    plan(s, &alone, 0, 500 * SIM_MS + some_ms(s, 3000));
    sim_push(s, some_ms(s, 300),
             (struct sim_event){.kind = SIM_EV_UNDO, .a = FAULT_FREEZE, .b = writer});
    part_from(s, writer, 30);
}

/* Only what is lost to the cluster: it was written on a side that nobody follows. The operator copies the writer of the
 * journal: the one that was announced last may have a successor whom the workers have not heard of, and that one's writes
 * may be nowhere else. */
static void rebuild(struct sim *s, int node)
{
    const struct decide_memory *m = sim_record(s);
    const int writer = view_find(&s->names, m->writer);
    const bool still_serves = (s->sites.abandoned & BIT(node)) && !s->nodes[node].recovery;
    if (writer < 0 || node == writer || s->sites.pending || still_serves ||
        failover_running(&sim_leader(s)->cluster->failover) || !s->nodes[writer].up ||
        s->nodes[writer].starting || s->nodes[writer].frozen || s->nodes[writer].recovery ||
        !strcmp(m->target, s->names.nodes[node].name) ||
        sim_pg_has(&s->nodes[writer], s->nodes[node].branch, s->nodes[node].flush))
        return;
    sim_pg_rebuild(s, node, writer);
}

static bool all_well(struct sim *s)
{
    const struct cluster *c = sim_leader(s)->cluster;
    for (int i = 0; i < s->n_nodes; i++)
        if (c->view.nodes[i].health.verdict != HEALTH_OK || !s->nodes[i].up || s->nodes[i].frozen)
            return false;
    return sim_leader(s)->alive && !failover_running(&c->failover);
}

static void stand_still(struct sim *s)
{
    const int writer = s->check.newest_writer;
    /* A primary that has stepped down needs a successor, with or without a standstill. */
    s->still = all_well(s) && writer >= 0 && !s->nodes[writer].recovery ? writer : -1;
    if (s->still >= 0)
        s->still_inc = s->nodes[s->still].incarnation;
    const usec_t first = 500 * SIM_MS + some_ms(s, 8000);
    s->still_since = s->now;
    s->woken_at = 0;
    for (int i = 0; i < s->n_nodes; i++) {
        sim_pg_freeze(s, i, true);
        sim_push(s, first + some_ms(s, 1000),
                 (struct sim_event){.kind = SIM_EV_UNDO, .a = FAULT_FREEZE, .b = i});
    }
}

/* Half of them strike who decides. */
static int victim(struct sim *s)
{
    const int decider = sim_leader(s)->index;
    return s->n_daemons == 1 || sim_chance(s, 50) ? decider
                                                  : (int)sim_below(s, (uint32_t)s->n_daemons);
}

static void strike(struct sim *s)
{
    int fault = (int)sim_below(s, FAULT_NR), how = 1 + (int)sim_below(s, 3);
    int node = (int)sim_below(s, (uint32_t)s->n_nodes);
    /* The writer is the interesting one. */
    if (s->check.newest_writer >= 0 && sim_chance(s, 50))
        node = s->check.newest_writer;
    for (int tries = 0; !(s->fault_kinds & (1u << fault)) && tries < 4; tries++)
        fault = (int)sim_below(s, FAULT_NR);
    if (!(s->fault_kinds & (1u << fault)))
        return;
    struct sim_event what = {
        .kind = SIM_EV_UNDO, .daemon = victim(s), .a = fault, .b = node, .c = how};
    sim_trace(s, "fault %d node %d how %d", fault, node, how);
    if (fault == FAULT_CLOCK) {
        sim_leader(s)->clock_offset += (1 + (usec_t)sim_below(s, 20)) * SIM_SEC;
    } else if (fault == FAULT_HAND_PROMOTE) {
        (void)sim_pg_act(s, &(struct failover_effect){.kind = FX_PROMOTE, .node = node, .to = -1});
        /* A former primary may still have its fence. */
        s->nodes[node].read_only &= !s->nodes[node].promoting;
        s->by_hand |= 1ULL << node;
    } else if (fault == FAULT_SWITCHOVER) {
        sim_faults_operator(s);
    } else if (fault == FAULT_DAEMON) {
        sim_faults_crash(s, &s->daemons[what.daemon]);
    } else if (fault == FAULT_STILL) {
        stand_still(s);
    } else if (fault == FAULT_REBUILD || fault == FAULT_AIM) {
        for (int i = 0; i < s->n_nodes && !s->repair.on; i++)
            rebuild(s, i);
    } else {
        if (fault == FAULT_CUT_PAIR)
            how = (node + how) % s->n_nodes;
        what.c = how;
        if (fault == FAULT_PAUSE_REPLAY && aims(s, 80))
            sim_push(s, SIM_SEC, (struct sim_event){.kind = SIM_EV_OPERATOR});
        if (fault == FAULT_LIMIT && aims(s, 80))
            plan(s, &(struct sim_event){.a = 1 + FAULT_CRASH, .b = node}, 4 * SIM_SEC, 5 * SIM_SEC);
        apply(s, fault, &what, true);
        sim_push(s, (50 + (usec_t)sim_below(s, sim_chance(s, 70) ? 3000 : 15000)) * SIM_MS, what);
    }
}

void sim_faults_order(struct sim *s, int node)
{
    enum {
        HIT_DAEMON,
        HIT_NODE,
        HIT_PRIMARY,
        HIT_LINK,
        HIT_STREAM,
        HIT_RECORD,
        HIT_SWITCHOVER,
        HIT_SITE,
        HIT_HISTORY,
        HIT_NR
    };
    enum { FAULTS_MAX = 20 };
    static const uint32_t within_ms[] = {1, 10, 100, 600};
    if (!sim_aimed_now(s) || s->aimed.faults == FAULTS_MAX || !sim_chance(s, s->aimed.percent))
        return;
    const uint32_t hit = sim_below(s, HIT_NR);
    if (!(s->aimed.kinds & (1u << hit)))
        return;
    s->aimed.faults++;
    const usec_t delay = some_ms(s, within_ms[sim_below(s, ARRAY_LEN(within_ms))]);
    const usec_t time = 50 * SIM_MS + some_ms(s, sim_chance(s, 70) ? 1500 : 8000);
    struct sim_event ev = {.b = hit == HIT_PRIMARY ? s->check.newest_writer : node,
                           .c = 3,
                           .daemon = sim_leader(s)->index};
    if (ev.b < 0)
        ev.b = (int)sim_below(s, (uint32_t)s->n_nodes);
    if (hit == HIT_DAEMON)
        ev.a = 1 + FAULT_DAEMON;
    else if (hit == HIT_NODE || hit == HIT_PRIMARY)
        ev.a = 1 + away_for(s);
    else if (hit == HIT_LINK || hit == HIT_STREAM)
        ev.a = 1 + (hit == HIT_LINK ? FAULT_CUT_MANAGER : FAULT_CUT_REPLICA);
    else if (hit == HIT_RECORD && !s->store.on)
        ev.a = 1 + FAULT_JOURNAL;
    else if (hit == HIT_RECORD)
        sim_trouble_leader(s);
    else if (hit == HIT_SWITCHOVER)
        s->operator.switchover = true;
    else if (hit == HIT_SITE && s->sites.n)
        s->sites.cut_at = s->now + delay;
    else if (s->sites.takes_over)
        s->sites.takeover_at = s->now + delay;
    else if (s->history.fault != HISTORY_FAULT_RESTORE)
        s->history.step_at = s->now + delay;
    if (ev.a)
        plan(s, &ev, delay, time);
}

void sim_faults_promoted(struct sim *s, int node)
{
    if (s->healed || !(s->fault_kinds & (1u << FAULT_CRASH)) || !sim_chance(s, 30))
        return;
    const usec_t time = 50 * SIM_MS + some_ms(s, 5000), delay = 10 * SIM_MS + some_ms(s, 400);
    plan(s, &(struct sim_event){.a = 1 + FAULT_CRASH, .b = node}, delay, time);
}

static void aimed(struct sim *s, const struct sim_event *ev)
{
    const int fault = ev->a - 1;
    sim_trace(s, "aimed fault %d node %d how %d", fault, ev->b, ev->c);
    if (fault == FAULT_DAEMON) {
        sim_faults_crash(s, sim_leader(s));
        return;
    }
    apply(s, fault, ev, true);
    struct sim_event undo = *ev;
    undo.kind = SIM_EV_UNDO;
    undo.a = fault;
    undo.id = 0;
    sim_push(s, (usec_t)ev->id, undo);
}

/* Two nodes promoted by hand, and neither descends from the other: tanist stands still and says so, and whoever promoted
 * them keeps one. */
static void choose_by_hand(struct sim *s)
{
    const struct cluster *c = sim_leader(s)->cluster;
    /* A found node may not be the first primary, and no node of an older timeline may either. */
    const bool found_first = c->decision.verdict == DECIDE_FENCED && !sim_record(s)->writer[0] &&
                             s->found >= 0 && (s->by_hand & BIT(s->found));
    int kept = -1;
    for (int i = 0; i < s->n_nodes; i++)
        if (s->nodes[i].up && !s->nodes[i].recovery && !(found_first && i == s->found) &&
            (kept < 0 || s->nodes[i].flush > s->nodes[kept].flush))
            kept = i;
    /* Before the first announcement the original primary is only one more candidate. */
    const bool several =
        (s->by_hand & (s->by_hand - 1)) != 0 || (s->by_hand && !sim_record(s)->writer[0]);
    if (!several || kept < 0 || c->topo.writer >= 0 ||
        (c->decision.verdict != DECIDE_MANY && !found_first))
        return;
    for (int i = 0; i < s->n_nodes; i++)
        if (i != kept && (!s->nodes[i].recovery ||
                          !sim_pg_has(&s->nodes[kept], s->nodes[i].branch, s->nodes[i].flush)))
            sim_pg_rebuild(s, i, kept);
}

static void heal(struct sim *s)
{
    s->healed = true;
    s->loss_percent = s->reply_loss_percent = s->journal_fail_percent = 0;
    s->stale_max = 0;
    for (int i = 0; i < SIM_ENDS; i++)
        for (int j = 0; j < SIM_ENDS; j++)
            s->cut[i][j] = 0;
    sim_cond_level_limits(s);
    for (int i = 0; i < s->n_nodes; i++) {
        s->nodes[i].wal_rate = s->nodes[i].replay_rate = 1 << 20;
        s->nodes[i].paused_at = 0;
        s->nodes[i].disk_hangs = false;
        sim_pg_freeze(s, i, false);
        sim_node_repair_boot(s, i);
    }
    s->operator.drained = 0;
    for (int d = 0; d < s->n_daemons; d++)
        for (int w = 0; w < SIM_WORKERS; w++)
            s->daemons[d].workers[w].slow = 0;
    sim_trouble_heal(s);
    sim_trace(s, "healed");
    sim_push(s, BY_HAND_AFTER, (struct sim_event){.kind = SIM_EV_HEAL});
}

void sim_faults_event(struct sim *s, const struct sim_event *ev)
{
    switch ((int)ev->kind) { /* the others are not for this file */
    case SIM_EV_FAULT:
        if (s->healed)
            return;
        if (ev->a) {
            aimed(s, ev);
            return;
        }
        strike(s);
        sim_push(s, next_fault(s), *ev);
        break;
    case SIM_EV_UNDO:
        if (!s->healed) {
            sim_trace(s, "fault %d node %d ends", ev->a, ev->b);
            apply(s, ev->a, ev, false);
        }
        break;
    case SIM_EV_HEAL:
        if (s->healed)
            sim_node_repair_by_hand(s);
        if (s->healed && s->mode == FAILOVER_FOLLOW)
            sim_cond_manage(s);
        else if (s->healed)
            choose_by_hand(s);
        else
            heal(s);
        break;
    case SIM_EV_RESTART:
        if (!sim_restore_may_start(s, ev->daemon)) {
            sim_push(s, 200 * SIM_MS, *ev);
            break;
        }
        sim_trace(s, "t%d starts", ev->daemon);
        sim_daemon_start(s, &s->daemons[ev->daemon]);
        break;
    default:
        BUG("not a fault's event");
    }
}
