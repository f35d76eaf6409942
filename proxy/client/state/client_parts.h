/* The parts of struct client that folders above this one write. client.h names the owner of each.
 * They are declared here because a client contains them, and any folder may read them. */
#ifndef TANIST_STATE_CLIENT_PARTS_H
#define TANIST_STATE_CLIENT_PARTS_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "replication/core/keepalive.h"
#include "proxy/core/commit/crashes.h"
#include "proxy/core/commit/terminated.h"
#include "proxy/core/route/demand.h"
#include "proxy/net/inbuf.h"

struct hangup {
    /* When the client hung up, or its write was last seen running since. 0: it has not hung up. */
    usec_t at;
    usec_t probed_at;
    /* The value of batch.answer_bytes when it hung up. */
    uint64_t answer_bytes;
};

/* What a session chose for its reads. Zero is: as configured. */
struct own_settings {
    enum consistency level;
    int route;      /* enum route_mode */
    usec_t max_lag; /* a promise, as in level bounded; 0: none */
    bool has_max_lag;
    /* See own/setting_undo.h. It is owned, and may be NULL. */
    struct setting_undo *undo;
};

/* What the session had on the terminated server connection. */
enum termination_loss {
    TERMINATION_UNUSED = 0,
    TERMINATION_LOST,
    TERMINATION_ABORTED /* `aborted` of client_on_server_lost */
};

struct termination {
    struct terminated event; /* at == 0: there is none to decide */
    enum termination_loss loss;
};

/* The state of a read after an error that may be the fault of a replica's host. */
enum host_fault {
    HOST_FAULT_NONE = 0,
    /* The error is the host's fault only if the primary answers the read. */
    HOST_FAULT_SUSPECTED,
    /* The replica's disk is full, and the rest of its answer is being read. */
    HOST_FAULT_DISK_FULL,
    /* The read has left the replica with the full disk, and must not use the primary. */
    HOST_FAULT_DISK_LEFT
};

/* What has gone wrong in the earlier runs of the present request (failed_runs.h). */
struct failed_runs {
    struct crashes crashes;
    /* When the read began to wait for its turn to run again after a crash; 0: it has not waited. */
    usec_t turn_since;
    /* The message of the error behind `fault`. It is owned, and may be NULL. */
    char *message;
    /* An enum host_fault, and the index of the node that gave the error. */
    uint8_t fault, fault_node;
    /* The enum crash_sign of the server connection that is being lost, or was lost last. */
    uint8_t sign;
    /* The read is counted in proxy.second_runs. */
    bool counted;
    /* True if any other member may be nonzero. */
    bool any;
};

/* What a client gets from the listener that took it. */
struct client_entry {
    struct tls_ctx *tls; /* NULL: no TLS */
    int route_mode;      /* enum route_mode */
    bool needs_tls, offers_binding, local_admin;
    /* `tls` is offered only where the primary offers TLS (tls_offer.h). */
    bool tls_like_primary;
    bool exempt;    /* no limit on clients applies to it */
    bool forwarded; /* it begins with a header of the PROXY protocol */
    bool unnamed;   /* that header has named no client */
};

enum client_rights { RIGHTS_NONE = 0, RIGHTS_STATS, RIGHTS_ADMIN };

enum { CLIENT_KEY_MAX = 32 };

/* Who a client is, and what its login has agreed on. */
struct client_id {
    /* The four names point into this allocation. */
    char *names;
    const char *peer, *user, *database, *application_name;
    usec_t connected_at;
    /* This limit counts the client among those with a dedicated backend. It may be NULL. */
    struct limit *dedicated_limit;
    /* The rights apply to the console. */
    enum client_rights rights;
    /* The process id that the client was sent is cancel_pid, or that of its dedicated backend. */
    uint32_t key_pid;
    /* The key cancels its statements. Protocol 3.0 uses four bytes of it. */
    uint8_t key[CLIENT_KEY_MAX];
    uint8_t key_len;
    /* The minor version of the protocol. */
    uint8_t minor;
    /* enum relay_kind */
    uint8_t replication;
    /* The number of its requests for encryption. */
    uint8_t encryption_asked;
};

/* The address of this host to which a client has connected (virtual_address.h). */
enum client_address { CLIENT_ADDRESS_UNKNOWN = 0, CLIENT_ADDRESS_OWN, CLIENT_ADDRESS_VIRTUAL };

/* How the worker finds, wakes and frees a client. */
struct client_links {
    struct list_node all;
    struct loop_task task;
    struct loop_free deferred_free;
    uint32_t slot;
    /* The length of client.in when the sweep of timeouts.h last came by. */
    uint32_t stands_at;
    /* The keepalive options that are set on the client's socket (client_keepalive.h). */
    struct keepalive keepalive;
    enum client_address address;
};

/* What lets a client stay: a place among the logins, and then its role. */
struct client_admission {
    /* The node is in worker.logins until the client counts as a session. */
    struct list_node in_logins;
    /* The OID that the role had at the login, or 0 if it is not known. */
    uint32_t role;
};

/* A transaction that was lost with its server stays failed until the client ends it, which has heard of it or not.
 * With TX_LOST_DISCONNECTS, the client's next request ends the session. With TX_REFUSED no server was lost: an error of
 * tanist's own has aborted the transaction. */
enum client_tx_end { TX_KEPT = 0, TX_LOST, TX_LOST_REPORTED, TX_LOST_DISCONNECTS, TX_REFUSED };

/* What the client's transaction has done, wherever it runs. */
struct client_tx {
    /* The time at which it began, or 0 if there is none. */
    usec_t since;
    /* The request of replica_locks.h is NULL unless the transaction has run DDL. */
    struct lock_request *lock_request;
    /* The log of transaction_replay.h may be NULL. */
    struct replay *replay;
    /* Its id, or 0 if that is not known. The backend still had it after xid_valid_at. */
    uint64_t xid;
    usec_t xid_valid_at;
    /* It has no BEGIN, so the next Sync commits it. PostgreSQL 18 reports a Query within a pipeline
     * that way. */
    bool implicit;
    /* It has run more than reads and settings. */
    bool has_written;
    bool changed_settings;
    /* The transaction's backend has session changes that no rollback would undo: a PREPARE, for
     * example, or changes that were committed in a batch which also began the next transaction. */
    bool has_lasting_changes;
    /* The transaction's BEGIN was sent to the linked connection, which has not reported a
     * transaction status since. */
    bool begin_sent;
    /* The transaction has had a savepoint, or was begun by AND CHAIN. An error then may not undo
     * all its settings. AND CHAIN passes the modes on even from a failed transaction. */
    bool is_nested;
    /* The transaction's modes, as far as statements have named them: enum classify_isolation and
     * classify_access. */
    uint8_t isolation, access;
    /* enum client_tx_end */
    uint8_t end;
};

/* An error was answered: what the client has sent behind it means nothing. */
enum client_skip {
    SKIP_NOTHING = 0,
    SKIP_TO_SYNC,
    SKIP_QUERY /* only one, which is still to be read */
};

/* The state of the answers that tanist gives by itself. */
struct client_answers {
    /* These notifications wait for the end of the transaction. */
    struct inbuf notes;
    /* A hash of their client_encoding, or 0 if all are ASCII. */
    uint32_t notes_encoding;
    /* An enum listen_loss. Unless it is 0, the client is closed when it is next idle. */
    uint8_t listen_loss;
    /* An enum client_skip, stored in one byte. */
    uint8_t skip;
    /* The kind of statement that was last bound in a lost transaction (own/failed_transaction.c). */
    uint8_t bound;
    /* There, the last message was of the extended protocol and no Sync. */
    bool awaits_sync;
    /* The transaction's enum classify_commit is kept only while worker.weak is set. */
    uint8_t commit_level;
};

/* How a routed read depends on the primary's position and the WAL stream. Each routing ends in one
 * of the first three states. */
enum read_proof {
    PROOF_NOT_NEEDED = 0,
    /* The read waits for them before it is sent. */
    PROOF_AWAITED,
    /* The read is sent at once, and its answer waits for them (recovery/unconfirmed.h). */
    PROOF_DEFERRED,
    /* They have not confirmed such a read, which is about to be routed again. */
    PROOF_FAILED
};

/* A Parse that a replica has answered before the primary was asked for its WAL position. The replica
 * may have lacked recent DDL (route/lone_parse.h). */
struct unproven_parse {
    /* The time up to which the Parse must see the primary's commits, and the replay
     * position of its replica. */
    usec_t shown_at;
    lsn_t replayed;
    /* The topology's epoch and the id of the table map at the time when the Parse was routed. */
    uint64_t epoch, map_id;
    int16_t node;
};

/* The state of the session's routing, for choose_node.c. */
struct reads {
    usec_t began;        /* The routing of the batch began then. */
    usec_t chosen_at;    /* The session last had a choice of replicas then. */
    int64_t incarnation; /* This is the postmaster incarnation of its replica, or 0. */
    uint32_t kept;       /* This many reads have run there since chosen_at. */
    uint32_t generation; /* `sticky` is valid for this spread.generation. */
    int16_t sticky;      /* balance_by = session keeps reads on node sticky - 1. */
    /* What the batch must see, as fixed at its arrival, and how long it waits for a replica. */
    struct demand demand;
    usec_t wait;
    /* The batch's tables, and those that were read on replicas since freshness.seen_at was 0. */
    struct table_reads tables, seen_tables;
    /* The node of an unconfirmed read, how far it was before the read, and the epoch of that snapshot. */
    struct progress progress;
    uint64_t epoch;
    int16_t node;
    /* The slot that has kept the read off the replicas, or SLOTS_NR. */
    uint16_t slot;
    /* See route_note_behind. */
    usec_t behind_since;
    /* The index + 1 of the node that served the last statement, or 0. */
    int16_t last_node;
    /* A statement since client_route_settle may have shown or made a commit. */
    bool saw_data;
    /* The session has run a statement that may write. */
    bool has_written;
    /* The session has been warned of a hint that tanist does not know. */
    bool warned_of_hint;
    /* See route_note_transaction. */
    uint8_t recent_writes;
    /* See struct route_time. */
    bool primary_is_busy;
    enum read_proof proof;
    /* The waits of PROOF_AWAITED and PROOF_DEFERRED end then. */
    usec_t confirm_by;
    /* The statement of position_ahead.h was sent at this time and has not been answered; else 0. */
    usec_t ahead_at;
    /* The settings were found equal, provided that this statement shows no reload. */
    bool has_equal_settings;
    /* The unconfirmed batch is a lone Parse, and its answer has not begun. */
    bool is_lone_parse;
    /* Valid only while session.unproven_batch is set. */
    struct unproven_parse unproven;
};

struct client_requests {
    /* The next message continues a pipeline whose first statements a replica has run. */
    bool continues_pipeline;
    /* The session has prepared a SET or SHOW of tanist.*, so a Bind may begin one. */
    bool prepared_setting;
    /* The search for the session that the next message signals (request/signals.h): its enum
     * signal_search, the process id, and the role that was found. */
    uint8_t search;
    uint32_t searched_pid, found_role;
};

struct client_console {
    /* The statements of the extended protocol are NULL until the first one. */
    struct extended *extended;
    /* A command is being answered. */
    bool busy;
};

#endif
