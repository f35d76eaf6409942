/* Two nodes that lead to the same server. Pure.
 *
 * A managed service swaps its writer and reader endpoints one after the other, and points the reader endpoint at the primary while
 * there is no replica. Such nodes are one primary, not two. */
#ifndef TANIST_CORE_ALIAS_H
#define TANIST_CORE_ALIAS_H

#include <stdint.h>

#include "replication/core/observe/view.h"

/* Returns true if i and j are different nodes that were last observed on the same server. */
bool alias_of(const struct view *v, int i, int j);

/* Returns the node set `nodes` with one node for each server: `preferred` (-1: none) if it is in the set, else the first. */
uint64_t alias_unique(const struct view *v, uint64_t nodes, int preferred);

/* Returns the healthy node among `primaries` that leads to the server of the announced primary, after the node `announced` has moved
 * to another server; or -1. `start` and `timeline` are those of the announced primary. */
int alias_successor(const struct view *v, uint64_t primaries, int announced, int64_t start,
                    uint32_t timeline);

#endif
