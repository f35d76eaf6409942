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
 * The gate goes first, so a read that is bound to differ costs no replica anything. Parse does
 * not lock partitions or the tables within functions, so such reads get no gate. LOCK TABLE
 * would be no substitute: it fails on column grants and misses the tables of policies. */
#ifndef TANIST_CLIENT_GATED_READS_H
#define TANIST_CLIENT_GATED_READS_H

#include "proxy/core/route/gate.h"

struct client;

/* Returns true if the inspected batch is one read that is worth a gate, and that the rule covers. */
bool gated_reads_pays(const struct client *c);
/* Returns true if its statement is known to end soon. */
bool gated_reads_is_brief(const struct client *c);

/* Collects the gate for that batch, which is the head of the view. False: no room. */
bool gated_reads_send_gate(struct client *c) MUST_CHECK;
/* Returns true if the answered gate leaves a chance that a replica has the same rows. */
bool gated_reads_open(struct client *c) MUST_CHECK;
/* Collects the BEGIN and the position queries for the linked replica. False: no room. */
bool gated_reads_send_begin(struct client *c) MUST_CHECK;
/* Applies the rule to what is known. With GATE_PENDING it asks to be woken by the WAL stream. */
enum gate_verdict gated_reads_judge(struct client *c);
/* Returns until when the verdict is worth waiting for. */
usec_t gated_reads_deadline(const struct client *c);

/* Adds the answered batch of a transaction to the history of its statement. */
void gated_reads_learn(struct client *c);
/* Records there that a loan of the batch was in vain. */
void gated_reads_missed(struct client *c);
/* Frees what the transaction has kept of its last gate. */
void gated_reads_forget(struct client *c);

#endif
