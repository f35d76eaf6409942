/* Zones that are lost whole, a quorum that yields, and priorities: which seeds have them, and the rules that concern them. */
#include <string.h>
#include <sys/param.h>

#include "replication/base/str.h"
#include "replication/cluster/cluster_quorum.h"
#include "replication/core/decide/objection.h"
#include "sim.h"

/* Detection, a failover with a fetch that fails, and a yield fit into this. */
#define RECOVER_WITHIN (14 * SIM_SEC)
/* The quorum's settle time, a probe that fixes the goal, and one that shows it on the replicas. */
#define SETTLES_WITHIN (2 * SIM_SEC)

static bool chance(struct sim *s, uint32_t percent)
{
    return prng_below(&s->layout.prng, 100) < percent;
}

/* As `tanist check` demands it. */
static bool zones_hold_quorum(const struct sim *s)
{
    const struct quorum_policy other = {.other_zone = true};
    for (int i = 0; i < s->n_nodes; i++)
        if (__builtin_popcountll(quorum_allowed(&s->names, &other, i)) < s->quorum.k)
            return false;
    return true;
}

static void place_in_zones(struct sim *s)
{
    const uint32_t zones = 2 + prng_below(&s->layout.prng, 2);
    for (int i = 0; i < s->n_nodes; i++)
        s->names.nodes[i].zone[0] = (char)('a' + prng_below(&s->layout.prng, zones));
    s->quorum.other_zone = chance(s, 75) && zones_hold_quorum(s);
    s->layout.zones_only = chance(s, 30) && !s->aimed.on;
    s->layout.next_at = (6 + (usec_t)prng_below(&s->layout.prng, 10)) * SIM_SEC;
}

/* By a generator of its own: a seed without any of this gives the run that it always gave. A planted bug gets what it needs. */
void sim_layout_init(struct sim *s)
{
    const enum sim_bug b = s->bug;
    prng_init(&s->layout.prng, s->seed ^ UINT64_C(0x7a6f6e6573));
    const bool zones = chance(s, 30) || b == SIM_BUG_SAME_ZONE || b == SIM_BUG_SAME_ZONE_PLAN;
    const bool yields = chance(s, s->n_nodes == 2 ? 70 : 20) || b == SIM_BUG_EARLY_YIELD ||
                        b == SIM_BUG_EARLY_PROTECTED;
    const bool priorities = chance(s, 30) || b == SIM_BUG_NO_FETCH || b == SIM_BUG_NO_PRIORITY;
    if (s->quorum.k && zones)
        place_in_zones(s);
    if (s->quorum.k && yields)
        s->quorum.yield_after = (100 + (usec_t)prng_below(&s->layout.prng, 2500)) * SIM_MS;
    if (s->quorum.k && !yields && !b && s->seed % 3 != 0) {
        s->quorum.yield_after = 5 * SIM_SEC;
        s->quorum.spare_forbids_yield = true;
    }
    for (int i = 0; priorities && i < s->n_nodes; i++)
        s->names.nodes[i].priority = (int)prng_below(&s->layout.prng, 3);
    if ((priorities || (s->quorum.k && yields)) && !s->layout.zones_only)
        s->layout.behind_at = 5 * SIM_SEC;
}

/* ---- the loss of a zone ---- */

/* What the leader's status says. */
static struct zones_loss judge_zones(struct sim *s)
{
    const struct sim_daemon *d = sim_leader(s);
    if (!d->alive || d->cluster->topo.writer < 0 || failover_running(&d->cluster->failover))
        return (struct zones_loss){0};
    const struct zones_facts facts = cluster_quorum_facts(d->cluster);
    return zones_judge(&facts);
}

/* An old primary that stays out answers, but confirms nothing. */
static bool all_stream(const struct sim *s, int primary)
{
    for (int i = 0; i < s->n_nodes; i++)
        if (i != primary && (!s->nodes[i].streaming || s->nodes[i].upstream != primary))
            return false;
    return true;
}

/* The checkpointer may take seconds to apply the first quorum. Until that has settled, status rightly promises nothing. */
static bool awaits_first_quorum(struct sim *s, int primary)
{
    const struct sim_node *n = &s->nodes[primary];
    return sim_record(s)->quorum.n > 1 && !n->was_sync.k && s->now < n->sync_at + SETTLES_WITHIN;
}

static const char *draw_zone(struct sim *s)
{
    const int primary = s->check.newest_writer;
    const int any = (int)prng_below(&s->layout.prng, (uint32_t)s->n_nodes);
    return s->names.nodes[primary >= 0 && chance(s, 70) ? primary : any].zone;
}

void sim_layout_lose_zone(struct sim *s, const char *zone)
{
    struct sim_layout *y = &s->layout;
    const int primary = s->check.newest_writer;
    const struct zones_loss said = judge_zones(s);
    sim_trace(s, "zone %s is lost", zone);
    for (int i = 0; i < s->n_nodes; i++)
        if (strcmp(s->names.nodes[i].zone, zone) == 0)
            y->lost |= BIT(i);
    const bool whole = y->zones_only && all_stream(s, primary);
    /* Status leaves out a zone that has only a found node, because no commit may depend on it. */
    const bool only_found = s->found >= 0 && y->lost == BIT(s->found);
    y->losable = whole && ((said.losable & y->lost) || only_found);
    y->writable = y->losable && !(said.blocking & y->lost);
    if (whole && s->quorum.other_zone && !y->zones_lost && !y->losable &&
        !awaits_first_quorum(s, primary))
        sim_check_fail(s, "with quorum_zone any zone of a whole cluster may be lost", "%s", zone);
    for (int i = 0; i < s->n_nodes; i++) {
        if (!(y->lost & BIT(i)))
            continue;
        sim_pg_crash(s, i);
        s->nodes[i].dead_host = true;
    }
    y->zones_lost++;
    y->next_at = s->now + (y->zones_only ? RECOVER_WITHIN : prng_below(&y->prng, 12000) * SIM_MS);
}

void sim_layout_return_zone(struct sim *s)
{
    struct sim_layout *y = &s->layout;
    const int primary = s->check.newest_writer;
    if (y->losable && (y->lost & BIT(primary)))
        sim_check_fail(s, "a failover follows the loss of a zone that status called losable",
                       "node %d is still the primary", primary);
    if (y->writable && s->now - s->check.acked_at > 3 * SIM_SEC)
        sim_check_fail(s, "commits go on without a zone that status did not call blocking",
                       "primary %d", primary);
    sim_trace(s, "the zone is back");
    for (int i = 0; i < s->n_nodes; i++)
        if (y->lost & BIT(i))
            sim_pg_start(s, i);
    y->lost = 0;
    y->next_at = s->now + (5000 + (usec_t)prng_below(&y->prng, 5000)) * SIM_MS;
}

/* The moments that matter: the primary fails around a yield, or while the replicas with a priority lack WAL. */
static void leave_behind(struct sim *s)
{
    const bool all = s->quorum.yield_after && chance(s, 70);
    uint64_t replicas = 0;
    for (int i = 0; i < s->n_nodes; i++)
        if (all || s->names.nodes[i].priority > (int)prng_below(&s->layout.prng, 2))
            replicas |= BIT(i);
    const usec_t time = (all ? s->quorum.yield_after : 0) +
                        (300 + (usec_t)prng_below(&s->layout.prng, 3000)) * SIM_MS;
    if (s->check.newest_writer >= 0)
        sim_faults_behind(s, s->check.newest_writer, replicas, time);
    s->layout.behind_at = s->now + time + 10 * SIM_SEC;
}

/* An edit of the files can change the leader, and each leader waits quorum_yield anew. */
static void allow_time_for_new_leader(struct sim *s)
{
    struct sim_layout *y = &s->layout;
    const struct sim_daemon *leader = sim_operator_leader(s);
    if (!y->zones_only || !s->store.on || !leader || leader->cluster->coord->term == y->term)
        return;
    y->term = leader->cluster->coord->term;
    if (y->lost)
        y->next_at = MAX(y->next_at, s->now + s->quorum.yield_after + 3 * SIM_SEC);
}

void sim_layout_tick(struct sim *s)
{
    struct sim_layout *y = &s->layout;
    const bool yielded = quorum_yielded(&sim_record(s)->quorum);
    y->yields += yielded && !y->yielded;
    y->yielded = yielded;
    if (s->healed || s->store_only || s->history.only)
        return;
    if (y->behind_at && s->now >= y->behind_at)
        leave_behind(s);
    allow_time_for_new_leader(s);
    if (!y->next_at || s->now < y->next_at)
        return;
    if (y->lost)
        sim_layout_return_zone(s);
    else
        sim_layout_lose_zone(s, draw_zone(s));
}

/* ---- rules ---- */

void sim_layout_check_served(struct sim *s, const struct quorum_record *r, int node, lsn_t lsn)
{
    int outside = 0;
    if (!s->quorum.other_zone || !r->n || quorum_yielded(r))
        return;
    /* The names count from the promotion on, though the record is still open. */
    const struct sim_node *n = &s->nodes[node];
    if (!n->sync.k || (!n->was_sync.k && s->now < n->sync_at))
        return;
    for (int i = 0; i < s->n_nodes; i++)
        outside += strcmp(s->names.nodes[i].zone, s->names.nodes[node].zone) != 0 &&
                   sim_pg_has(&s->nodes[i], n->branch, lsn);
    if (outside < s->quorum.k && !sim_excuses_lacks_copy(s, n->branch, lsn))
        sim_check_fail(s, "an acknowledged write is on a quorum outside of the primary's zone",
                       "node %d lsn %llu", node, (unsigned long long)lsn);
}

void sim_layout_check_chosen(struct sim *s, const struct sim_daemon *d)
{
    const struct failover *f = &d->cluster->failover;
    if (f->source >= 0) {
        s->layout.fetches++;
        sim_faults_fetch(s, f->candidate, f->source);
    }
    if (f->named >= 0 || (f->fetch != FETCH_NOT_TRIED && f->source < 0))
        return;
    /* After a snapshot the WAL alone decides. */
    if (f->old_writer >= 0 && d->cluster->view.nodes[f->old_writer].history == HISTORY_DIVERGED)
        return;
    for (int i = 0; i < s->n_nodes; i++) {
        const struct view_node *n = &d->cluster->view.nodes[i];
        const bool prompt = n->obs.replay_lsn >= n->obs.receive_lsn && !n->obs.replay_paused;
        const bool otherwise = d->cluster->view.nodes[f->candidate].sorts_otherwise;
        if (f->candidates.reason[i] == CANDIDATE_OK && prompt && otherwise && !n->sorts_otherwise)
            sim_check_fail(s, "a replica with the primary's collations is promoted first",
                           "node %d before node %d", f->candidate, i);
        if (f->candidates.reason[i] == CANDIDATE_OK && prompt && n->sorts_otherwise == otherwise &&
            objection_weight(n) <= objection_weight(&d->cluster->view.nodes[f->candidate]) &&
            n->slots_lacking <= d->cluster->view.nodes[f->candidate].slots_lacking &&
            s->names.nodes[i].priority > s->names.nodes[f->candidate].priority)
            sim_check_fail(s, "priority decides who is promoted", "node %d before node %d",
                           f->candidate, i);
    }
}

void sim_layout_check_end(struct sim *s, int followers)
{
    if (followers >= s->quorum.k && quorum_yielded(&sim_record(s)->quorum))
        sim_check_fail(s, "in the end a quorum that has yielded is in force again", "%d follow",
                       followers);
}
