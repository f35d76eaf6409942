/* The shell of failsafe mode (core/coordination/coord_failsafe.h): the session on the primary, the file CLUSTER.failsafe in
 * state_dir, and the events. Every function requires a coordination. Manager's loop only. */
#ifndef TANIST_CLUSTER_FAILSAFE_H
#define TANIST_CLUSTER_FAILSAFE_H

#include "replication/base/err.h"
#include "replication/core/coordination/coord.h"
#include "replication/pg/pgcontrol.h"

struct cluster;

/* Part of struct cluster. */
struct cluster_failsafe {
    /* The setting. */
    bool wanted;
    struct pgcontrol control, successor;
    /* When to write the file again after a failure. */
    usec_t save_at;
    /* Why the last session failed; empty: it did not. */
    char trouble[ERR_TEXT_MAX];
    /* The present state, the last one that was logged, and when the present one began. */
    enum failsafe_state state, logged;
    usec_t since;
};

/* Reads the file, or makes one with a new id. Call it once, before the first request to etcd. */
void cluster_failsafe_load(struct cluster *c);
/* Writes the file if the record has changed. A failure is logged, and tried again later. */
void cluster_failsafe_save(struct cluster *c);
/* Returns true if the configuration and the mode let this member take part. */
bool cluster_failsafe_enabled(const struct cluster *c);
/* Opens or closes the session, sends the message or revocation that is due, and logs changes. */
void cluster_failsafe_tick(struct cluster *c);
/* Closes the session. */
void cluster_failsafe_close(struct cluster *c);
/* Appends what the state means and what to do, and returns true; false if there is nothing to say. */
bool cluster_failsafe_describe(const struct cluster *c, struct strbuf *b);

#endif
