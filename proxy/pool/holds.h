/* Times how long leases hold the server connections of a pool, and asks the pool's window (core/pool_window.h) who may have one.
 * Worker's thread. */
#ifndef TANIST_POOL_HOLDS_H
#define TANIST_POOL_HOLDS_H

#include <stdbool.h>
#include <stddef.h>

struct pool;
struct server;

/* Call these when s is linked, and when it is linked no longer. */
void holds_begin(struct server *s);
void holds_end(struct server *s);

/* Returns true if another lease may have an idle connection now. */
bool holds_admit(struct pool *p);
/* Returns how many logins may be under way now. */
size_t holds_logins(struct pool *p);

#endif
