/* Stand-in locks: while a client runs DDL, control connections hold on the primary the locks that
 * other clients hold on replicas. PostgreSQL then decides whether the DDL waits, and applies
 * lock_timeout, NOWAIT and cancel requests. Without them the DDL would succeed at once, and replay
 * would wait for the reader and then cancel it.
 *
 * Each database with running DDL has a guard, which repeats a round: it visits the workers, reads
 * pg_locks on the replicas, and adjusts the locks on the primary (standins_primary.c).
 *
 * Owner: struct proxy. Manager's thread, except where noted. */
#ifndef TANIST_POOL_STANDINS_H
#define TANIST_POOL_STANDINS_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"

struct pool_group;
struct proxy;
struct standins;
struct worker;

enum { STANDINS_NAMES_MAX = 1024 };

/* What a linked lease has to do with stand-in locks. All zero: nothing. */
struct standins_part {
    /* When its transaction or statement on a replica began. */
    usec_t reads_since;
    /* It runs DDL if this is not NULL. The list is that of core/sql/lock_commands.h. */
    const char *reindexed;
};

struct standins_asker {
    uint32_t slot;
    uint64_t serial;
    usec_t asked_at;
    void (*ready)(struct worker *w, const struct standins_asker *asker);
};

/* Worker's thread. Asks for the locks of the present readers in the group's database. `ready` is
 * called on this worker when they are held or have failed. They are kept
 * while a lease runs DDL. False: nothing was asked. */
bool standins_ask(const struct pool_group *g, const struct standins_asker *asker) MUST_CHECK;

/* Returns owned, or NULL without memory. */
struct standins *standins_new(struct proxy *p) MUST_CHECK;
/* Closes the connections and the timer, while the loop runs. */
void standins_close(struct standins *s);
/* Frees s, which may be NULL, after the loops have ended. */
void standins_free(struct standins *s);

#endif
