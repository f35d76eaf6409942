/* One probe's answer, typed. Pure: the shell runs the SQL given here and passes the text columns back.
 *
 * A probe runs observe_sql (one row; works on PostgreSQL 13 and later, on a primary and on a replica, for a superuser or a
 * member of pg_monitor). If the node is a primary the shell also runs OBSERVE_PEERS_SQL. Slots are in observe_slots.h.
 *
 * A probe's row has three parts (see the folder queries). The settings are read only on a new
 * connection, or when the first part shows that one of their sources has changed; the same probe
 * then asks again. The WAL part is left out where the server refuses it. */
#ifndef TANIST_CORE_OBSERVE_H
#define TANIST_CORE_OBSERVE_H

#include <stdint.h>

#include "leader_info.h"
#include "timeline.h"
#include "replication/core/topology.h"
#include "replication/core/shown.h"

enum observe_outcome {
    OBSERVE_NONE = 0, /* never asked */
    OBSERVE_OK,       /* answered; everything below is set */
    OBSERVE_REFUSED,  /* ECONNREFUSED, or no socket file: nobody listens */
    OBSERVE_TIMEOUT,  /* no answer within the probe's deadline (connect or query) */
    OBSERVE_CLOSED, /* an established connection ended (EOF, reset, 57P01, 57P02): a hint, ask again at once */
    OBSERVE_UNREACHABLE, /* no route, no such host name, other connect errors */
    OBSERVE_AUTH,     /* class 28, missing password, no pg_hba entry: alive, but we may not look */
    OBSERVE_STARTING, /* 57P03: starting up, shutting down or not yet consistent */
    OBSERVE_TOO_MANY, /* 53300: alive */
    OBSERVE_QUERY,    /* the query failed for another reason */
    OBSERVE_PROTOCOL, /* an answer that we cannot understand */
    OBSERVE_NR
};

enum { OBSERVE_TEXT_MAX = 128 };
#define OBSERVE_LIST_CUT "..."

/* A replica replays only while each of these is at least the primary's: max_connections, max_worker_processes,
 * max_wal_senders, max_prepared_transactions, max_locks_per_transaction. */
enum { OBSERVE_LIMITS = 5 };

struct observation {
    enum observe_outcome outcome;
    char sqlstate[6];
    char detail[OBSERVE_TEXT_MAX]; /* for people, when outcome is not OK */
    usec_t sent_at,
        received_at;    /* monotonic, around the query (or the connect, when that failed) */
    usec_t position_at; /* before the positions were asked for: they are at least of that moment */

    /* The rest is set when outcome is OBSERVE_OK. */
    enum topo_role role;
    /* The server refuses WAL functions. Its positions are then 0, and its timeline counts as 1. */
    bool no_positions;
    /* While this stays the same on a connection, so do the members that observe_settings.sql gives. */
    uint64_t settings_version;
    /* These change when a primary's walsender, or any node's slot, comes, goes or gets another state. */
    uint64_t senders_version, slots_version;
    /* A hash of the node's default settings that affect the meaning or output of statements. If the monitoring role may not read the
     * configuration files, it changes at each reload. */
    uint64_t defaults_hash;
    /* This changes when a database is made, renamed or dropped (database_names.h). */
    uint64_t databases_hash;
    /* The server has ssl = on, or something in front of it encrypts the probe's connection. */
    bool offers_tls;
    uint64_t system_identifier;
    uint32_t
        timeline; /* primary: current; replica: received, or the best that its control file knows */
    /* Replica: the timeline in its control file. Only another disk has a lower one later. */
    uint32_t control_timeline;
    bool timeline_received; /* replica: from the live wal receiver */
    /* Replica: IDENTIFY_SYSTEM has shown that it has no WAL of a later timeline (replica_timeline.h). */
    bool timeline_identified;
    lsn_t flush_lsn, insert_lsn;   /* primary */
    lsn_t receive_lsn, replay_lsn; /* replica; receive is 0 if it never streamed since its start */
    /* Primary: its snapshot before those positions. */
    struct shown shown;
    /* Replica: it still replays the WAL that it found at its start, so it may have more than these positions. */
    bool unread_wal;
    /* Replica: its received WAL ended here within a record, and it had replayed all before that record. Otherwise 0. */
    lsn_t torn_lsn;
    /* wal_segment_size; 0: not known. */
    uint32_t segment_size;
    bool replay_paused;
    bool in_restore_command;         /* replica: its replay waits for a call of restore_command */
    bool receiver;                   /* replica: there is a wal receiver process */
    bool streaming;                  /* ... and its status is streaming */
    char sender_host[TOPO_HOST_MAX]; /* ... from there, as in primary_conninfo */
    uint16_t sender_port;
    char receiver_slot[TOPO_NAME_MAX];
    lsn_t latest_end_lsn; /* newest position that the sender reported */
    bool message_age_known;
    usec_t message_age; /* time since the last message of the sender, at received_at */
    int64_t
        postmaster_start; /* microseconds since 1970 by the node's clock: a change means a restart, also one after a
                             backend's crash */
    usec_t clock; /* the node's, since 1970; 0: not known */
    /* The row with that clock had arrived by this moment. Further queries precede received_at. */
    usec_t clock_read_by;
    uint64_t
        start_xid; /* primary: the next transaction id when it was started; 0: not known any more */
    /* Primary: where the checkpoint of its start begins; 0: there has been another one since. */
    lsn_t start_checkpoint;
    /* Primary: the end of what it replayed before its promotion, or after a crash; 0: it has replayed nothing. */
    lsn_t recovered_lsn;
    /* Primary: where its timeline begins, if it has been a streaming replica since its start; else 0. */
    lsn_t promoted_lsn;
    int server_version_num;
    bool
        commit_flushes; /* synchronous_commit is not off, neither by default nor for any role or database */
    char commit_defaults[TOPO_COMMIT_MAX]; /* as in struct topology */
    bool read_only;                        /* default_transaction_read_only (a soft fence) */
    int max_connections;                   /* without those reserved for superusers */
    char synchronous_standby_names[768];
    char primary_conninfo_host
        [TOPO_HOST_MAX]; /* replica: host= of primary_conninfo if we may see it, else empty */
    uint16_t primary_conninfo_port; /* ... its port=; 5432 if only a host is named; 0 unknown */
    bool has_primary_conninfo; /* primary_conninfo is not empty (false also if we may not see it) */
    usec_t receiver_timeout;   /* wal_receiver_timeout; 0: off, or not known */
    char manager[24];          /* who else manages this server, as far as it shows; empty: nobody */
    bool restores;             /* replica: restore_command is set */
    bool delayed;              /* replica: it replays late on purpose (recovery_min_apply_delay) */
    /* primary_slot_name. */
    char primary_slot[TOPO_NAME_MAX];
    /* Primary: a heartbeat followed this answer, or a process was writing WAL. A probe that timed out after this was set has the
     * positions of its answer. */
    bool flush_due;
    usec_t wal_writer_delay;
    uint32_t limits[OBSERVE_LIMITS];
    /* The node's own keepalive settings, without those of a role. Every setting that its PostgreSQL
     * version has is given. */
    struct keepalive keepalive;
    /* Names of the settings that wait for a restart, with commas. OBSERVE_LIST_CUT stands for those that do not fit. */
    char pending_restart[OBSERVE_TEXT_MAX];
    /* allow_alter_system is off. */
    bool no_alter_system;
    /* The monitoring role may not call pg_promote(). */
    bool no_promote;
    /* The monitoring role is no superuser. */
    bool no_superuser;
    /* Without etcd: the oldest leader's session of the highest term, and the claim in the leader record (0: there is none). */
    struct leader_info leader;
    uint64_t leader_record;
    char listen_port[8]; /* the port setting, for diagnostics */
    struct timeline_history
        lineage; /* primary: of its timeline; timeline 0: not known (we may not read the file) */
};

/* Returns the end of the node's WAL: a primary's flush position, or the later of a replica's
 * receive and replay positions. */
static inline lsn_t observe_position(const struct observation *o)
{
    if (o->role == ROLE_PRIMARY)
        return o->flush_lsn;
    return o->receive_lsn > o->replay_lsn ? o->receive_lsn : o->replay_lsn;
}

/* The parts of a probe's row that can be left out. */
struct observe_parts {
    bool wal, settings;
};
enum { OBSERVE_COLUMNS = 61 };

/* Returns the constant query for a row with these parts. Every member of pg_monitor may run it. A role that may not call one of
 * its functions gets no row, even where a CASE skips the call. */
const char *observe_sql(struct observe_parts parts);

/* The row comes as one value of type record. Splits its text in place, and returns the number of fields; 0 if it is malformed. */
int observe_split(char *record, const char *fields[OBSERVE_COLUMNS]);

/* Takes that row, with NULL for SQL NULL, and sets the outcome to OK. The times in *out stay, and so do its settings if the row
 * has none. An error leaves *out unchanged. */
int observe_parse(const char *const *fields, int n, struct observe_parts parts,
                  struct observation *out, struct err *e) MUST_CHECK;

/* Returns the field of such a row that begins with a primary's snapshot, or NULL. */
const char *observe_snapshot(const char *const *fields, struct observe_parts parts);

/* Returns a replica's replay position in a form that can be compared with this primary's flush position. The replay of a WAL switch
 * goes to the end of the segment at once, while the primary may still be flushing the unused rest. The result is then the flush
 * position. Source: XLogDecodeNextRecord in xlogreader.c. */
lsn_t observe_discount_switch(const struct observation *primary, lsn_t replayed);

/* The one value is observation.manager, or NULL. The query calls no WAL function. */
extern const char OBSERVE_MANAGER_SQL[];

/* The heartbeat of a primary. If the first gives NULL, the second is run instead. */
extern const char OBSERVE_BEAT_SQL[], OBSERVE_BEAT_UNDECODED_SQL[];

/* A walsender of the primary. */
enum observe_peer_state {
    PEER_NONE = 0,
    PEER_STARTUP,
    PEER_CATCHUP,
    PEER_STREAMING,
    PEER_BACKUP,
    PEER_STOPPING,
    PEER_NR
};

struct observe_peer {
    char application_name[TOPO_NAME_MAX];
    char client_addr[64]; /* empty for a Unix socket */
    enum observe_peer_state state;
    lsn_t flush_lsn, replay_lsn;
};

struct observe_peers {
    int n;
    bool more; /* there were more than fit */
    struct observe_peer peers[TOPO_NODES_MAX];
};

extern const char OBSERVE_PEERS_SQL[];
enum { OBSERVE_PEERS_COLUMNS = 5 };
/* Appends one row. */
int observe_peers_add(struct observe_peers *p, const char *const *fields, int n, struct err *e)
    MUST_CHECK;

/* The outcome for an SQLSTATE of a failed connect or query; never OK. */
enum observe_outcome observe_outcome_of_sqlstate(const char *sqlstate);
const char *observe_outcome_name(enum observe_outcome o); /* token: "too-many" */

#endif
