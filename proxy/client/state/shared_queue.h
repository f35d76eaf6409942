/* The clients whose reads go to a server in one send (shared_reads.h), and how they part. Worker's thread.
 *
 * The head of a queue is an ordinary client, with client.shared set. The followers wait in the queue with their requests still in
 * client.in. So a follower that is released, cancelled or closed needs no undoing, whether its request was sent or not. */
#ifndef TANIST_CLIENT_SHARED_QUEUE_H
#define TANIST_CLIENT_SHARED_QUEUE_H

#include <stdint.h>

#include "replication/base/list.h"
#include "replication/base/loop.h"

struct catalog_ref;
struct client;
struct params_ref;
struct pool_group;
struct server;
struct worker;

enum shared_state {
    /* The loop's turn is not over, and there is no head yet. */
    SHARED_COLLECTING = 0,
    /* The head is getting a server connection. Clients can still join. */
    SHARED_LINKING,
    /* The server has the requests, and answers the head. */
    SHARED_SENT,
    /* The same, for so long that the next check releases the followers. */
    SHARED_LATE
};

struct shared_queue {
    /* In worker.shared.open before SHARED_SENT, then in worker.shared.sent. */
    struct list_node node;
    struct loop_task task;
    struct worker *w;
    enum shared_state state;
    /* When it was opened; from SHARED_SENT on, when it was sent. */
    usec_t since;
    /* From SHARED_SENT on: when the answer of the present head became due. */
    usec_t head_since;
    /* From SHARED_SENT on: the connection. Valid while there are followers. */
    struct server *server;

    /* What its clients have in common. The pointers are only compared: the clients hold the references. */
    const struct pool_group *group;
    const struct params_ref *params;
    /* They were classified by this catalog. */
    const struct catalog_ref *catalog;
    int node_index;

    /* Leases of the followers, in the order of their requests. */
    struct list followers;
    /* Requests that may still join, and the sum of the best times of those that have. */
    uint32_t room, budget_us;
    /* Answers that the server sends behind the head's. More than there are followers if some have left. */
    uint32_t owed;
    /* The replica had replayed this position before it ran the first of the reads, or 0. */
    uint64_t replayed;
};

/* Prepares the worker's queues and their timer; and closes the timer, after the last client. */
void shared_start(struct worker *w);
void shared_stop(struct worker *w);

/* Returns an empty queue in SHARED_COLLECTING, or NULL without memory. */
struct shared_queue *shared_queue_new(struct worker *w, usec_t now) MUST_CHECK;
/* Appends a follower to a queue that has room and was not sent. */
void shared_queue_add(struct shared_queue *q, struct client *c);
/* Returns the follower whose turn is next. The queue must have one. */
struct client *shared_first_follower(const struct shared_queue *q);
/* Gives a queue in SHARED_COLLECTING its head, and moves it to SHARED_LINKING. */
void shared_queue_lead(struct shared_queue *q, struct client *head);
/* Makes the first follower the head of a queue that was sent. */
void shared_queue_advance(struct client *head, struct client *next, usec_t now);
/* Moves the queue to SHARED_SENT. */
void shared_queue_sent(struct shared_queue *q, struct server *s, usec_t now);
/* Releases the followers and frees the queue. No client may be its head. */
void shared_queue_free(struct shared_queue *q);

/* Takes a follower out of its queue and wakes it. Its request is routed anew, and gets a connection of its own. */
void shared_release(struct client *follower);
/* The same for all followers. Their answers, if any are owed, are never used. */
void shared_release_all(struct shared_queue *q);
/* Lets a client that may have been released join queues again. Its request must be over. */
void shared_may_rejoin(struct client *c);

/* Releases the followers of all queues that were not sent, because the topology that routed them has changed. */
void shared_reroute(struct worker *w);

/* Ends the queue of a head that gives up its connection or its request. Owed answers are entered in the pipeline of its
 * connection, which must then be given back or closed. */
void shared_abandon(struct client *head);

#endif
