#include "replica_wait.h"

#include "replication/base/bug.h"

/* PostgreSQL's default wal_writer_delay: WAL that no commit waits for is flushed about this late.
 * Benchmark row: the time of a page over a network, with asynchronous commits (14 % less). */
static const usec_t FLUSH_DELAY = 200 * USEC_PER_MS;

/* A read between two writes costs the primary two queries if it uses a replica: one for the
 * position of the first write, and one to prove that the second write sees all that the read saw.
 * Running a short read on the primary costs less. Benchmark row: write-read (26 % more). */
static bool is_cheaper_on_primary(const struct replica_wait_facts *f, const struct demand *d,
                                  const struct eligible_in *in)
{
    const int primary = in->topo->writer;
    if (!f->between_writes || d->replica_only || in->scope.n_groups || in->scope.only ||
        eligible_primary_obstacle(in) != RR_NONE)
        return false;
    return !((in->full | in->avoid) & route_bit(primary));
}

/* Returns true if the replica is likely to get what it lacks in time, and the wait is worth it. */
static bool wait_pays(const struct replica_wait_facts *f, const struct demand *d,
                      const struct eligible_in *in, int node, const struct cutoff_result *lacks)
{
    const struct topo_node *n = &in->topo->nodes[node];
    const usec_t wait = in->time.wait, delay = f->delays ? f->delays[node].expected : 0;
    if (cutoff_is_pending(lacks->state))
        return in->time.for_position;
    if (d->replica_only || eligible_primary_obstacle(in) != RR_NONE || !lacks->node_at)
        return eligible_is_near(in, n);
    if (lacks->state == CUTOFF_UNFLUSHED)
        return eligible_is_near(in, n) && FLUSH_DELAY + delay <= wait;
    /* Without a stream, one read on the primary may keep the session there. */
    if (!f->primary_is_busy)
        return eligible_is_near(in, n) && delay <= (in->wal.commits.seen ? wait / 2 : wait);
    /* To relieve the primary, a read also waits for a slow replica if the commit is old enough.
     * Benchmark row: pages on nodes of equal CPU, with replicas that are behind (8 % more). */
    const usec_t age = in->now - cutoff_flushed_by(&in->wal, lacks->node_at);
    const usec_t takes = n->lag_known && n->lag > delay ? n->lag : delay;
    return in->time.for_replica && takes - age <= wait - wait / 4 && takes <= delay + wait;
}

enum replica_wait replica_wait_judge(const struct replica_wait_facts *f, const struct demand *d,
                                     const struct eligible_in *in, int node,
                                     const struct cutoff_result *lacks)
{
    BUG_ON(node < 0 || node >= in->topo->n_nodes);
    BUG_ON(lacks->state == CUTOFF_MET);
    if (lacks->state != CUTOFF_LIKELY && is_cheaper_on_primary(f, d, in))
        return REPLICA_UNWANTED;
    return wait_pays(f, d, in, node, lacks) ? REPLICA_AWAITED : REPLICA_TOO_LATE;
}

/* ---- replay delay ---- */

/* One measurement may halve the estimate, or double it and add this much. */
static const usec_t RISE = 8 * USEC_PER_MS;

static usec_t clamp(usec_t value, usec_t least, usec_t most)
{
    if (value < least)
        return least;
    return value > most ? most : value;
}

/* The replica reached the target between two of its positions. If those lie far apart, they say
 * little. The estimate then sinks slowly, until a read waits again and so measures it closely. */
static usec_t estimate(const struct replay_delay *d, const struct positions *h)
{
    uint32_t first = h->n - 1;
    while (first > 0 && h->all[first - 1].lsn >= d->target)
        first--;
    const usec_t least = first > 0 ? h->all[first - 1].asked_at - d->since : 0;
    const usec_t took =
        clamp(d->expected - d->expected / 8, least, h->all[first].asked_at - d->since);
    return clamp(took, d->expected / 2, 2 * d->expected + RISE);
}

void replay_delay_miss(struct replay_delay *d, const struct positions *replica, lsn_t lsn,
                       usec_t flushed_by)
{
    BUG_ON(lsn == 0);
    const struct position *newest = positions_newest(replica);
    if (!newest || newest->lsn < d->target)
        return;
    if (d->target)
        d->expected = estimate(d, replica);
    d->target = lsn;
    d->since = flushed_by;
}

/* The manager's samples are close enough to time a slower replica. */
bool replay_delay_is_due(const struct replay_delay *d, usec_t age)
{
    static const usec_t SOON = 25 * USEC_PER_MS;
    return d->expected - age <= SOON;
}
