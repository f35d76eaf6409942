#include "worker.h"

#include "proxy/client/client.h"

struct client *worker_client(struct worker *w, uint32_t slot, uint64_t serial)
{
    struct client *c = slot < w->n_slots ? w->slots[slot] : NULL;
    return c && c->session.serial == serial ? c : NULL;
}

bool worker_learned(const struct worker *w, struct slice sql)
{
    if (!w->has_learned)
        return false;
    const uint64_t h = slice_hash(sql);
    const size_t at = h % WORKER_LEARNED;
    return w->learned[at] == h && worker_now() < w->learned_until[at];
}

void worker_learn(struct worker *w, struct slice sql)
{
    const uint64_t h = slice_hash(sql);
    w->learned[h % WORKER_LEARNED] = h;
    w->learned_until[h % WORKER_LEARNED] = worker_now() + WORKER_LEARNED_FOR;
    w->stats.learned++;
    w->has_learned = true;
}
