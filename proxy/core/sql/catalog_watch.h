/* When a database is asked about its catalog: while somebody uses it, and only for a reason. Pure. */
#ifndef TANIST_CORE_CATALOG_WATCH_H
#define TANIST_CORE_CATALOG_WATCH_H

#include <stdbool.h>

#include "replication/base/clock.h"

/* A catalog that was known to be right so long ago must be looked at before it is used again. */
#define CATALOG_WATCH_FRESH (30 * USEC_PER_SEC)

struct catalog_watch {
    usec_t used_at;    /* a session used the database then, or wanted to */
    usec_t checked_at; /* it was asked last, or known to be as it was; 0: never */
    usec_t loaded_at;  /* 0: never */
    usec_t took;       /* to load it last, or to fail */
    unsigned failures; /* in a row */
    unsigned vain;     /* questions in a row, for names that were missed, that found nothing new */
    bool awaited;      /* a worker has no catalog of it */
    bool changed;      /* a command that came through the port may have changed it */
    bool missed;       /* a session names a function that it has not got */
    bool moved;        /* rows of the database have changed, in whatever table */
};

/* Is it to be asked whether its catalog has changed? */
bool catalog_watch_due(const struct catalog_watch *w, usec_t now);
/* Not for each of many commands, nor so often that a node does little else: a big catalog takes seconds. */
bool catalog_watch_may_load(const struct catalog_watch *w, usec_t now);
/* Is it right, as far as anybody can know? */
bool catalog_watch_is_fresh(const struct catalog_watch *w, usec_t now);
/* Has nobody used the database for long? */
bool catalog_watch_is_over(const struct catalog_watch *w, usec_t now);

#endif
