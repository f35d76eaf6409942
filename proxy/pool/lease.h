/* A lease: somebody waits for a server connection, and then has it for itself until it gives it back. Pools know no more of whom
 * they serve than this: a client, or a replication client, embeds a lease and hands in a table of functions that tell it what
 * happens. Worker's thread. */
#ifndef TANIST_POOL_LEASE_H
#define TANIST_POOL_LEASE_H

#include <stdbool.h>

#include "replication/base/clock.h"
#include "replication/base/list.h"
#include "proxy/core/poolpolicy.h"
#include "standins.h"

struct err;
struct lease;
struct limit;
struct pool;
struct server;
struct writer;

/* How well a free connection suits: not at all, or so well that no other one needs to be looked at. */
enum { LEASE_UNFIT = 0, LEASE_BEST = 100 };

struct lease_ops {
    int (*suits)(const struct lease *l, const struct server *s);
    /* It stands in a queue now; it has left it. */
    void (*waits)(struct lease *l);
    void (*waited)(struct lease *l);
    /* A connection is its own now: at once, and, behind it, to whoever has waited for it. */
    void (*linked)(struct lease *l, struct server *s);
    void (*granted)(struct lease *l, struct server *s);
    /* It cannot have one there: it chooses again (e NULL), or hears why. */
    void (*refused)(struct lease *l, const struct err *e);
    /* A node with max_in_flight may have a place: it chooses again before this returns. Called only from a timer. */
    void (*has_room)(struct lease *l);
    /* The start-up packet of a connection that is made for it alone (struct pool_group.replication); else NULL. */
    void (*startup)(const struct lease *l, const struct server *s, struct writer *w);
    /* Bytes of an answer are there; and more can be sent. */
    void (*readable)(struct lease *l, struct server *s);
    void (*writable)(struct lease *l, struct server *s);
    /* The connection is broken, and this closes it. aborted: the server itself said, before it completed anything, that it ends
     * (FATAL), so nothing was committed. */
    void (*lost)(struct lease *l, struct server *s, const struct err *e, bool aborted);
    /* It keeps the connection only in case that it asks for its currval(): for so long it has not used it, or -1 if it needs it.
     * And: others need it more. */
    usec_t (*spares)(const struct lease *l, usec_t now);
    void (*give_back)(struct lease *l);
    /* What it does with its connection; and its request waits for a lock. Both may be NULL. */
    struct poolpolicy_use (*use)(const struct lease *l);
    void (*blocked)(struct lease *l);
    /* May be NULL. */
    struct standins_part (*standins_part)(const struct lease *l);
    /* An administrator has ended its home (home.h). */
    void (*home_ended)(struct server *s);
    /* The connection is not there any more, nor will there be another one: its pool ends, or it was made for one lease. */
    void (*ended)(struct lease *l, struct server *s, const char *why);
};

/* Whether it has looked for a home (home.h), for which a connection is all that it wants. */
enum lease_homing { HOMING_NOT_YET = 0, HOMING, HOMING_DONE };

struct lease {
    const struct lease_ops *ops;
    struct list_node node; /* in the queue `in`; NULL: it does not wait */
    struct list *in;
    struct pool *at;     /* whose queue that is; NULL: it waits for something else */
    usec_t since;        /* it stands there */
    usec_t asked_at;     /* its request began to wait, on whatever nodes; 0: it does not wait */
    struct limit *place; /* that it has on a node with max_in_flight, until a server has it */
    struct server *home; /* home.h; NULL: none */
    struct server *last; /* that it had, and nobody since; NULL: none */
    enum lease_homing homing;
    /* When its request first found no node to wait at; 0: never. */
    usec_t held_at;
};

void lease_wait(struct lease *l, struct list *queue);
/* Does nothing if it does not wait. */
void lease_leave(struct lease *l);
/* Returns when its request began to wait for anything; 0: it has not waited. */
static inline usec_t lease_waits_since(const struct lease *l)
{
    return l->held_at ? l->held_at : l->asked_at;
}
/* Ends the time that counts against query_wait_timeout. The next lease_wait begins it anew. */
static inline void lease_stop_queue_clock(struct lease *l)
{
    l->asked_at = 0;
}
/* Ends that time and the one that counts against client_hold: the request is sent or answered. */
static inline void lease_stop_clock(struct lease *l)
{
    l->asked_at = l->held_at = 0;
}
/* Before it or its last server ends. NULL is fine. */
void lease_forget_last(struct lease *l);

#endif
