/* What a probe sees of a node. PostgreSQL shows less than the truth of pgmodel.c, and shows it late.
 *
 * Each row says when a field of struct observation is stale, zero or missing, and names the function in PostgreSQL's source that
 * makes it so. tests/t/308_probe_facts.t asserts the rows with a star on real servers.
 *
 *   timeline           * A primary's is exact. A replica's is that of its receiver. Without one it is that of the control file, which
 *   control_timeline     follows only when a page is written out or a restartpoint is due (UpdateMinRecoveryPoint).
 *                      * A receiver asks for the next timeline only when replay has reached the fork (WaitForWALToBecomeAvailable).
 *   IDENTIFY_SYSTEM    * It names the timeline of the last replayed record, and needs REPLICATION (GetStandbyFlushRecPtr).
 *   replay_lsn         * After a crash it goes back to the control file's position, and logins work from there on
 *                        (CheckRecoveryConsistency).
 *   unread_wal         * A replica asks for a stream only after it has replayed its own WAL (WaitForWALToBecomeAvailable).
 *   receive_lsn        * It is missing until then. The first stream of a postmaster or a timeline begins with the start of a segment,
 *                        and so behind replay (RequestXLogStreaming). It stays when the receiver ends.
 *   torn_lsn             A walsender sends whole pages of a long record, so the received WAL can end within one (XLogSendPhysical).
 *                        A crash forgets that position.
 *   streaming          * It stays true while the sender is silent, until wal_receiver_timeout. A receiver that has logged in shows it,
 *   message_age          with a new age, even if its request is then refused (WalReceiverMain).
 *   latest_end_lsn       It is that of the last message, which may have come from an earlier sender (ProcessWalSndrMessage).
 *   replay_paused      * A restart ends a pause (XLogRecoveryShmemInit).
 *   insert_lsn           It can be ahead of flush_lsn, and a crash drops the difference (XLogBackgroundFlush).
 *   start_xid          * Both are missing after the next checkpoint, and after a promotion (CreateCheckPoint).
 *   start_checkpoint
 *   recovered_lsn      * It is missing after a clean stop (pg_last_wal_replay_lsn).
 *   promoted_lsn       * It is missing after a restart (pg_last_wal_receive_lsn).
 *   lineage              It is missing if the role may not call pg_read_file().
 *   peers              * The row of a replica whose host has vanished stays until wal_sender_timeout (WalSndCheckTimeOut).
 *
 * The other fields are exact when the server reads them, and port_probe.c delays the answer. postmaster_start is only compared for
 * equality. A backend takes new settings before its next statement (PostgresMain); walsenders may be late, see sim_pg_set_sync(). */
#ifndef TANIST_SIM_PROBEMODEL_H
#define TANIST_SIM_PROBEMODEL_H

#include "replication/core/observe/replica_timeline.h"

struct sim;
struct sim_node;

/* What a server keeps in its control file and in shared memory, as far as probes show it. */
struct sim_shown {
    /* The control file's minRecoveryPoint. */
    lsn_t min_recovery;
    /* The server writes out pages, or makes checkpoints, during the run. */
    bool busy;
    /* A replica replays its own WAL at least until then. 0: it has done so, and has asked for a stream. */
    usec_t reads_until;
    /* The timeline of its last stream since its start; 0: it has had none. */
    uint32_t received_timeline;
    /* Its receiver has logged in, and is about to be refused. */
    bool handshakes;
    lsn_t sender_end;
    /* A primary's WAL that is inserted, and not flushed yet. */
    lsn_t unflushed;
    /* A primary has started after a clean stop, or by a promotion. */
    bool clean_start, promoted;
    /* The row that the replica had in pg_stat_replication when it crashed, and that server's incarnation; 0: it had none. */
    struct observe_peer last_row;
    uint64_t last_sender;
};

/* The rights of the monitoring role in this run. */
struct sim_rights {
    bool replication, history;
};

void sim_shown_init(struct sim *s);
/* Node i is about to crash or stop; it has begun to accept logins; it has been promoted; it has run CHECKPOINT. */
void sim_shown_crash(struct sim *s, int i);
void sim_shown_start(struct sim *s, int i);
void sim_shown_promote(struct sim *s, int i);
void sim_shown_checkpoint(struct sim *s, int i);
/* One step of a running node. Returns false while it is a replica that replays its own WAL, and does nothing else. */
bool sim_shown_step(struct sim *s, int i);
/* Replica i could stream up to `goal` now, from an upstream whose history it has. Returns how far it gets. */
lsn_t sim_shown_stream(struct sim *s, int i, lsn_t goal);
/* The upstream of replica i takes its login, and refuses its request. */
void sim_shown_refuse(struct sim *s, int i);

/* Returns the true timeline of the node's last record. A replica can know of a later one. */
uint32_t sim_pg_last_timeline(const struct sim_node *n);
void sim_pg_observe(struct sim *s, int i, struct observation *o);
void sim_pg_peers(const struct sim *s, int i, struct observe_peers *out);
/* Returns false if the role may not ask. */
bool sim_pg_identify(const struct sim *s, int i, struct replica_identity *out);

#endif
