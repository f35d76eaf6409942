/* A lease: its holder waits for a server connection, and then has it for itself until it gives it back. Pools know no more of whom
 * they serve than this: a client, or a replication client, embeds a lease and hands in a table of functions that tell it what
 * happens. Worker's thread. */
#ifndef TANIST_POOL_LEASE_H
#define TANIST_POOL_LEASE_H

#include "replication/base/clock.h"
#include "replication/base/list.h"
#include "proxy/core/poolpolicy.h"
#include "proxy/context/wait.h"
#include "reservation.h"
#include "standins.h"

struct err;
struct lease;
struct limit;
struct params_ref;
struct pool;
struct rule_state;
struct server;
struct writer;

/* How well a free connection suits: not at all, or so well that no other one needs to be looked at.
 * Below LEASE_GLAD it is a second choice (second_choice.h). */
enum { LEASE_UNFIT = 0, LEASE_GLAD = 10, LEASE_BEST = 100 };

struct lease_ops {
    int (*suits)(const struct lease *l, const struct server *s);
    /* Returns the settings that its connection must have logged in with, or NULL. May be NULL. */
    struct params_ref *(*login_settings)(const struct lease *l);
    /* A connection is its own now: at once, and, behind it, to a holder that has waited for it. */
    void (*linked)(struct lease *l, struct server *s);
    void (*granted)(struct lease *l, struct server *s);
    /* It cannot have one there: it chooses again (e NULL), or hears why. */
    void (*refused)(struct lease *l, const struct err *e);
    /* Its wait at a rule's cap has ended, with a slot or because of a reload. */
    void (*admitted)(struct lease *l);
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
    struct poolpolicy_use (*use)(const struct lease *l, const struct server *s);
    void (*blocked)(struct lease *l);
    /* Returns when its transaction began, if that could go on without s, or else USEC_NEVER; and
     * makes it do so (long_readers.h). Both may be NULL. */
    usec_t (*reads_since)(const struct lease *l, const struct server *s);
    void (*yield)(struct lease *l);
    /* May be NULL. */
    struct standins_part (*standins_part)(const struct lease *l);
    /* An administrator has ended its dedicated backend (home.h). */
    void (*dedicated_ended)(struct server *s);
    /* The connection is not there any more, nor will there be another one: its pool ends, or it was made for one lease. */
    void (*ended)(struct lease *l, struct server *s, const char *why);
};

/* Whether it has sought a dedicated backend (home.h), for which a connection is all that it wants. */
enum lease_homing { HOMING_NOT_YET = 0, HOMING, HOMING_DONE };

struct lease {
    const struct lease_ops *ops;
    struct wait wait;
    struct pool *at;              /* see lease_pool */
    struct rule_state *rule_slot; /* the rule of whose max_in_flight it holds a slot, or NULL */
    struct limit *place; /* that it has on a node with max_in_flight, until a server has it */
    struct server *home; /* home.h; NULL: none */
    struct server *last; /* that it had, and nobody since; NULL: none */
    struct reservation reservation;
    enum lease_homing homing;
    /* DDL, which may have the last place (places.h), waits until this lease has a connection. */
    bool needs_no_place;
    /* It wants a connection for a single read or for tanist's own question, so it may pass clients
     * that wait behind sleepers (places.h). */
    bool may_pass;
};

/* Returns the lease of a node in a queue of waits. */
static inline struct lease *lease_at(struct list_node *n)
{
    return LIST_ENTRY(n, struct lease, wait.node);
}
/* Returns the pool in whose queue the lease stands, or NULL. */
static inline struct pool *lease_pool(const struct lease *l)
{
    return l->wait.reason == WAIT_CONNECTION ? l->at : NULL;
}
/* Before it or its last server ends. NULL is fine. */
void lease_forget_last(struct lease *l);

#endif
