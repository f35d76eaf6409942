/* What nobody uses any more costs nothing: groups without clients give up their catalog, and are forgotten in the end. Worker's
 * thread. */
#ifndef TANIST_POOL_POOL_REST_H
#define TANIST_POOL_POOL_REST_H

#include "replication/base/clock.h"

struct worker;

/* From the janitor, every second. */
void pool_groups_rest(struct worker *w, usec_t now);

#endif
