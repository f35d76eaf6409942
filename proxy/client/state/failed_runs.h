/* The crashes and host errors in a read's earlier runs, which decide where and when it may run
 * next. The record lasts until the client has its answer. Worker's thread.
 *
 * After a crash, the read that caused it and the other reads of that server all run again. If they
 * ran side by side, all would lose a second server, and none would be answered
 * (core/commit/crashes.h). So a read that is probably not the cause waits for its turn: until no
 * other second run is under way in its cluster. A wrong guess costs time or that read's answer, but
 * never a third server. */
#ifndef TANIST_CLIENT_FAILED_RUNS_H
#define TANIST_CLIENT_FAILED_RUNS_H

#include "client.h"

/* A read waits at most this long for its turn. */
enum { SECOND_RUN_WAIT = 10 * USEC_PER_SEC };

/* Records what the server's last message says about a crash. Call it before the connection is
 * reported as lost. */
void failed_runs_note_sign(struct client *c, enum crash_sign sign);
/* Records the loss of the linked connection s, for the client and the reads that are pipelined
 * after its own. */
void failed_runs_on_lost(struct client *c, const struct server *s, const struct err *e);

/* Call this when a batch is about to run again after its server was lost. Returns true if the batch must wait for its
 * turn. */
bool failed_runs_must_wait(struct client *c);
/* Returns true while a read in WAIT_SECOND_RUN must go on waiting for its turn. */
bool failed_runs_awaits_turn(struct client *c, usec_t now);
/* Counts the read among the cluster's running second runs, unless it is counted already. Call it
 * when the wait for its turn is over. */
void failed_runs_begin_turn(struct client *c);
/* Returns the nodes that have crashed under the read or during its wait, as bits. The read should
 * use them only if no other node can serve it. */
uint64_t failed_runs_crashed_nodes(const struct client *c);

/* Records an error of the linked replica. A later fault never replaces a recorded full disk. */
void failed_runs_on_fault(struct client *c, enum host_fault fault, struct slice message);
/* Returns true if the read is leaving its replica because of a full disk. Only the first call does
 * so. */
bool failed_runs_leaves_disk(struct client *c);
/* Returns true if the read has met a full disk, so that it must not run on the primary. */
static inline bool failed_runs_met_full_disk(const struct client *c)
{
    return UNLIKELY(c->failed.fault >= HOST_FAULT_DISK_FULL);
}

/* Clears the record when the batch is answered. If the primary has answered a read that failed on a
 * replica, that replica is first reported as faulty. */
void failed_runs_on_answer(struct client *c);
/* Clears the record, because the request is over. */
void failed_runs_forget(struct client *c);

#endif
