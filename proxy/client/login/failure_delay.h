/* auth_failure_delay: a client's password is checked only when core/throttle.h gives it a token. One table serves all workers, under
 * a mutex. Functions that take a client are for its worker's thread, and need client.login. */
#ifndef TANIST_CLIENT_FAILURE_DELAY_H
#define TANIST_CLIENT_FAILURE_DELAY_H

#include <stdint.h>

#include "replication/base/list.h"
#include "proxy/core/throttle.h"

struct client;
struct failure_delay;

enum delay_state {
    DELAY_NONE = 0, /* no password has come, or the login has settled its token */
    DELAY_QUEUED, /* the password waits behind checks without a verdict, or for a place to be held in */
    DELAY_HELD,    /* the password waits because of failures; the login is counted as waiting */
    DELAY_CHECKING /* the login has its token, and has failed unless it says otherwise */
};

/* A login's part; zero at first. */
struct login_delay {
    enum delay_state state;
    struct throttle_keys keys;
    usec_t held_at;
    struct throttle_token token;
    /* Linked in DELAY_QUEUED and DELAY_HELD. */
    struct list_node node;
    struct client *client;
};

/* Returns NULL without memory or random numbers. */
struct failure_delay *failure_delay_new(void);
/* After the last client was freed. NULL is fine. */
void failure_delay_free(struct failure_delay *d);

/* To be called before a message that proves a password is used. False: the client was refused, or the message must stay in
 * client.in; it is offered again when a token of its address ends, and by the janitor while failure_delay_holds(). */
bool failure_delay_admits(struct client *c);
/* Returns whether the client's password waits for its token, or its refusal is held back.
 * client.login may be NULL. */
bool failure_delay_holds(const struct client *c);
/* The client is authenticated. */
void failure_delay_on_success(struct client *c);
/* The login ends without a verdict on its password, by no fault of the client. */
void failure_delay_refund(struct client *c);
/* The login is about to be freed. A token that was not given back counts as a failure, unless a node is still judging. */
void failure_delay_end(struct client *c);

/* Returns whether this user's password has recently been right at the client's address. Only such a client may learn that the
 * role exists, for instance from a cache that answers faster. */
bool failure_delay_knows(struct client *c);

/* Returns true if the running check follows repeated failures, so that a refusal is to be held back.
 * That keeps clients with an outdated password from using up the tokens. client.login may be NULL. */
bool failure_delay_holds_refusal(const struct client *c);

/* Counts a refusal, and returns whether to log it. *left_out: the refusals that were not logged since the last one that was. */
bool failure_delay_on_refusal(struct client *c, uint64_t *left_out);

struct failure_counts {
    uint64_t failed, delayed;
};
/* Any thread. */
struct failure_counts failure_delay_counts(struct failure_delay *d);

#endif
