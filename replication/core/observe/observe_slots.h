/* The replication slots of one node, and settings of its replication that seldom change, as a probe reads them. Pure. */
#ifndef TANIST_CORE_OBSERVE_SLOTS_H
#define TANIST_CORE_OBSERVE_SLOTS_H

#include <stdint.h>

#include "replication/core/sslmode.h"
#include "replication/core/topology.h"

enum {
    OBSERVE_SLOTS_MAX = 2 * TOPO_NODES_MAX,
    OBSERVE_SLOTS_COLUMNS = 25,
    OBSERVE_STANDBY_SLOTS_MAX = 1024,
    /* The first version whose replicas synchronize logical slots. */
    OBSERVE_SLOT_SYNC_VERSION = 170000
};

/* An expression that is true if the running server has a point at which its recovery ends. */
#define OBSERVE_RECOVERY_TARGET_SQL                          \
    "(pg_catalog.current_setting('recovery_target')"         \
    " || pg_catalog.current_setting('recovery_target_lsn')"  \
    " || pg_catalog.current_setting('recovery_target_name')" \
    " || pg_catalog.current_setting('recovery_target_time')" \
    " || pg_catalog.current_setting('recovery_target_xid') <> '')"

struct observe_slot {
    char name[TOPO_NAME_MAX];
    bool physical, active, temporary, invalid;
    /* The slot has an xmin or a catalog_xmin, and so holds back vacuum. */
    bool has_xmin;
    bool failover, synced;
    /* A WAL sender has the slot, or had it in the node's present role. `active` is also true while a slot is being advanced. */
    bool streamed;
    /* 0: the slot reserves no WAL. */
    lsn_t restart_lsn;
    /* Set by observe_slots_take(). 0: the slot is active; it was never seen active. */
    usec_t unused_since, used_at;
};

/* What the node says of itself in the same statement. */
struct observe_slot_server {
    /* ROLE_UNKNOWN: the node gave no list. */
    enum topo_role role;
    /* The last checkpoint; on a replica, that of its last restartpoint. */
    lsn_t checkpoint_lsn, redo_lsn;
    uint64_t segment_size;
    int max_slots;
    /* The monitoring role may create, advance and drop slots. */
    bool may_manage;
    /* sync_replication_slots and hot_standby_feedback. */
    bool syncs, feedback;
    /* The node synchronizes slots, and its primary_conninfo names no database. */
    bool lacks_dbname;
    /* OBSERVE_RECOVERY_TARGET_SQL; recovery_target_timeline is not "latest". */
    bool recovery_target, fixed_timeline;
    /* primary_conninfo names the file in which the shipped node_command keeps the monitor's password. */
    bool copied_password;
    /* That of the WAL receiver; zeroed if there is none, or if the role may not see it. */
    struct protection stream;
    /* The node has synchronized_standby_slots, and the monitoring role may change it. */
    bool may_set_standby_slots;
    char standby_slots[OBSERVE_STANDBY_SLOTS_MAX];
    /* The database of the monitoring connection. */
    char database[TOPO_NAME_MAX];
};

struct observe_slots {
    usec_t asked_at;
    struct observe_slot_server server;
    int n;
    /* There were more than fit. */
    bool more;
    struct observe_slot slots[OBSERVE_SLOTS_MAX];
};

/* Returns the statement (static) for a server of that version. It gives a row for each slot, and at least one row. */
const char *observe_slots_sql(int server_version_num);
/* Makes s an empty answer to a query that was sent at `asked_at`. */
void observe_slots_clear(struct observe_slots *s, usec_t asked_at);
/* Adds one row; fields[i] is NULL for SQL NULL. Returns 0 or ERR_PROTO. */
int observe_slots_add(struct observe_slots *s, const char *const *fields, int n, struct err *e)
    MUST_CHECK;
/* Replaces `known` with a newer answer of the same node, and notes when each slot was used in the node's present role. */
void observe_slots_take(struct observe_slots *known, const struct observe_slots *answer);
/* Returns the slot of that name (borrowed), or NULL. */
const struct observe_slot *observe_slots_find(const struct observe_slots *s, const char *name);

#endif
