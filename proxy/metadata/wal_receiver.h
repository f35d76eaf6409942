/* One thread receives the WAL of all clusters, parses it, and passes the commits to last_commits.h.
 * The functions here are for the manager's thread.
 *
 * A walsender takes no SQL, so an ordinary session with the same random application_name goes
 * first. It claims a place in max_wal_senders. Then it finds the walsender beside itself, which
 * proves that both have reached the same server in the same incarnation, and ends.
 *
 * The session also proves the timeline. The manager decides when the thread connects
 * (core/wal_stream_plan.h), and the two exchange notes. A stream begins anew when it is 64 MB
 * behind, or silent for about three seconds. A tanist that is frozen or cut off delays the
 * primary's shutdown by at most two seconds. */
#ifndef TANIST_METADATA_WAL_RECEIVER_H
#define TANIST_METADATA_WAL_RECEIVER_H

#include "replication/conf/repl_conf.h"
#include "proxy/context/note.h"
#include "proxy/core/wal_stream_plan.h"

struct proxy;
struct wal_receivers;

struct wal_attempt {
    int cluster;
    /* A random number. 0 only ends the cluster's present attempt. */
    uint64_t id;
    struct topo_node primary;
    uint32_t timeline;
    int n_replicas;
    char monitor[REPL_CONNINFO_MAX];
};

/* An attempt reports that it streams, if it gets so far, and that it has ended by itself. */
struct wal_report {
    int cluster;
    uint64_t id;
    enum wal_stream_state outcome;
    lsn_t from;
    struct err error;
};

/* Starts the thread. on_report receives a struct wal_report on p->loop. Returns an owned object, or
 * NULL and an error. */
struct wal_receivers *wal_receivers_new(struct proxy *p, note_fn *on_report, struct err *e)
    MUST_CHECK;
/* Replaces the cluster's attempt. Returns false without memory. */
bool wal_receivers_run(struct wal_receivers *all, const struct wal_attempt *attempt) MUST_CHECK;
/* Ends all streams and the thread, without waiting for a server. NULL is fine. */
void wal_receivers_free(struct wal_receivers *all);

#endif
