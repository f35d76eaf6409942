/* What one of several tanists publishes of the state that they share (coord.h): its writer, or none yet. Pure. */
#ifndef TANIST_CORE_ASSIGNED_H
#define TANIST_CORE_ASSIGNED_H

#include "coord.h"

struct assigned {
    const struct coord_state *state;
    const struct view *view;
    const struct decide_memory *memory; /* a follower's: of the state's record */
    const struct topology *last;        /* what was published before */
    bool drained;                       /* our workers have let go of that */
    bool decides;
    const char *wanted; /* the writer that we asked for, if we decide, */
    uint64_t epoch_min; /* ... and the epoch that it shall have */
};
/* Sets writer, holding and epoch_min. */
void assigned_publish(const struct assigned *a, struct decide_publish *what);

/* A new reign names another writer than the run knows: the run began while that assignment was on its way to the store. Its first
 * step would record the writer before. */
bool assigned_overtakes(const struct coord_state *s, const struct decide_memory *of_run);

#endif
