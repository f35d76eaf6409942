#include "worker.h"

bool worker_learned(const struct worker *w, struct slice sql)
{
    if (!w->learned.any)
        return false;
    const uint64_t h = slice_hash(sql);
    const size_t at = h % WORKER_LEARNED;
    return w->learned.hashes[at] == h && worker_now() < w->learned.until[at];
}

void worker_learn(struct worker *w, struct slice sql)
{
    const uint64_t h = slice_hash(sql);
    w->learned.hashes[h % WORKER_LEARNED] = h;
    w->learned.until[h % WORKER_LEARNED] = worker_now() + WORKER_LEARNED_FOR;
    w->stats.learned++;
    w->learned.any = true;
}
