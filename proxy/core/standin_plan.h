/* Which control connection holds which stand-in lock (pool/standins.h). Pure.
 *
 * A transaction can only release all its locks at once, and nobody can take a lock ahead of a
 * session that already waits for it. So relations with different readers get different connections
 * while there are enough, and the locks that are still needed pass to a spare connection before
 * their transaction ends. */
#ifndef TANIST_CORE_STANDIN_PLAN_H
#define TANIST_CORE_STANDIN_PLAN_H

#include <stdint.h>

#include "replication/base/clock.h"

enum { STANDIN_CONNECTIONS = 6, STANDIN_RELATIONS_MAX = 4096 };

/* What the primary has said about a relation in this round. */
enum standin_state {
    /* It is gone, or needs no lock. */
    STANDIN_IGNORED = 0,
    STANDIN_LOCKABLE,
    /* The current STANDIN_LOCK step is for it. */
    STANDIN_CHOSEN,
    STANDIN_TRIED,
    /* A session holds a conflicting lock, or waits for one. */
    STANDIN_CONTENDED
};

struct standin_relation {
    uint32_t oid;
    enum standin_state state;
    /* Bit i: connection i holds it. */
    unsigned held_by;
    /* A checksum of its readers; 0: it has none. */
    uint64_t readers;
    /* Since when a session is known to wait for it; 0: none does. */
    usec_t awaited_at;
};

/* All zero is an empty plan. */
struct standin_plan {
    int n;
    /* Sorted by OID. */
    struct standin_relation relations[STANDIN_RELATIONS_MAX];
};

struct standin_step {
    enum { STANDIN_DONE = 0, STANDIN_LOCK, STANDIN_RELEASE } kind;
    int connection;
};

/* Begins a round: forgets the relations that are not held, and the readers of the others. */
void standin_plan_begin(struct standin_plan *p);

/* Adds the readers of a relation on one replica, of which the first began at `oldest`. Readers that
 * came behind a waiting session do not count, or it might wait for ever. False: the plan is full. */
bool standin_plan_read(struct standin_plan *p, uint32_t oid, uint64_t readers, usec_t oldest);

/* Returns the entry of a relation, or NULL. */
struct standin_relation *standin_plan_find(struct standin_plan *p, uint32_t oid);

/* Returns the next step. Bit i of `usable`: connection i is open, or may be opened. The caller sets
 * held_by after a lock, and calls standin_plan_released after a release. */
struct standin_step standin_plan_next(struct standin_plan *p, unsigned usable);

/* Takes in that a connection holds nothing any more. What was chosen for it is chosen again. */
void standin_plan_released(struct standin_plan *p, int connection);

#endif
