/* How far the clocks of two nodes are apart. Pure.
 *
 * A probe reads a node's clock between two moments of tanist's monotonic clock, which bounds the
 * difference of the two from both sides. The bounds of successive probes are intersected, so a slow
 * probe costs no precision. Bounds widen with their age, because clocks drift. A probe that
 * contradicts them shows that a clock was set, and replaces them. */
#ifndef TANIST_CORE_CLOCK_OFFSET_H
#define TANIST_CORE_CLOCK_OFFSET_H

#include "replication/core/topology.h"

/* The node's clock minus tanist's was within these bounds at the moment `at`. It begins zeroed. */
struct clock_offset {
    struct topo_skew bounds;
    usec_t at;
};

/* A node's clock has shown `clock` between the moments `after` and `before`. */
struct clock_reading {
    usec_t clock, after, before;
};

/* Narrows or replaces the bounds. A reading with a member of 0 is ignored. */
void clock_offset_measure(struct clock_offset *o, struct clock_reading r);

/* Returns the bounds of the node's clock minus the primary's, as of the later of their readings.
 * They are zero if either clock has never been read. */
struct topo_skew clock_offset_skew(const struct clock_offset *node,
                                   const struct clock_offset *primary);

#endif
