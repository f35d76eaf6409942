/* The recent WAL positions of one node, in one life and on one timeline. Pure.
 *
 * A position bounds what happened before it was asked for. The first one that was asked for after
 * a moment is therefore the lowest known bound for that moment. Older positions are kept at wider
 * intervals, so the bound of a moment may rise with its age, but it always remains a bound. */
#ifndef TANIST_CORE_POSITIONS_H
#define TANIST_CORE_POSITIONS_H

#include <stddef.h>
#include <stdint.h>

#include "replication/core/topology.h"

enum { POSITIONS_MAX = 128 };

struct position {
    /* The query was sent after this moment. */
    usec_t asked_at;
    /* This is the flush position of the primary, or the replay position of a replica. */
    lsn_t lsn;
    /* The last record that the primary had inserted ends here. On a replica it equals lsn. */
    lsn_t inserted;
    /* This is zeroed for a replica. */
    struct shown shown;
    /* The node had reached `inserted` by this moment. */
    usec_t reached_at;
};

/* A zeroed history is empty. */
struct positions {
    int64_t incarnation;
    uint32_t timeline;
    uint32_t n;
    /* They are ordered by their moments. */
    struct position all[POSITIONS_MAX];
};

/* Adds a position, which may have been asked for before others that were added earlier. */
void positions_add(struct positions *h, struct position p);

/* Returns the first position that was asked for after the moment, or NULL. The result is borrowed
 * until the history changes. */
const struct position *positions_after(const struct positions *h, usec_t moment);

/* Returns the end of the WAL that the node is known to have had at the moment, or 0. */
lsn_t positions_reached_by(const struct positions *h, usec_t moment);

/* Returns the position that was asked for last, or NULL. */
static inline const struct position *positions_newest(const struct positions *h)
{
    return h->n > 0 ? &h->all[h->n - 1] : NULL;
}

/* Records are aligned, so one byte more than a record's start is no position of a server. It stands
 * for the unknown end of that record: a replica passes both in one step. */
static inline bool position_is_in_record(lsn_t p)
{
    return p % 8 == 1;
}

/* Returns true if the WAL up to `upto` certainly contains the whole record at position p. WAL is
 * flushed and sent up to the end of a record or of a page. So a position at the end of a page may
 * lie within a record, and an unaligned position always does. */
static inline bool position_covers(lsn_t upto, lsn_t p)
{
    enum { SMALLEST_PAGE = 1024 };
    return upto >= p && (!position_is_in_record(p) || (upto % SMALLEST_PAGE != 0 && upto % 8 == 0));
}

#endif
