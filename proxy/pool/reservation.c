#include "reservation.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "lease.h"
#include "pool.h"
#include "server.h"

/* A login that takes longer may never end. */
static const usec_t LOGIN_AWAITED = USEC_PER_SEC;

void reservation_note(struct lease *l, const struct pool_group *g, uint64_t key)
{
    const uint16_t slot = (uint16_t)(1 + key % (RESERVATION_SLOTS - 1));
    if (g->unasked[slot] < NUMBER_UNASKED_MAX && !g->uses_sequences &&
        g->conf.pool_mode != POOL_SESSION && g->conf.backend_pid != PID_SERVER)
        l->reservation.drawn = slot;
}

void reservation_begin(struct lease *l)
{
    l->reservation = (struct reservation){.held = l->reservation.drawn};
}

void reservation_end(struct lease *l, struct pool_group *g)
{
    const uint16_t slot = l->reservation.held;
    BUG_ON(slot == 0 || slot >= RESERVATION_SLOTS);
    if (g->unasked[slot] < NUMBER_UNASKED_MAX)
        g->unasked[slot]++;
    l->reservation.held = 0;
}

bool reservation_excludes(const struct server *s, const struct lease *l)
{
    return s->last_of != l && s->last_of && s->last_of->reservation.held != 0;
}

bool reservation_delays(const struct server *s, const struct lease *l)
{
    if (LIKELY(!reservation_excludes(s, l)))
        return false;
    const usec_t now = worker_now();
    return now - s->last_used < NUMBER_ASKED_WITHIN_MS * USEC_PER_MS ||
           (l && !list_empty(&s->pool->login) && now - l->wait.queued_at < LOGIN_AWAITED);
}
