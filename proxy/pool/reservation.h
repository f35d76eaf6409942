/* Keeps a sequence's number for the first currval() or lastval() of a pool. Worker's thread.
 *
 * Those functions need the backend that drew the number. Once a pool has seen such a call, its
 * writers are pinned. Until then, a session that has drawn a number gives its connection back, but
 * reserves it up to its next query. Other clients take another connection, or open one.
 *
 * A program that asks after a statement does so every time. So a statement that was followed by
 * something else NUMBER_UNASKED_MAX times reserves nothing, and costs its pool no connections. */
#ifndef TANIST_POOL_RESERVATION_H
#define TANIST_POOL_RESERVATION_H

#include <stdint.h>

struct lease;
struct pool_group;
struct server;

enum {
    /* A session that asks for its number does so within this time. Even a full pool waits for it. */
    NUMBER_ASKED_WITHIN_MS = 50,
    NUMBER_UNASKED_MAX = 8,
    /* Statements are told apart by a hash. Slot 0 stands for none. */
    RESERVATION_SLOTS = 1024
};

/* The part of a lease. Both members are slots. */
struct reservation {
    /* The running transaction has drawn a number by this statement. */
    uint16_t drawn;
    /* lease.last is reserved because of this statement. */
    uint16_t held;
};

/* Notes that the running transaction draws a number. key is a hash of the statement. */
void reservation_note(struct lease *l, const struct pool_group *g, uint64_t key);
/* Reserves the connection of a transaction that has ended, if it has drawn a number. */
void reservation_begin(struct lease *l);
/* Ends a reservation whose session has not asked. One must be held. */
void reservation_end(struct lease *l, struct pool_group *g);

/* Returns true if another lease than l has reserved the connection. l may be NULL. */
bool reservation_excludes(const struct server *s, const struct lease *l);
/* Returns true if l, which waits, cannot have the connection yet: its session may be about to ask,
 * or a login will serve l. l is NULL for the clients of another worker. */
bool reservation_delays(const struct server *s, const struct lease *l);

#endif
