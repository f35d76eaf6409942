/* The immutable snapshot of one cluster that the manager publishes and every worker routes by. Pure.
 *
 * Fixed size, no pointers, comparable. Refcounting and delivery are publish.h's. Epoch changes when the writer
 * assignment or a node's right to serve changes; version at every publish (lag, loads, LSNs). Neither ever goes back. */
#ifndef TANIST_CORE_TOPOLOGY_H
#define TANIST_CORE_TOPOLOGY_H

#include <stdint.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"
#include "keepalive.h"
#include "shown.h"

enum {
    TOPO_NODES_MAX = 64,
    TOPO_NO_WRITER = -1,
    TOPO_NAME_MAX = 64,
    TOPO_HOST_MAX = 256,
    TOPO_FORKS_MAX = 8,
    TOPO_TERMS_MAX = 8,
    TOPO_DATABASES_MAX = 1024,
    TOPO_COMMIT_MAX = 2048
};

#define TOPO_ALWAYS (-(INT64_C(1) << 60))

/* Identifies a running server: the start of its postmaster, in microseconds since 1970. Every role may ask. */
#define TOPO_SERVER_SQL                                                     \
    "(pg_catalog.date_part('epoch', pg_catalog.pg_postmaster_start_time())" \
    " OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8"
#define TOPO_OTHER_SERVER "the node was restarted, or its address leads to another server"

typedef uint64_t lsn_t; /* WAL position; 0 is invalid (PostgreSQL InvalidXLogRecPtr) */

enum topo_role { ROLE_UNKNOWN = 0, ROLE_PRIMARY, ROLE_REPLICA, ROLE_NR };

/* Why a node may not be read from now; READ_OK means it may. One reason, the first that applies. */
enum topo_unreadable {
    READ_OK = 0,
    READ_DOWN,          /* not reachable, or its verdict is down */
    READ_UNKNOWN,       /* not observed yet */
    READ_NOT_REPLICA,   /* role is not replica (and it is not the writer) */
    READ_FOREIGN,       /* another system identifier */
    READ_TIMELINE,      /* not on the current timeline's lineage */
    READ_NOT_STREAMING, /* no wal receiver and not caught up */
    READ_LAG_TIME,      /* over max_lag (or not yet back under lag_resume) */
    READ_LAG_BYTES,     /* over max_lag_bytes (or not yet back under lag_resume) */
    READ_FENCED,        /* an old primary that came back, not shown to be on the current lineage */
    READ_DRAINED,       /* drained by the operator */
    READ_STARTING,      /* 57P03 */
    READ_EJECTED,       /* slower to answer than the others, or it fails: see outlier.h */
    READ_PROMOTED,      /* a primary on a newer timeline than the writer's */
    READ_UNCHECKED,     /* a found node, while the cluster's system identifier is not known */
    READ_LEAVING,       /* a found node whose address the name no longer has */
    READ_NO_POSITIONS,  /* a replica, while topology.no_positions is set */
    READ_NR
};

/* The state of a node's smart shutdown, as the pools see it (observe/shutdown.h). */
enum topo_shutdown {
    SHUTDOWN_NONE = 0,
    /* The pools keep their connections, because no new ones can be opened. */
    SHUTDOWN_WAITING,
    /* The pools close each connection when it becomes idle. */
    SHUTDOWN_DRAINING
};

/* Whether the primary offers TLS, or any node while there is no primary. */
enum topo_tls { TOPO_TLS_UNKNOWN = 0, TOPO_TLS_NONE, TOPO_TLS_OFFERED };

/* The bounds of one clock minus another (observe/clock_offset.h). */
struct topo_skew {
    usec_t least, most;
};

/* Returns the difference that the bounds prove if it is over 100 ms either way, or else 0. */
static inline usec_t topo_skew_far(struct topo_skew s)
{
    const usec_t far = 100 * USEC_PER_MS;
    return s.least > far ? s.least : s.most < -far ? s.most : 0;
}

struct topo_node {
    char name[TOPO_NAME_MAX];
    char zone[TOPO_NAME_MAX];
    char host[TOPO_HOST_MAX]; /* as configured; a leading '/' is a Unix socket directory */
    char addr
        [64]; /* numeric address, resolved by the manager; empty for Unix sockets or if unresolved */
    uint16_t port;
    /* The server that the probes observe (TOPO_SERVER_SQL); connections to another one are not used. 0: not known. */
    int64_t server;
    enum topo_role role;
    uint64_t
        role_since; /* epoch at which it got its role: a server connection that remembers another one is closed */
    enum topo_unreadable unreadable;
    usec_t readable_since; /* READ_OK since then, TOPO_ALWAYS: since we know it; 0: it is not */
    uint32_t weight;       /* 0: gets reads only when nobody else can */
    bool drained;          /* by the operator; a writer goes on serving what must run on it */
    /* A primary whose commits would be lost: its transactions are ended, not drained. */
    bool deposed;
    /* Its last probe succeeded and found no fence (a primary with default_transaction_read_only). */
    bool well;
    /* Its last probe found that the server does not run, or is starting or stopping. Silence shows neither. */
    bool stopped;
    enum topo_shutdown shutdown;
    /* The node is a replica that accepts no new connections. Only pools that already have
     * connections can use it. */
    bool no_logins;
    /* The collation libraries whose versions may differ from the primary's, and whether a database
     * may use one (struct view_node). */
    uint8_t other_collations;
    bool sorts_otherwise;
    bool lag_known;
    usec_t lag;         /* time behind, when lag_known */
    uint64_t lag_bytes; /* behind the newest known primary position */
    lsn_t replay_lsn;   /* latest observed; monotonic within an incarnation */
    usec_t replay_at;   /* moment just before the question for replay_lsn was sent */
    /* The replica may have been replaying the record behind replay_lsn. It shows a commit before it
     * has finished that record, which takes long if there are files to remove. */
    bool mid_record;
    /* The primary shows every commit that this replica showed before then; 0: not known. */
    usec_t visible_at;
    usec_t
        fresh_at; /* a replica: it has everything that was flushed on the writer before; 0: not known */
    /* The same for all that was inserted there, flushed or not. */
    usec_t complete_at;
    /* It has all that a failover can keep of the commits before then (received.h); 0: not known. */
    usec_t covers_at;
    /* Its clock minus that of the present or last primary. */
    struct topo_skew skew;
    int64_t incarnation; /* another one after each restart of the server; 0: not known */
    uint32_t timeline;
    /* This changes at each reload of its configuration, and with its databases. */
    uint64_t settings_version;
    /* These change with the node's default settings, its databases and its walsenders (struct
     * observation). */
    uint64_t defaults_hash, databases_hash, senders_version;
    uint32_t connections_max; /* that ordinary roles may have there; 0: not known */
    /* The node's own keepalive settings (struct observation). */
    struct keepalive keepalive;
};

/* A position of the writer, sampled by the manager. A session whose write was answered before sent_at is covered by
 * it: its floor is at most this LSN. */
struct topo_sample {
    usec_t sent_at; /* monotonic moment just before the question was sent; 0: none yet */
    lsn_t flush_lsn, insert_lsn;
    struct shown shown;
    lsn_t visible_lsn; /* the writer shows every commit up to here (visible.h), */
    usec_t visible_at; /* and all that was flushed before; 0: not known */
    /* Quorum mode: commits are acknowledged only when the quorum has them, which it had up to confirmed_lsn at the last probe. */
    bool has_quorum;
    lsn_t confirmed_lsn;
    bool
        flush_covers; /* every commit waits for its flush (synchronous_commit is not off anywhere known) */
};

/* Where an ancestor of the present timeline was left. */
struct topo_fork {
    uint32_t timeline;
    lsn_t end;
};

/* A writer's life: of a node, on a timeline, from its start to its end (term.h). */
struct topo_term {
    char node[TOPO_NAME_MAX];
    uint32_t timeline;
    uint32_t restarts; /* of its node, as the view had counted them */
    int64_t incarnation;
    usec_t after, by; /* it began between these moments; after 0: not known */
    usec_t
        watched; /* from then on no other life came between it and the one before; 0: not known */
    uint64_t frontier; /* transaction ids from there on may have been assigned anew; 0: not known */
    bool exact;        /* ... and nothing from there on was taken over */
};

/* The collation libraries that a database uses (observe/collation_versions.h). */
struct topo_database {
    /* The slice_hash() of its name. */
    uint64_t hash;
    uint64_t collations;
};

struct topology {
    char cluster[TOPO_NAME_MAX];
    uint64_t epoch;
    uint64_t version;
    uint64_t system_identifier;
    uint32_t timeline; /* of the writer; the newest known when there is none */
    int16_t writer;    /* index into nodes, or TOPO_NO_WRITER: clients that need it are held */
    /* A failover or switchover is under way: hold writers instead of failing them. */
    bool holding;
    /* The hold is that of a planned switchover, and began then; else 0. */
    usec_t switchover_since;
    /* The end of an operator's last HOLD: USEC_NEVER while it lasts, 0 if there was none. */
    usec_t held_until;
    /* A node refuses the WAL functions, so no replica can be shown to have a commit. */
    bool no_positions;
    /* The primary, or the last one, has synchronous_standby_names. */
    bool synchronous;
    /* The covers_at of the nodes holds for every acknowledged commit (received.h). */
    bool covers_acknowledged;
    /* Some node's collation versions may differ from the primary's. */
    bool other_collations;
    enum topo_tls tls;
    uint16_t n_nodes, n_databases;
    struct topo_sample sample;
    /* What synchronous_commit is at first: lines of role, database and value between tabs; an empty role or database is any.
     * The last line has no end if some did not fit. */
    char commit_defaults[TOPO_COMMIT_MAX];
    uint64_t commit_hash; /* of it; 0: not known */
    bool lineage_known;   /* forks are the newest ancestors of `timeline`, oldest first */
    uint8_t n_forks;
    struct topo_fork forks[TOPO_FORKS_MAX];
    uint8_t n_terms;
    struct topo_term terms[TOPO_TERMS_MAX]; /* of the writers, oldest first */
    struct topo_node nodes[TOPO_NODES_MAX];
    /* A database that is not listed may use every library. */
    struct topo_database databases[TOPO_DATABASES_MAX];
};

/* 0, or ERR_INVALID and why: index bounds, writer is a primary, role_since <= epoch, names unique. */
int topology_check(const struct topology *t, struct err *e) MUST_CHECK;

/* Nodes beyond n_nodes are left as they were: nobody looks at them, and they are most of it. */
void topology_copy(struct topology *to, const struct topology *from);

/* Same in everything but version, lags, LSNs and sample: if not, the epoch must have moved. */
bool topology_same_rules(const struct topology *a, const struct topology *b);

/* What changed for a node between two snapshots (matched by index and name). */
enum {
    TOPO_CHANGED_ADDED = 1 << 0,
    TOPO_CHANGED_GONE = 1 << 1,
    TOPO_CHANGED_ROLE = 1 << 2, /* role or role_since */
    TOPO_CHANGED_ADDRESS = 1 << 3,
    TOPO_CHANGED_READABLE = 1 << 4,
};
/* changes[i] for i < max(old->n_nodes, new->n_nodes); old may be NULL (all added). Returns how many are non-zero. */
int topology_diff(const struct topology *old, const struct topology *new,
                  uint8_t changes[TOPO_NODES_MAX]);

/* Slow start: what a node has of its weight, in thousandths. A tenth when it comes back, all of it after slow_start (0: at
 * once). */
unsigned topo_share(const struct topo_node *n, usec_t slow_start, usec_t now);

/* Returns the nodes that may sort a database's text differently from the primary: bit i is node i. */
uint64_t topology_other_collations(const struct topology *t, const char *dbname);

/* What a transaction id means by now (term.h). */
enum topo_term_says {
    TOPO_TERM_SAME = 1, /* the id means the same transaction as at the moment `learned` */
    TOPO_TERM_OTHER,    /* it certainly means another one, which is younger */
    /* The same one if the WAL of that transaction was flushed. Otherwise an unseen postmaster may have assigned the id again. */
    TOPO_TERM_SAME_IF_FLUSHED,
    TOPO_TERM_UNKNOWN
};
enum topo_term_says topology_term_of(const struct topology *t, uint64_t xid, usec_t learned);

int topology_find(const struct topology *t, const char *name); /* index or -1 */
const char *topo_role_name(enum topo_role r);
const char *topo_unreadable_name(enum topo_unreadable u); /* short token: "lag-time" */
const char *topo_unreadable_text(enum topo_unreadable u); /* a sentence for people */

/* The end of the last record below an insert position. At the very start of a page that position stands behind the page's
 * header, where no replica can be before another record is written. Source: XLogBytePosToRecPtr and -EndRecPtr in xlog.c. */
lsn_t lsn_of_insert(lsn_t insert);

/* "16/B374D848"; LSN arithmetic on uint64_t needs no function. buf at least 24 bytes; returns buf. */
const char *lsn_text(lsn_t lsn, char buf[24]);
bool lsn_parse(const char *text, lsn_t *out);

#endif
