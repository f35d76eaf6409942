/* What a read has met in its earlier runs, and where and when it may therefore run next. The record
 * lasts until the client has its answer. Worker's thread.
 *
 * After a crash, the culprit and the other reads of that server all run again. If they ran side by
 * side, all would lose a second server, and none would be answered (core/commit/crashes.h). So a
 * read that is probably innocent waits until no other second run of its cluster is under way. A
 * wrong guess costs time or that read's answer, but never a third server. */
#ifndef TANIST_CLIENT_FAILED_RUNS_H
#define TANIST_CLIENT_FAILED_RUNS_H

#include "client.h"

/* A read waits at most this long for its turn. */
enum { SECOND_RUN_WAIT = 10 * USEC_PER_SEC };

/* Records what the server has said just before its connection is reported as lost. */
void failed_runs_note_sign(struct client *c, enum crash_sign sign);
/* Records the loss of the linked connection s, for the client and the reads that are sent behind it. */
void failed_runs_on_lost(struct client *c, const struct server *s, const struct err *e);

/* Call it when a batch is about to run again after a loss. Returns true if it must wait for its turn. */
bool failed_runs_must_wait(struct client *c);
/* Returns true while it is not the turn of a read in WAIT_SECOND_RUN. */
bool failed_runs_awaits_turn(struct client *c, usec_t now);
/* Counts the second run of a read whose wait is over, unless it is counted already. */
void failed_runs_begin_turn(struct client *c);
/* Returns the nodes that the read should use only if no other can serve it. */
uint64_t failed_runs_crashed_nodes(const struct client *c);

/* Records an error of the linked replica. A full disk is never forgotten for a later fault. */
void failed_runs_on_fault(struct client *c, enum host_fault fault, struct slice message);
/* Returns true, once, if the read leaves its replica because of a full disk. */
bool failed_runs_leaves_disk(struct client *c);
/* Returns true if the read has met a full disk, so that it must not run on the primary. */
static inline bool failed_runs_met_full_disk(const struct client *c)
{
    return UNLIKELY(c->failed.fault >= HOST_FAULT_DISK_FULL);
}

/* Reports a suspected fault if the primary has answered the batch, and forgets all. */
void failed_runs_on_answer(struct client *c);
/* Forgets all, because the request is over. */
void failed_runs_forget(struct client *c);

#endif
