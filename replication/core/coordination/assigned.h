/* The primary, if any, that a member publishes to its workers from the shared state (coord.h). Pure. */
#ifndef TANIST_CORE_ASSIGNED_H
#define TANIST_CORE_ASSIGNED_H

#include "coord.h"

struct assigned {
    const struct coord_state *state;
    const struct view *view;
    const struct decide_memory *memory; /* a follower's: of the state's record */
    const struct topology *last;        /* what was published before */
    bool drained;                       /* our workers have drained `last` */
    bool decides;
    const char *wanted; /* the primary that we proposed as the leader, */
    uint64_t epoch_min; /* ... and the epoch that it shall have */
};
/* Sets the fields writer, holding, announced and epoch_min of *what. */
void assigned_publish(const struct assigned *a, struct decide_publish *what);

/* Returns true if the state names another primary than the failover knows, which began while that assignment was on its way to
 * etcd. Its first step would record the previous primary. */
bool assigned_overtakes(const struct coord_state *s, const struct decide_memory *of_run);

#endif
