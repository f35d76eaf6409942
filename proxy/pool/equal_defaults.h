/* The rule for settings. Worker's thread.
 *
 *   A replica's connection serves a request only if its default settings (server_defaults.h) have
 *   the same effect on the request as those that the session has on the primary.
 *
 * Those are the defaults of a new connection to the primary, and also of the session's own backend
 * there if it has one. While the primary cannot be asked, its last answer counts. If it merely has
 * no free connection, the last answer counts only if the probes show that no reload has changed a
 * default, and no database has changed.
 *
 * The primary may never have answered, or the role may not read all settings. The probes then take
 * the answer's place: the replica's files must give the same defaults as those of the last primary,
 * and the connection must have been opened after the replica had the role's own settings. */
#ifndef TANIST_POOL_EQUAL_DEFAULTS_H
#define TANIST_POOL_EQUAL_DEFAULTS_H

#include "replication/base/clock.h"
#include "proxy/core/session/answer_settings.h"

struct params_ref;
struct pool;
struct pool_group;
struct server;
struct topology;

/* The part of a group: the last answer of a connection to the primary. */
struct primary_defaults {
    /* Both are NULL until then. The connection's start-up packet had login_settings. */
    struct params_ref *values, *login_settings;
    uint64_t version;
    /* Like `version`, but a reload that changes no default leaves it the same. */
    uint64_t content;
    /* The primary's defaults_hash and databases_hash at that time. */
    uint64_t node_hash, databases_hash;
    /* Until this time, `values` stays in use although it is outdated, because the primary had no
     * free connection to read the defaults again. */
    usec_t extended_until;
    /* The connection was opened, was asked, and gave the group its answer at these times. */
    usec_t connected_at, asked_at, learned_at;
    /* The primary has had these values since this time at the latest. */
    usec_t since;
    /* A connection to the primary was needed since the last tick, for a newer answer or for a sample. */
    bool wanted;
    /* `values` has every setting that is compared. */
    bool is_complete;
    /* Replicas that the probes do not admit were last reported at this time. */
    usec_t reported_at;
};

/* The part of a replica's pool: defaults that have not suited a request. Until that time, routing
 * takes all of the pool's connections to have them. */
struct other_defaults {
    struct params_ref *values;
    usec_t until;
};

struct defaults_user {
    struct answer_request request;
    /* The parked or dedicated backend of its session, or NULL. */
    const struct server *backend;
    /* The request must see every commit, so it waits for a primary that has never answered. */
    bool is_strict;
};

enum defaults_verdict {
    DEFAULTS_EQUAL = 0,
    /* The connection or the primary must be asked again first. */
    DEFAULTS_OUTDATED,
    DEFAULTS_DIFFER
};

/* Returns a number, never 0, that changes when the pool's connections must be asked again. */
uint64_t equal_defaults_version(const struct pool *p);
/* Returns a moment before which the replica has replayed every acknowledged commit, or 0. */
usec_t equal_defaults_replayed_at(const struct topology *t, int node);
/* Applies the rule to a connection to a replica. */
enum defaults_verdict equal_defaults_judge(const struct server *s,
                                           const struct defaults_user *user);
/* Returns true if the connection is known to be in another database than the one that has the pool's
 * name on the primary. The rule implies this check, which also applies where the rule does not. */
bool equal_defaults_in_other_database(const struct server *s);
/* Returns true if a reload may have given a replica's connection other defaults than it had, and than
 * the primary has. A connection cannot be asked within a transaction, so the probes decide. */
bool equal_defaults_may_have_diverged(const struct server *s);
/* Takes in that the linked connection has failed the rule, and is about to be given back. */
void equal_defaults_refuse(struct server *s, const struct defaults_user *user);
/* Returns the replicas that would fail it, as bits. May ask idle connections to the primary. */
uint64_t equal_defaults_unfit_nodes(struct pool_group *g, const struct defaults_user *user);
/* Takes in a connection that is being released. Returns true if it is asked first. */
bool equal_defaults_on_release(struct server *s);
/* Renews an outdated answer while the primary is still there, or drops that of an unused group. */
void equal_defaults_tick(struct pool_group *g);
/* Keeps the primary's outdated answer in use if the pool's clients have waited too long (`waited`)
 * at a connection limit. Returns true if that begins now; the waiting clients must then be routed
 * again. */
bool equal_defaults_extend(const struct pool *p, usec_t waited);
/* Makes *to a copy of *from, unless it is newer. */
void equal_defaults_adopt(struct primary_defaults *to, const struct primary_defaults *from);
/* Ends the references of d, and zeroes it. */
void equal_defaults_forget(struct primary_defaults *d);

#endif
