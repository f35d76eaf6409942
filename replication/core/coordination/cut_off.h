/* Whether a member is cut off from the rest of its cluster, so that its clients should connect
 * elsewhere. Pure.
 *
 * A member that cannot write and has no answer from etcd must tell two cases apart. If etcd is away
 * for all, no other member does better, and its clients can still read. If it is on the smaller side
 * of a partition, the others go on without it. Members meet only in etcd and on the primary
 * (coord_failsafe.h), so where neither is possible, the nodes that it reaches tell its side. */
#ifndef TANIST_CORE_CUT_OFF_H
#define TANIST_CORE_CUT_OFF_H

#include "coord.h"

struct cut_off_facts {
    const struct coord *coord;
    const struct view *view;
    const struct decide_memory *memory;
    /* etcd has not answered for `patience`. */
    bool lacks_etcd;
    bool has_write_lease;
    /* Another site has a primary, and its etcd does not tell whether it has taken over. */
    bool suspects_takeover;
    usec_t now;
};

/* It begins zeroed. */
struct cut_off {
    /* Since when the members and nodes in reach are too few; 0: they are not. */
    usec_t apart_since;
    bool is_cut_off;
};

/* Updates *w, and returns w->is_cut_off. Call it at every tick. */
bool cut_off_watch(struct cut_off *w, const struct cut_off_facts *f);

#endif
