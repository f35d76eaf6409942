/* The last log events of the control plane and everything at notice or above, for SHOW EVENTS. Fed by the log's tap on
 * any thread, read on the manager's; a mutex inside. */
#ifndef TANIST_EVENTS_H
#define TANIST_EVENTS_H

#include "replication/base/table.h"

struct events;

enum { EVENTS_MAX = 1000 };

/* Returns owned, or NULL without memory. Becomes the log's tap; call before other threads run. */
struct events *events_new(void);
/* No other thread may log any more. */
void events_free(struct events *ev);
/* time, level, event, cluster, node, message, id (a number that grows, also over a restart); oldest first. Returns owned, NULL without memory.
 * Only events with a larger id are listed. */
struct table *events_after(struct events *ev, int64_t id);
int64_t events_last(struct events *ev); /* id; 0: there are none */

#endif
