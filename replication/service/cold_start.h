/* After a start without the journal that finds no primary: asks node_command what the data
 * directories of the silent nodes say (core/decide/last_primary.h). Manager's loop only. */
#ifndef TANIST_COLD_START_H
#define TANIST_COLD_START_H

#include "replication/core/decide/last_primary.h"

struct cluster;

/* Call about once a second. */
void cold_start_tick(struct cluster *c);
/* Returns false if a primary is remembered or answers, or the nodes have not all been probed.
 * Otherwise fills *out. */
bool cold_start_last_primary(const struct cluster *c, struct last_primary *out);

#endif
