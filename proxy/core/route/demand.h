/* The first step of routing: what must this batch see? The answer does not depend on the state of
 * any node. Pure. */
#ifndef TANIST_CORE_DEMAND_H
#define TANIST_CORE_DEMAND_H

#include "route.h"

struct demand_in {
    /* The batch is safe on a replica, and read_write_split is on. */
    bool read, split;
    /* A listener, rule, setting or hint asks for this kind of node. force_replica prevails. */
    bool force_primary, force_replica;
    /* The batch has failed on a replica. */
    bool retry;
    /* DDL holds or waits for a table that the batch may read. */
    bool locked;
    enum consistency level;
    struct freshness *session;
    struct route_need tables;
    /* The read's arrival, and the age of data that session and hint allow then. 0 is no limit. */
    usec_t began, max_lag, hinted_max_lag;
};

struct demand {
    /* The reason why the batch needs the primary, or RR_NONE if a replica will do. */
    enum route_reason primary;
    /* These repeat force_primary and force_replica. The latter forbids a fallback to the primary. */
    bool asks_for_primary, replica_only;
    /* The batch must see what the session has written and read, if follows_session is set. */
    bool follows_session;
    struct freshness *session;
    /* It must see the last writes to its tables. */
    struct route_need tables;
    /* It must see every commit before the moment `oldest`, if bounded is set. */
    bool bounded;
    usec_t oldest;
};

/* Returns the demand of a batch. The result borrows in->session, which must not be NULL. */
struct demand demand_of(const struct demand_in *in);

/* Returns true if a replica has all that is demanded. Call freshness_update first. */
bool demand_met(const struct demand *d, const struct topology *t, int node);
/* Returns what a set of replicas lacks. The set must not be empty. Call freshness_update first. */
enum route_reason demand_lacking(const struct demand *d, const struct topology *t, uint64_t nodes);
/* Returns true if the primary shows all that the batch must see. It can show a commit later than a
 * replica does. This function calls freshness_update itself, and only in that rare case. */
bool demand_met_by_primary(const struct demand *d, const struct topology *t, usec_t now);

#endif
