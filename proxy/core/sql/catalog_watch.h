/* When a database is asked about its catalog: while a client uses it, and only for a reason. Pure. */
#ifndef TANIST_CORE_CATALOG_WATCH_H
#define TANIST_CORE_CATALOG_WATCH_H

#include "replication/base/clock.h"

/* A catalog that was known to be right so long ago must be looked at before it is used again. */
#define CATALOG_WATCH_FRESH (30 * USEC_PER_SEC)

struct catalog_watch {
    usec_t used_at;    /* a session used the database then, or wanted to */
    usec_t checked_at; /* it was asked last, or known to be as it was; 0: never */
    usec_t loaded_at;  /* 0: never */
    usec_t took;       /* to load it last, or to fail */
    unsigned failures; /* in a row */
    unsigned vain;     /* queries in a row, for names that were missed, that found nothing new */
    bool awaited;      /* a worker has no catalog of it */
    bool changed;      /* a command that came through the port may have changed it */
    bool missed;       /* a session names a function that it has not got */
    bool moved;        /* rows of the database have changed, in whatever table */
    /* The stream has brought a commit that may have been DDL, and no further one for a while. */
    bool doubted;
    /* The catalog is not known to have all DDL that the WAL stream has brought. */
    bool behind_stream;
    /* That alone causes no load before this moment, which all databases of a cluster share. */
    usec_t stream_load_at;
    /* The pauses that the loads of this database have earned are over at this moment. */
    usec_t paused_until;
    /* This counts the loads in a row that may lack a commit which was in the WAL before them. */
    unsigned too_early;
    /* The last load had this many rows. */
    int n_rows;
};

/* Is it to be asked whether its catalog has changed? */
bool catalog_watch_due(const struct catalog_watch *w, usec_t now);
/* Records a load that has succeeded now, and has lasted w->took. */
void catalog_watch_loaded(struct catalog_watch *w, usec_t now);
/* Returns true if the pause after the last load is over. A short pause lets many commands share a
 * load. Beyond a burst of about ten seconds, the pause is at least four times as long as the load,
 * because a large catalog takes seconds. */
bool catalog_watch_may_load(const struct catalog_watch *w, usec_t now);
/* Returns the moment from which catalog_watch_may_load() holds. */
usec_t catalog_watch_load_at(const struct catalog_watch *w);
/* Returns the cluster's next stream_load_at, after a load that has ended now. Beyond a burst of ten
 * seconds, the short loads that the stream causes keep one backend busy for a quarter of the time. */
usec_t catalog_watch_charge(usec_t stream_load_at, usec_t took, usec_t now);
/* Returns whether the next load is worth waiting for a replica. A small one holds its snapshot too
 * briefly to hinder VACUUM on the primary. */
bool catalog_watch_prefers_replica(const struct catalog_watch *w);
/* Is it right, as far as anybody can know? */
bool catalog_watch_is_fresh(const struct catalog_watch *w, usec_t now);
/* Has nobody used the database for long? */
bool catalog_watch_is_over(const struct catalog_watch *w, usec_t now);

/* Has a replica with these times (struct topo_node) replayed the code that was committed before code_at? */
bool catalog_watch_replayed(usec_t code_at, usec_t fresh_at, usec_t complete_at);

#endif
