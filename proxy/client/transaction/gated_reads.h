/* The shell of core/route/gate.h: an expensive read of a transaction on the primary runs on a
 * replica, and its answer counts if it is the primary's. Worker's thread.
 *
 * The gate goes to the transaction's backend in place of the read. After its answer the read is
 * lent, or else sent there after all. recovery/unconfirmed.h holds the replica's answer.
 *
 * The gate is a Parse or Describe of the read, which takes its locks, and one query for a
 * snapshot and the insert position. The replica gets two position queries around a new snapshot,
 * and then the read.
 *
 * The gate goes first, so a read that is bound to differ costs no replica anything. LOCK TABLE
 * would be no substitute for the Parse: it fails on column grants and misses the tables of policies.
 *
 * Parse does not lock partitions or the tables within functions. After such a read the replica lists
 * its locks, and the primary takes them without waiting. The answer counts if the stream then shows
 * no DDL up to a second gate. STABLE functions use their statement's snapshot, so the rule holds. */
#ifndef TANIST_CLIENT_GATED_READS_H
#define TANIST_CLIENT_GATED_READS_H

#include "proxy/core/route/gate.h"
#include "proxy/core/route/gate_history.h"

struct client;

/* Takes in that the transaction begins on the primary. */
void gated_reads_on_begin(struct client *c);

/* Collects the gate for the inspected batch, which is the head of the view. False: no room. */
bool gated_reads_send_gate(struct client *c) MUST_CHECK;
/* Returns true if the answered gate leaves a chance that a replica has the same rows. */
bool gated_reads_open(struct client *c) MUST_CHECK;
/* Collects the BEGIN and the position queries for the linked replica. False: no room. */
bool gated_reads_send_begin(struct client *c) MUST_CHECK;
/* Forgets the results from a replica on which the read has failed, so that the same gate can be
 * used with another replica. Returns false if the read was answered in full, after which the gate
 * cannot be used again. */
bool gated_reads_change_replica(struct client *c) MUST_CHECK;
/* Returns true if LOCKED_RELATIONS_SQL must follow the read. */
bool gated_reads_lists_locks(const struct client *c);
/* Takes in that the whole answer has come, with the body of that query's row. A repeated call does nothing. */
void gated_reads_on_answer(struct client *c, struct slice locks);
/* Applies the rule to what is known. A read that lists its locks must be judged again after its answer. With GATE_PENDING it asks to be woken by the WAL stream. */
enum gate_verdict gated_reads_judge(struct client *c);
/* Returns until when the verdict is worth waiting for. */
usec_t gated_reads_deadline(const struct client *c);

/* Returns why the loan was declined, and for how long the replica has worked on one that was not. */
enum loan_refusal gated_reads_refusal(const struct client *c);
usec_t gated_reads_worked(const struct client *c);
/* Frees what the transaction has kept of its last gate. */
void gated_reads_forget(struct client *c);

#endif
