/* When a probe can leave out a further query, because its first row shows no change. Pure.
 *
 * The details are a primary's walsenders and slots, and any node's pg_hba.conf. A tanist that acts
 * on them always reads them. A passive one (cluster_link.h) reads each when its version in the first
 * row has changed, and otherwise every DETAIL_EVERY, for what no version covers. */
#ifndef TANIST_CORE_DETAILS_H
#define TANIST_CORE_DETAILS_H

#include "observe.h"

enum { DETAIL_EVERY = 10 * USEC_PER_SEC };

enum detail { DETAIL_SENDERS = 0, DETAIL_SLOTS, DETAIL_HBA, DETAIL_NR };

/* The probes that last got each detail of a node. Zeroed: none has. */
struct details {
    struct {
        usec_t sent_at;
        uint64_t version;
    } read[DETAIL_NR];
};

/* Records that the probe with the answer o has got a detail. */
void details_record(struct details *d, enum detail which, const struct observation *o);
/* Records that the caller no longer has a detail. */
void details_forget(struct details *d, enum detail which);
/* Returns true if the recorded detail still holds for the later answer o. The senders' version has
 * no positions, so they need details_senders_rest() too. */
bool details_are_current(const struct details *d, enum detail which, const struct observation *o);
/* Returns true if these walsenders of the primary o cannot have advanced, because they had replayed all its WAL. */
bool details_senders_rest(const struct observe_peers *senders, const struct observation *o);

#endif
