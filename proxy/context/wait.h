/* The wait of a client: a reason, a place in a queue, and a deadline. A client has one wait at a
 * time. Only wait.c writes these structures, on the worker's thread.
 *
 * A wait is checked from the run queue, when its time has come or something has changed. The table
 * in client/request/wait_reasons.c says what each reason does then. A check may come at any time:
 * a deadline stays in the heap when its wait ends, and serves the client's next waits too. So a
 * client that queues for every request changes the heap once in query_wait_notify.
 *
 * A wait ends in one of two ways. A pool or a rule hands a free connection or slot to the first
 * client of its queue. Other waits are checked from the run queue: after a new snapshot, when a
 * node has room again, and at their deadline. A request that is routed again in vain keeps its
 * place. Limits count for the whole request, so a change of queue does not prolong client_hold.
 *
 * Each worker has one heap of deadlines and one timer. The janitor applies the other time
 * limits: those of running statements, transactions and idle sessions. */
#ifndef TANIST_CONTEXT_WAIT_H
#define TANIST_CONTEXT_WAIT_H

#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "replication/conf/repl_conf.h"
#include "proxy/core/deadline_heap.h"

enum wait_reason {
    WAIT_NONE = 0,
    WAIT_FIRST_PROBE, /* It is not known yet whether the primary offers TLS. */
    WAIT_LOGIN_RULES, /* The rules of pg_hba.conf, or a name that they need, are not known. */
    WAIT_STARTUP,     /* The pool lacks its startup response, its role or its catalog. */
    WAIT_CONNECTION,  /* The pool has no free server connection. */
    WAIT_SHARED_READ, /* The read goes to the server behind that of another client. */
    WAIT_NODE_CAP,    /* The nodes are at their max_in_flight. */
    WAIT_RULE_CAP,    /* The statement's rule is at its max_in_flight. */
    WAIT_NODE,        /* No node may serve the request, most often for lack of a primary. */
    WAIT_REPLICA,     /* No replica is eligible, and when_no_replica says to wait. */
    WAIT_FRESH,       /* No replica is known to have what the read must see. */
    WAIT_REBALANCE,   /* The session needs a sample to choose another replica. */
    WAIT_VISIBLE,     /* The primary does not yet show what the session saw on a replica. */
    WAIT_POSITION,    /* SHOW tanist.floor needs the LSN of the session's last write. */
    WAIT_COMMIT,      /* The outcome of a commit is in doubt. */
    WAIT_TERMINATION, /* A backend was terminated, by an operator or by a shutdown. */
    WAIT_CATALOG,     /* A read was answered, its server is lost, and the catalog is outdated. */
    WAIT_CRASH,       /* The read has lost two servers, and the probes may show crashes. */
    WAIT_SECOND_RUN,  /* After a crash, the read waits for its turn to run again. */

    /* In the following waits the client keeps its server connection. They end if it loses that. */
    WAIT_OWN_REPLICA,     /* The transaction's replica lacks what the batch must see. */
    WAIT_RULE_CAP_LINKED, /* The statement's rule is at its max_in_flight. */
    WAIT_STANDINS,        /* DDL needs the locks of readers on replicas taken on the primary. */
    WAIT_UNCONFIRMED,     /* The read was sent, but its node is not known to have been fresh. */
    WAIT_NR
};

/* The queues that a worker has for each cluster. Pools and rules have queues of their own. */
enum wait_queue {
    QUEUE_HELD = 0,
    QUEUE_SAMPLE,
    QUEUE_NODE_CAP,
    /* Clients in the following queues do not count as waiting in SHOW POOLS. */
    QUEUE_OWN_REPLICA,
    QUEUE_UNCONFIRMED,
    QUEUE_OTHER,
    QUEUE_NR
};

struct wait {
    struct waits *all;
    struct list *queue;
    struct list_node node;
    struct loop_task check;
    /* The wait began at `since`. Only `joined_at` moves when wait_retry queues the client again. */
    usec_t since, joined_at;
    /* A request may wait several times. These are when it was first queued and first held, and
     * when its waits for samples end. Each is 0 until then, and again after wait_reset. */
    usec_t queued_at, held_at, until;
    uint32_t heap_position;
    /* Both are an enum wait_reason: the present one, and that of the request's last hold. */
    uint8_t reason, hold;
    /* The request has had the notice of query_wait_notify. */
    bool notified;
};

struct wait_ops {
    void (*begun)(struct wait *w);
    /* The wait has left its queue, but still has its reason. */
    void (*ended)(struct wait *w);
    void (*check)(struct loop_task *check);
};

/* The waits of a worker. */
struct waits {
    struct loop *loop;
    const struct wait_ops *ops;
    struct list queues[REPL_CLUSTERS_MAX][QUEUE_NR];
    struct deadline_heap heap;
    uv_timer_t timer;
    usec_t timer_at;
};

/* Prepares the zeroed waits of a worker, on its loop. */
void waits_start(struct waits *all, struct loop *loop, const struct wait_ops *ops);
/* Closes the timer and frees the heap, after the last wait_fini. */
void waits_stop(struct waits *all);
/* Makes room for the given total of clients. Returns false without memory. */
bool waits_reserve(struct waits *all, uint32_t clients) MUST_CHECK;

/* Prepares the zeroed wait of a new client. */
void wait_init(struct wait *w, struct waits *all);
/* Ends the wait of a client that is being closed, and all its checks. */
void wait_fini(struct wait *w);

/* Appends the client to a queue, or leaves it there. It must not be in a wait without a server
 * connection already; any other wait ends. */
void wait_begin(struct wait *w, enum wait_reason reason, struct list *queue);
/* Makes a waiting client the first of its queue. */
void wait_go_first(struct wait *w);
/* Ends the wait, if there is one. The caller lets the client go on. */
void wait_end(struct wait *w);
/* Ends the wait only if it has this reason. */
void wait_end_if(struct wait *w, enum wait_reason reason);
/* Ends each wait of a queue and calls `then`, which may end other waits or join the queue again. */
void wait_end_all(struct list *queue, void (*then)(struct wait *w, const void *arg),
                  const void *arg);
/* Ends the wait of a waiting client and calls `attempt`. If that joins the same queue again, the
 * client has kept its place and its waiting time. */
void wait_retry(struct wait *w, void (*attempt)(struct wait *w));

/* Has the client checked no later than `at`, which may be USEC_NEVER. It need not be waiting. */
void wait_check_at(struct wait *w, usec_t at);
/* Has the client checked when the present event is over. */
void wait_check_soon(struct wait *w);
/* Has the first `most` waits of a queue checked in their order, when the present event is over. */
void wait_check_queue(struct list *queue, size_t most);

/* Sets the end of the request's waits for samples, before such a wait begins. 0 removes it. */
static inline void wait_set_until(struct wait *w, usec_t until)
{
    w->until = until;
}
/* Records that the waiting client got its notice. */
static inline void wait_set_notified(struct wait *w)
{
    w->notified = true;
}
/* Forgets the waits of a request that was sent or answered. */
static inline void wait_reset(struct wait *w)
{
    w->queued_at = w->held_at = w->until = 0;
    w->notified = false;
}
/* Returns when the request began to wait for anything, or 0. */
static inline usec_t wait_request_since(const struct wait *w)
{
    return w->held_at ? w->held_at : w->queued_at;
}
/* Returns true if the client waits without a server connection. */
static inline bool wait_is_unlinked(const struct wait *w)
{
    return w->reason != WAIT_NONE && w->reason < WAIT_OWN_REPLICA;
}

#endif
