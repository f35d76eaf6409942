/* The result of one step of the request loop (requests.c): the bytes that it has used, or why it could use none. */
#ifndef TANIST_CLIENT_STEP_H
#define TANIST_CLIENT_STEP_H

#include <stddef.h>

enum step_stop {
    /* Nothing stops the client. A function that only checks or prepares returns this too. */
    STEP_GOES_ON = 0,
    /* Nothing was used, but the client's state has changed: the loop inspects the same bytes again. */
    STEP_RESTART,
    /* The client is closed. */
    STEP_CLOSED,
    /* The message or the batch is incomplete. */
    STEP_NEEDS_INPUT,

    /* The client is blocked. Its socket is not read, and the code that ends the wait calls client_wake. */

    /* It stands in a queue: for a server connection, a primary, a WAL position. */
    STEP_QUEUED,
    /* The server must answer what it has got, or take in what is buffered for it. */
    STEP_AWAITS_SERVER,
    /* The client must read the answers that are buffered for it. */
    STEP_AWAITS_CLIENT,
    /* The client keeps its server connection in the following waits. This member has no write lease. */
    STEP_AWAITS_WRITE_LEASE,
    /* The transaction's replica lacks a commit that the batch must see. */
    STEP_AWAITS_REPLICA,
    /* A rule's cap on running statements is reached. */
    STEP_AWAITS_RULE,
    /* DDL waits until the primary has the locks of the readers on replicas. */
    STEP_AWAITS_READER_LOCKS
};

struct step {
    /* Bytes of the view. Positive exactly with STEP_GOES_ON. */
    size_t used;
    enum step_stop stop;
};

/* The two results of a step: it has used n > 0 bytes, or it stops. */
static inline struct step step_used(size_t n)
{
    return (struct step){.used = n};
}

static inline struct step step_stops(enum step_stop why)
{
    return (struct step){.stop = why};
}

/* Returns true if the client's socket is not to be read until the client is woken. */
static inline bool step_blocks(enum step_stop why)
{
    return why >= STEP_QUEUED;
}

#endif
