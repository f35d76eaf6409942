/* Decides when a probe can skip the query for a detail, because the probe's first row shows that
 * the detail has not changed. Pure.
 *
 * The details are a primary's walsenders, and any node's slots and pg_hba.conf. A tanist that acts
 * on them always reads them. A passive tanist (cluster_link.h) reads a detail when its version
 * number in the first row has changed. It also reads it every DETAIL_EVERY, to catch changes that
 * no version number shows. */
#ifndef TANIST_CORE_DETAILS_H
#define TANIST_CORE_DETAILS_H

#include "observe.h"
#include "observe_slots.h"

enum { DETAIL_EVERY = 60 * USEC_PER_SEC, DETAIL_SLOT_POSITIONS_EVERY = 10 * USEC_PER_SEC };

enum detail { DETAIL_SENDERS = 0, DETAIL_SLOTS, DETAIL_HBA, DETAIL_NR };

/* For each detail of a node, the probe that last read it. Zeroed: none was read. */
struct details {
    struct {
        usec_t sent_at;
        uint64_t version;
    } read[DETAIL_NR];
};

/* Records that a detail was read by the probe whose answer is o. */
void details_record(struct details *d, enum detail which, const struct observation *o);
/* Records that the caller has dropped a detail, so that it must be read again. */
void details_forget(struct details *d, enum detail which);
/* Returns true if the recorded detail still holds for the later answer o. The version numbers of
 * walsenders and slots do not cover their positions, so check the two functions below too. */
bool details_are_current(const struct details *d, enum detail which, const struct observation *o);
/* Returns true if the walsenders' positions cannot have advanced, because their replicas had replayed all WAL of the
 * primary o. */
bool details_senders_rest(const struct observe_peers *senders, const struct observation *o);
/* Returns true if the node has no slots, or if their positions were read less than
 * DETAIL_SLOT_POSITIONS_EVERY before the probe whose answer is o. */
bool details_slots_are_recent(const struct details *d, const struct observe_slots *slots,
                              const struct observation *o);

#endif
