/* The shell of the rule for fresh reads (core/route/cutoff.h). It fixes a read's demand, gathers
 * what is known of the WAL, and requests what is missing. Worker's thread.
 *
 * These are the cutoffs, each with the levels or statements that it applies to:
 *
 * - the session's minimum LSN, its last use of the primary, a token, a notification: every level
 *   but eventual.
 * - the read's arrival: global, and acknowledged unless consistency_scope is local.
 * - the last write to its tables through this process, and the last one that the stream has
 *   brought: acknowledged.
 * - the session's last read on a replica, with the tables read there: a statement on the
 *   primary, which may show a commit later than a replica.
 *
 * A use of the primary also covers the commits that it shows before their flush
 * (replication/core/shown.h).
 *
 * The manager samples the WAL positions of all nodes; an eligible replica that was seen behind
 * is asked again every 100 ms. */
#ifndef TANIST_CLIENT_FRESH_READS_H
#define TANIST_CLIENT_FRESH_READS_H

#include "proxy/core/route/eligible.h"

struct client;

/* Fixes in c->reads the tables and the demand of the inspected batch, which had arrived by `arrived`.
 * is_read says that a replica may run the batch. */
void fresh_reads_begin(struct client *c, usec_t arrived, bool is_read);
/* Returns true if the cutoffs were fixed for all tables of the read. A batch is inspected again
 * after a wait, when a new catalog or a reload may have changed its class. */
bool fresh_reads_cover_batch(const struct client *c);
/* Adds to *in what is known of the WAL, and bounds the session's last use of the primary by it.
 * in->topo must not be NULL. is_read is that of fresh_reads_begin. */
void fresh_reads_facts(struct client *c, struct eligible_in *in, bool is_read);
/* Returns the batch's demand, as it can be proven while the primary can or cannot serve the batch.
 * The caller must complete it by demand_place. */
struct demand fresh_reads_demand(const struct client *c, const struct eligible_in *in);

/* Requests the position of the primary and the progress of the stream that *s lacks, if any. */
void fresh_reads_request(struct client *c, const struct shortfall *s);
/* Requests all that can end the wait of a batch. */
void fresh_reads_await(struct client *c, const struct eligible_in *in, const struct eligible *e);

/* Records a decision in c->reads, and requests what its wait needs. c->route_reason must be set. */
void fresh_reads_routed(struct client *c, const struct eligible_in *in, const struct eligible *e,
                        const struct route_out *out);
/* Takes in that the linked backend's replica had replayed `lsn` before it ran the read. 0 says nothing. */
void fresh_reads_reached(struct client *c, lsn_t lsn);
/* Returns true if each read of the session sends a position query, and the WAL stream runs.
 * Requesting a sample in advance then saves no query. */
bool fresh_reads_always_ask(const struct client *c);
/* Extends c->reads.confirm_by, up to client_hold, if that has passed while the primary is being
 * asked for its position. A slow primary would otherwise get every read. */
void fresh_reads_prolong(struct client *c, usec_t now);

enum confirmation { CONFIRM_PENDING = 0, CONFIRM_YES, CONFIRM_NO };
/* Checks an unconfirmed read again, by how far its node was before it ran the read, and requests what is
 * pending. CONFIRM_YES is final. */
enum confirmation fresh_reads_confirm(struct client *c, usec_t now);

/* Returns true if other tanists and the WAL stream run, and an unconfirmed read on a replica waits only for the
 * primary's position at its arrival. */
bool fresh_reads_lack_only_position(struct client *c, usec_t now);
/* Returns the primary's positions, or NULL while none may be used. The worker must have a topology. */
const struct positions *fresh_reads_primary(const struct client *c, usec_t now);

/* Fails the batch of a session for which freshness_is_lost holds. The client may be closed then. */
void fresh_reads_report_loss(struct client *c);
/* If the batch goes to the primary, ends the duty to wait until that shows what the session has read
 * on replicas. */
void fresh_reads_record_past(struct client *c, const struct eligible_in *in,
                             const struct eligible *e, const struct route_out *out);
/* Counts and reports a read that the replicas' positions have admitted in place of the primary's. */
void fresh_reads_fall_back(struct client *c);
/* Records the tables that the answered batch has read on a replica. It precedes freshness_replica. */
void fresh_reads_saw(struct client *c);

#endif
