/* Times of clients: queries, transactions, idleness (for waits, see context/wait.h). No client has a timer: the worker's janitor checks a
 * bounded number of clients at each tick, in turn. */
#ifndef TANIST_CLIENT_TIMEOUTS_H
#define TANIST_CLIENT_TIMEOUTS_H

#include "replication/base/clock.h"

struct worker;

/* From the janitor. Checks some clients at each call, and all of them within a few calls. */
void client_timeouts_tick(struct worker *w, usec_t now);

#endif
