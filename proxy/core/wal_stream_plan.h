/* When a tanist connects to its primary's WAL stream, and why it has no stream. Pure.
 *
 * The primary's walsenders are checked once a second. While the stream runs, they are checked only
 * every ten seconds, and when a probe shows that they have changed. Each check may start or stop
 * the receiver, which reports its outcome. */
#ifndef TANIST_CORE_WAL_STREAM_PLAN_H
#define TANIST_CORE_WAL_STREAM_PLAN_H

#include "replication/core/topology.h"

/* A stream is wanted from WAL_STREAM_STARTING on. A further attempt changes the state only by its
 * outcome. */
enum wal_stream_state {
    WAL_STREAM_OFF = 0,
    WAL_STREAM_NO_PRIMARY,
    WAL_STREAM_NO_POSITIONS,
    WAL_STREAM_REMOTE,
    WAL_STREAM_NO_CLIENTS,
    WAL_STREAM_STARTING,
    WAL_STREAM_STREAMING,
    WAL_STREAM_UNSUPPORTED,
    WAL_STREAM_NO_PRIVILEGE,
    WAL_STREAM_REFUSED,
    WAL_STREAM_NO_PLACE,
    WAL_STREAM_FAILED,
    WAL_STREAM_NR
};

/* The result of a check. */
struct wal_senders {
    /* The number of further streams that max_wal_senders allows; negative if there are too many. */
    int64_t spare;
    bool may_replicate;
    /* The parser does not know the WAL of the primary's version. */
    bool unsupported;
    /* This changes when the primary reloads its configuration. */
    uint64_t configuration;
};

/* The plan for one primary and one connection string. A new plan has nothing but a state. */
struct wal_stream_plan {
    enum wal_stream_state state;
    /* The receiver connects or streams. It must stop when a check clears this. */
    bool active;
    usec_t check_at, retry_at, pause, streams_since;
    uint64_t configuration;
    /* A number that changes with the walsenders and the nodes of the last topology, and whether it
     * has changed since the last check began. */
    uint64_t senders_version;
    bool senders_changed;
};

/* Returns WAL_STREAM_STARTING if the cluster can have a stream, or else why not. t may be NULL. */
enum wal_stream_state wal_stream_need(const struct topology *t);

/* Records whether the walsenders or nodes have changed in t, which must have a primary. */
void wal_stream_observed(struct wal_stream_plan *p, const struct topology *t);
/* Returns true if the walsenders should be checked. */
bool wal_stream_check_is_due(const struct wal_stream_plan *p, usec_t now);
/* Records that a check is about to be sent. A check stays due until this one has a result. */
void wal_stream_check_begins(struct wal_stream_plan *p);
/* Takes the result of a check, while a stream is wanted. Returns true if the receiver must start. */
bool wal_stream_checked(struct wal_stream_plan *p, const struct wal_senders *senders, usec_t now);
/* Takes the report of an active receiver: STREAMING, or REFUSED, NO_PLACE or FAILED for its end.
 * `chance` is a random number, which keeps several tanists from trying again at the same moment. */
void wal_stream_reported(struct wal_stream_plan *p, enum wal_stream_state outcome, usec_t now,
                         uint32_t chance);

/* Returns a token such as "no-place". */
const char *wal_stream_state_name(enum wal_stream_state state);
/* Returns the reason why there is no stream, or NULL if there is one. */
const char *wal_stream_state_text(enum wal_stream_state state);

#endif
