/* Times how long leases hold the server connections of a pool, and asks the pool's window (core/pool_window.h) who may have one.
 * Worker's thread. */
#ifndef TANIST_POOL_HOLDS_H
#define TANIST_POOL_HOLDS_H

#include <stddef.h>

struct pool;
struct server;

/* The kinds differ in how long a hold counts against the window. */
enum hold_kind { HOLD_ALONE = 0, HOLD_SHARED, HOLD_KINDS };

/* A hold begins when s is linked. It ends at the latest when s is linked no longer; a second holds_end does nothing. */
void holds_begin(struct server *s, enum hold_kind kind);
void holds_end(struct server *s);
/* Begins the hold of a linked connection anew, because the reads of several clients are sent on it. */
void holds_share(struct server *s);

/* Returns true if another lease may have an idle connection now. */
bool holds_admit(struct pool *p);
/* Returns how many logins may be under way now. */
size_t holds_logins(struct pool *p);

#endif
