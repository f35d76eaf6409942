/* One node's persistent control connection and the questions asked over it: probes (everything of core/observe/observe.h) and
 * samples (WAL positions only, cheap). Owned by a struct node; manager's loop only.
 *
 * One question is under way at a time. A question asked while another runs is remembered and asked next; two of a kind
 * become one. Every answer, failures included, comes through the callbacks. */
#ifndef TANIST_PROBE_H
#define TANIST_PROBE_H

#include <uv.h>

#include "replication/core/observe/collation_versions.h"
#include "replication/core/observe/details.h"
#include "replication/core/observe/exposed.h"
#include "replication/core/observe/observe.h"
#include "replication/core/observe/observe_config.h"
#include "replication/core/observe/observe_slots.h"
#include "replication/core/observe/shutdown.h"
#include "replication/core/observe/timeline.h"
#include "replication/core/observe/visible.h"
#include "identify.h"
#include "pgcontrol.h"

enum { PROBE_ADDRS_MAX = 4, PROBE_ADDR_LEN = 64 };
enum { PROBE_BRIEF_EVERY = 60 * USEC_PER_SEC, PROBE_IDENTIFY_AGAIN = USEC_PER_SEC };

/* Where and as whom; lent by the node, may change between probes. */
struct probe_target {
    char conninfo[1024];
    char host[TOPO_HOST_MAX];
    uint16_t port;
    bool is_socket;
    int n_addrs, at; /* at: the address that worked last */
    char addrs[PROBE_ADDRS_MAX][PROBE_ADDR_LEN];
    int64_t server; /* as in struct pgconn_target */
};

struct probe_result {
    struct observation obs;
    bool has_peers; /* a primary; peers are set */
    struct observe_peers peers;
    /* A primary gives the first, and a replica the second. */
    struct exposed_sample exposed;
    struct exposed_reply exposed_reply;
    /* asked_at is 0 if this probe did not ask for them. */
    struct observe_slots slots;
    /* Why obs.lineage is not known. Only the first such result of a timeline has it. */
    struct err history_error;
    /* Why IDENTIFY_SYSTEM has failed. Only the first such result of a connection has it. */
    struct err identify_error;
};

struct probe_sample {
    usec_t sent_at, received_at;
    enum topo_role role;
    lsn_t flush_or_replay, insert_or_receive;
    struct shown shown;
    struct visible_sample visible; /* a primary; next 0: not known */
    struct visible_said said;      /* a replica */
};

/* What a sample tells besides positions. */
struct probe_ask {
    bool details; /* a primary: all that runs */
    /* A primary: leave out the transactions that its wait events show not to be committing. */
    bool wait_events;
    const struct visible *runs; /* a replica: does it have the ends of these? NULL: not asked */
    lsn_t replayed;             /* it had replayed that before */
};

struct probe_events {
    void (*on_result)(void *arg, const struct probe_result *r);
    /* NULL: it failed, probe instead; timed_out: for want of an answer. */
    void (*on_sample)(void *arg, const struct probe_sample *s, bool timed_out);
    void (*on_lost)(void *arg, const struct err *e); /* the idle connection ended */
    void *arg;
};

enum probe_state {
    PROBE_IDLE = 1,
    PROBE_CONNECTING,
    PROBE_OBSERVING,
    PROBE_IDENTIFYING,
    PROBE_BEATING,
    PROBE_PEERS,
    PROBE_EXPOSED,
    PROBE_SLOTS,
    PROBE_HISTORY,
    PROBE_HISTORY_BYTES,
    PROBE_CONFIG,
    PROBE_SHUTDOWN,
    PROBE_SAMPLING
};

/* What is known about the WAL functions on a connection. A promotion during a probe also makes one fail. So they count as refused
 * only if the probe fails with them, succeeds without them, and fails with them again. */
enum probe_wal { PROBE_WAL_ALLOWED = 0, PROBE_WAL_FAILED, PROBE_WAL_RETRIED, PROBE_WAL_REFUSED };

/* The probe's task during a smart shutdown, when no other connection can be opened. It is zeroed
 * for each new connection. */
struct probe_shutdown {
    /* Set by the owner for one probe. SHUTDOWN_END_CONTROL also ends the probe's own connection. */
    enum shutdown_task task;
    /* Lent by the owner: the parameter of the task's query. */
    const char *backends;
    struct shutdown_sessions sessions;
};

struct probe {
    const struct clock *clock;
    struct probe_target *target; /* lends until probe_close */
    struct probe_events events;
    enum probe_state state;
    bool beat; /* set by the owner: a primary gets a heartbeat with every probe */
    /* Set by the owner: the slots and the configuration are read only every PROBE_BRIEF_EVERY. */
    bool brief;
    /* Set by the owner: the queries for details that have not changed are skipped (details.h). */
    bool passive;
    struct details details;
    /* Lent by the owner: the view that takes the results, and the node's index in it. With NULL, IDENTIFY_SYSTEM is never sent. */
    const struct view *view;
    const int *index;
    struct pgcontrol control;
    struct identify identify;
    /* After an IDENTIFY_SYSTEM that left the timeline uncertain, the next one is not sent before
     * this time. */
    usec_t identify_at;
    uint32_t
        history_of; /* the timeline whose history was asked for over this connection; 0: none */
    struct timeline_history history; /* timeline 0: we may not read it */
    uint32_t history_reported;       /* the timeline of the last history_error */
    int tries;                       /* addresses tried by this connect */
    enum probe_wal wal;
    /* The last row with settings on this connection. Its outcome is OBSERVE_NONE while they must be read again. */
    struct observation settings;
    /* When the slots were asked for last, and the settings_version of that probe. */
    usec_t slots_at;
    uint64_t details_version;
    /* The last answers on the node's configuration, however old. */
    struct observe_config config;
    /* A probe reads the collation versions once for each postmaster incarnation, unless config_at
     * is USEC_NEVER. */
    struct collation_answer collations;
    /* The last query for the configuration failed on a missing or damaged file. */
    bool config_damaged;
    /* The query that reads postmaster.pid has failed on this connection. */
    bool pid_file_failed;
    /* The server has had ssl = on during this connection, so the connection's TLS may be its own. */
    bool had_ssl;
    /* The number of connection attempts so far. It identifies the present connection. */
    uint64_t connects;
    struct probe_shutdown shutdown;
    /* When a probe asks for it next. The owner may set USEC_NEVER. */
    usec_t config_at;
    usec_t deadline; /* of the probe under way */
    bool asked;      /* the sample under way asks about transactions */
    bool again;      /* a probe was asked for during a sample */
    usec_t again_timeout;
    struct probe_sample sample;
    /* A hash of pg_conf_load_time() in the last sample, or 0. */
    uint64_t sampled_load_time;
    struct probe_result result;
    bool closed;
};

/* Returns where to connect to, borrowing from both arguments. An unresolved name has no addr. */
struct pgconn_target probe_place(const struct probe_target *t, const char *node);

void probe_init(struct probe *p, uv_loop_t *loop, const struct clock *clock,
                struct probe_target *target, const struct probe_events *events);
/* Asks everything; connects first when needed. */
void probe_run(struct probe *p, usec_t timeout);
/* Asks for WAL positions if the connection is there and nothing else is asked; returns false otherwise. */
bool probe_sample(struct probe *p, usec_t timeout, const struct probe_ask *ask);
bool probe_busy(const struct probe *p);
/* Drops the connection (the target changed); the next probe connects anew. */
void probe_disconnect(struct probe *p);
/* No callback comes after this call. */
void probe_close(struct probe *p);

#endif
