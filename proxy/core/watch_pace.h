/* The pause between two runs of a background query (metadata/watch.h). Pure. */
#ifndef TANIST_CORE_WATCH_PACE_H
#define TANIST_CORE_WATCH_PACE_H

#include "replication/base/clock.h"

struct watch_pause {
    /* The first pause counts from the start of a run, the second from its end. */
    usec_t after_success, after_failure;
    /* A query keeps its backend busy for at most the elapsed time divided by this. 0 sets no limit. */
    int duty;
};

/* A zeroed pace allows a run at once. */
struct watch_pace {
    usec_t took, next_at;
};

/* Returns the pace that follows a run from sent_at until now. */
static inline struct watch_pace watch_pace_after(struct watch_pace before,
                                                 const struct watch_pause *pause, usec_t sent_at,
                                                 usec_t now, bool failed)
{
    if (failed && pause->after_failure)
        return (struct watch_pace){.next_at = now + pause->after_failure};
    /* One slow answer says nothing about the catalogs, because it may include a login. */
    const usec_t took = now - sent_at, least = failed ? 0 : pause->after_success;
    const usec_t by_cost = pause->duty * (took < before.took ? took : before.took);
    return (struct watch_pace){took, sent_at + (by_cost > least ? by_cost : least)};
}

#endif
