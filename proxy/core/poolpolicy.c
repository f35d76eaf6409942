#include "poolpolicy.h"

#include "replication/base/bug.h"

/* -- sizes -------------------------------------------------------------------------------------------------------- */

static const usec_t IDLE_STUCK_AFTER = 500 * USEC_PER_MS;
static const usec_t WAIT_STUCK_AFTER = 350 * USEC_PER_MS;
static const usec_t BLOCKERS_VALID_FOR = 3 * USEC_PER_SEC;

void poolpolicy_note_blockers(struct poolpolicy_lock_wait *w, struct poolpolicy_use use,
                              uint64_t blockers, usec_t at)
{
    BUG_ON(use.kind != USE_RUNNING);
    if (blockers != w->blockers || w->first_seen < use.since)
        w->first_seen = at;
    w->blockers = blockers;
    w->last_seen = at;
}

enum poolpolicy_stuck poolpolicy_stuck(struct poolpolicy_use use,
                                       const struct poolpolicy_lock_wait *w, usec_t now)
{
    if (use.kind == USE_LENDING)
        return now - use.since < IDLE_STUCK_AFTER && !use.held_up_queue ? STUCK_NOT : STUCK_LENDING;
    if (use.kind == USE_RUNNING) {
        const bool waits =
            w->blockers && w->first_seen >= use.since && now - w->last_seen < BLOCKERS_VALID_FOR;
        if (!waits || w->last_seen - w->first_seen < WAIT_STUCK_AFTER)
            return STUCK_NOT;
        if (w->blockers != POOLPOLICY_ASLEEP)
            return STUCK_WAITER;
        return use.excuses_sleep ? STUCK_EXCUSED_SLEEPER : STUCK_SLEEPER;
    }
    /* Any pause counts then: a pinned session that polls often is never idle for long. */
    if (use.kind != USE_UNKNOWN && use.held_up_queue)
        return STUCK_IDLE;
    if (use.kind == USE_UNKNOWN || now - use.since < IDLE_STUCK_AFTER)
        return STUCK_NOT;
    return use.kind == USE_IDLE ? STUCK_IDLE : STUCK_WRITER;
}

bool poolpolicy_stands_still(struct poolpolicy_queue q, usec_t now)
{
    return q.timeout > 0 && now - q.waits_since >= q.timeout && now - q.released_at >= q.timeout;
}

bool poolpolicy_stalls(struct poolpolicy_queue q, usec_t now)
{
    enum { WITHOUT_TIMEOUT = 5 * USEC_PER_SEC, RESERVE_OPENS_IN = 500 * USEC_PER_MS };
    q.timeout = q.timeout > 0 ? q.timeout + RESERVE_OPENS_IN : WITHOUT_TIMEOUT;
    return poolpolicy_stands_still(q, now);
}

int poolpolicy_need(struct poolpolicy_members m)
{
    BUG_ON(m.clients < 0);
    if (m.clients > 0 && m.servers > m.size)
        return m.servers;
    return m.clients < m.size ? m.clients : m.size;
}

int poolpolicy_spare(int size, int node_max)
{
    BUG_ON(node_max < 0);
    return size < node_max / 4 ? size : node_max / 4;
}

/* A limit of one connection cannot be divided. */
static int quarter_of(int max)
{
    return max < 4 ? max > 1 : max / 4;
}

bool poolpolicy_pins_fit(struct poolpolicy_pins p)
{
    BUG_ON(p.max < 0 || p.own < 1);
    const int quarter = quarter_of(p.max);
    const int room = p.max - (p.is_of_node && p.size < quarter ? p.size : quarter);
    /* The other pools together may need more than there is. */
    const bool within_size = p.own <= p.size - quarter_of(p.size);
    return p.max == 0 || (p.all <= room && (within_size || p.own <= room - p.others_need));
}

static int stuck_by_locks(const struct poolpolicy_size *s)
{
    return s->stuck[STUCK_WAITER] > 0 ? s->stuck[STUCK_WAITER] + s->stuck[STUCK_WRITER] : 0;
}

static int idle_or_excused(const struct poolpolicy_size *s)
{
    return s->stuck[STUCK_IDLE] + s->stuck[STUCK_EXCUSED_SLEEPER];
}

int poolpolicy_read_room(int size)
{
    return size < 4 ? 1 : size / 4;
}

bool poolpolicy_lets_reads_pass(const struct poolpolicy_size *s)
{
    return s->reserve == POOLPOLICY_RESERVE_AUTO &&
           s->stuck[STUCK_SLEEPER] + s->stuck[STUCK_EXCUSED_SLEEPER] > 0;
}

int poolpolicy_most(const struct poolpolicy_size *s)
{
    const int size = s->size + s->stuck[STUCK_LENDING];
    if (s->reserve != POOLPOLICY_RESERVE_AUTO)
        return size + s->reserve;
    return size + idle_or_excused(s) + stuck_by_locks(s) +
           (poolpolicy_lets_reads_pass(s) ? poolpolicy_read_room(s->size) : 0);
}

/* Returns true if less than a tenth of the node's connections is left. */
static bool is_crowded(const struct poolpolicy_size *s)
{
    return s->node_max > 0 && s->node_servers >= s->node_max - s->node_max / 10;
}

int poolpolicy_capacity(const struct poolpolicy_size *s, usec_t waited)
{
    const int most = poolpolicy_most(s);
    if (s->reserve != POOLPOLICY_RESERVE_AUTO && s->reserve_timeout > 0 &&
        waited >= s->reserve_timeout)
        return most;
    /* The queue of a lock can be of any length. It leaves a tenth of the node to other pools. */
    const bool crowded = is_crowded(s);
    const int locks = crowded && stuck_by_locks(s) > s->size ? s->size : stuck_by_locks(s);
    const int base = s->size + s->stuck[STUCK_LENDING] + locks;
    int capacity = base + idle_or_excused(s);
    if (s->ceiling > 0 && capacity > s->ceiling)
        capacity = base > s->ceiling ? base : s->ceiling;
    return capacity < most ? capacity : most;
}

/* A reserve that is open serves everybody. Connections that readers have left, or that are open for
 * reads that pass, are no such reserve. */
int poolpolicy_places(const struct poolpolicy_size *s, usec_t waited)
{
    struct poolpolicy_size others = *s;
    others.stuck[STUCK_LENDING] = 0;
    return s->stuck[STUCK_LENDING] > 0 || poolpolicy_lets_reads_pass(s)
               ? poolpolicy_capacity(&others, waited)
               : poolpolicy_most(s);
}

int poolpolicy_warm(const struct poolpolicy_size *s)
{
    return s->min < s->size ? s->min : s->size;
}

int poolpolicy_node_budget(uint32_t connections_max, int headroom)
{
    if (connections_max == 0)
        return 0;
    const int64_t left = (int64_t)connections_max - headroom;
    return left < 1 ? 1 : left > INT32_MAX ? INT32_MAX : (int)left;
}

/* -- servers ------------------------------------------------------------------------------------------------------ */

usec_t poolpolicy_lifetime(usec_t lifetime, uint32_t random)
{
    const usec_t most = lifetime / 10;
    return lifetime - most / 1024 * (random % 1025);
}

bool poolpolicy_life_over(const struct poolpolicy_server *s)
{
    return s->lifetime > 0 && s->now - s->connected_at > s->lifetime;
}

bool poolpolicy_idle_over(const struct poolpolicy_server *s)
{
    if (poolpolicy_life_over(s))
        return true;
    return s->idle_timeout > 0 && s->now - s->last_used > s->idle_timeout && s->servers > s->warm;
}

/* -- fairness ------------------------------------------------------------------------------------------------------- */

bool poolpolicy_hands_over(struct poolpolicy_waits w)
{
    const usec_t lead = w.theirs - w.mine;
    return lead >= POOLPOLICY_LEAD_MIN_MS * USEC_PER_MS &&
           (lead >= w.mine || lead >= POOLPOLICY_LEAD_MAX_MS * USEC_PER_MS);
}

bool poolpolicy_yields(const struct poolpolicy_claim *c)
{
    if (c->held_for < POOLPOLICY_QUANTUM * USEC_PER_MS)
        return false;
    if (c->waiting && c->their_since >= c->my_since)
        return false;
    /* One that has none must get one; else servers go only where fewer are, or two pools would pass one to and fro. */
    if (c->theirs == 0 || c->theirs + 2 <= c->mine)
        return true;
    return !c->waiting && c->idle_for >= POOLPOLICY_LINGER * USEC_PER_MS;
}

/* -- times of a client ---------------------------------------------------------------------------------------------- */

static bool over(usec_t limit, usec_t since, usec_t now)
{
    return limit > 0 && now - since >= limit;
}

enum poolpolicy_over poolpolicy_wait_over(usec_t deadline, usec_t notice_at, usec_t now)
{
    if (now >= deadline)
        return POOLPOLICY_OVER_WAIT;
    return now >= notice_at ? POOLPOLICY_OVER_NOTIFY : POOLPOLICY_OVER_NONE;
}

enum poolpolicy_over poolpolicy_client_over(const struct poolpolicy_client *c,
                                            const struct poolpolicy_timeouts *t, usec_t now)
{
    /* Within a transaction a request may wait too, if its server was lost; the transaction's own time goes on. */
    if (c->transaction_since && !c->commits && over(t->transaction, c->transaction_since, now))
        return POOLPOLICY_OVER_TRANSACTION;
    if (c->waiting || c->commits)
        return POOLPOLICY_OVER_NONE;
    if (c->running && c->canceled_at && over(t->cancel_grace, c->canceled_at, now))
        return POOLPOLICY_OVER_CANCEL;
    if (c->running && c->canceled_at)
        return over(POOLPOLICY_CANCEL_AGAIN * USEC_PER_MS, c->cancel_sent_at, now)
                   ? POOLPOLICY_OVER_QUERY_AGAIN
                   : POOLPOLICY_OVER_NONE;
    if (c->running)
        return over(t->query, c->query_since, now) ? POOLPOLICY_OVER_QUERY : POOLPOLICY_OVER_NONE;
    if (c->in_transaction)
        return over(t->idle_transaction, c->ready_at, now) ? POOLPOLICY_OVER_IDLE_TRANSACTION
                                                           : POOLPOLICY_OVER_NONE;
    return over(t->client_idle, c->ready_at, now) ? POOLPOLICY_OVER_IDLE : POOLPOLICY_OVER_NONE;
}

enum poolpolicy_clean poolpolicy_clean_next(const struct poolpolicy_dirt *d)
{
    if (d->copying)
        return CLEAN_FAILED;
    /* A backend that waits for a lock would not notice that its connection was closed. */
    if (d->running)
        return CLEAN_ENDS;
    if (d->refused)
        return CLEAN_FAILED;
    if (d->in_transaction)
        return d->last == CLEAN_ROLLBACK ? CLEAN_FAILED : CLEAN_ROLLBACK;
    return d->session ? CLEAN_DISCARD : CLEAN_CHECK;
}
