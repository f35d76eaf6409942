/* A position up to which the WAL has every commit that the primary shows. Pure.
 *
 * With synchronous_commit = off a commit shows before it is flushed, so a query can give only the insert
 * position as such a bound. But replicas get it late, whenever the last record is one that nobody waits
 * for, such as a heartbeat. So an earlier bound stays valid while no transaction commits, which the
 * snapshots tell. The WAL stream can lower the bound further (proxy/core/route/shown_bound.h). */
#ifndef TANIST_CORE_SHOWN_H
#define TANIST_CORE_SHOWN_H

#include <stdint.h>

/* The statement's snapshot, and behind a space the fate of the highest id that has ended. */
#define SHOWN_SQL                                                                        \
    "pg_catalog.concat(pg_catalog.txid_current_snapshot(), ' ', pg_catalog.txid_status(" \
    "pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) - 1))"

struct shown {
    /* The bound, an LSN. */
    uint64_t upto;
    /* The snapshot's xmax, or 0 if that is not known, and the number of running ids below it. */
    uint64_t xmax;
    uint32_t n_running;
    bool last_aborted;
};

/* Reads the value of SHOWN_SQL, which may be NULL or malformed. The bound is left 0. */
struct shown shown_parse(const char *text);
/* Returns `now` with its bound. The WAL ended at `inserted` after its snapshot. `before` is any other
 * result for the same server, or zeroed. */
struct shown shown_next(struct shown before, struct shown now, uint64_t inserted);

#endif
