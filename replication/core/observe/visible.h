/* Up to which position the writer shows every commit. Pure.
 *
 * A replica shows a commit as soon as it has replayed its record, the writer only when the backend that commits has left the
 * list of running transactions: with synchronous replication after a standby's answer, else a moment later. Who reads on a
 * replica and then on the writer could go back in time in between.
 *
 * A sample of the writer tells a snapshot, then a position, then the next transaction id: every commit up to that position is
 * of a transaction below that id. When a snapshot, this or a later one, has nothing running below it, the writer shows every
 * commit up to the position.
 *
 * A transaction that writes for long would hold this back, so a replica is asked: what is in progress on a replica that has
 * replayed a position has not committed up to there. That tells it from a commit that waits for a standby. If none of them has,
 * the writer shows all that was committed up to there before its snapshot, even if the replica replays no further.
 * Where no replica can tell, the writer's wait events can: a backend that waits for its client, a lock or a data file is
 * not committing. */
#ifndef TANIST_CORE_VISIBLE_H
#define TANIST_CORE_VISIBLE_H

#include <stddef.h>
#include <stdint.h>

#include "replication/core/topology.h"

enum { VISIBLE_PENDING_MAX = 32, VISIBLE_XIDS_MAX = 200, VISIBLE_RANGE_MAX = 10000 };

/* What the writer said. */
struct visible_sample {
    usec_t sent_at, received_at;
    lsn_t flush_lsn;
    uint64_t next; /* the next transaction id, read behind flush_lsn; 0: not known */
    /* Of the snapshot, which is older than flush_lsn. It may also lie above transactions that were seen
     * outside of a commit after flush_lsn was read. */
    uint64_t xmin;
    bool detailed; /* xmax and xids are known, too */
    uint64_t xmax;
    int n_xids;
    uint64_t xids[VISIBLE_XIDS_MAX];
};

struct visible_pending {
    usec_t at; /* all that was flushed before is up to lsn */
    lsn_t lsn;
    uint64_t next;
};

struct visible {
    uint32_t timeline;
    lsn_t lsn; /* every commit up to here is shown, and so is all that was flushed before `at`; */
    usec_t at; /* 0: nothing is known */
    int n;
    struct visible_pending pending[VISIBLE_PENDING_MAX]; /* rising in both */
    /* What replicas may be asked: what ran on the writer below `before`; upto 0: nothing. */
    lsn_t upto, known; /* known: flushed before the snapshot that the ids are of */
    lsn_t flushed;     /* by the newest sample */
    uint64_t before, xmax;
    int n_xids;
    uint64_t xids[VISIBLE_XIDS_MAX];
    /* The newest sample had arrived by this time. */
    usec_t received_at;
};

void visible_reset(struct visible *v, uint32_t timeline);
/* Takes a sample, unless it was sent before the last one had arrived: their order is not known then. */
void visible_take(struct visible *v, const struct visible_sample *s);
/* Returns true if a position has lacked its proof for long, because of a transaction that still runs. */
bool visible_is_held_back(const struct visible *v, usec_t now);

/* "xmin:xmax:xid,xid,..." or "xmin" alone; age is that of transaction id 3 (modulo 2^32). False: not understood. Too many ids
 * are no details. */
bool visible_parse(const char *snapshot, const char *age, struct visible_sample *out);

/* The ids that a replica is to be asked for: "1,2,3" of those below xmax, into out. False: there is nothing to ask. */
bool visible_ask(const struct visible *v, char *out, size_t size);
/* What a replica said. */
struct visible_said {
    bool given;
    uint32_t timeline; /* of what it was asked */
    lsn_t upto, known; /* of what it was asked, as in struct visible */
    lsn_t replayed;    /* and had replayed this before */
    uint64_t ended;    /* the oldest of the ids that is not in progress there; 0: none */
};
void visible_answer(struct visible *v, const struct visible_said *a);
/* Returns true if the answer proves that the writer shows all that the replica showed when it was
 * asked, even a commit that it was still replaying. `replayed` came with the answer. */
bool visible_covers_replica(const struct visible *v, const struct visible_said *a, lsn_t replayed);

#endif
