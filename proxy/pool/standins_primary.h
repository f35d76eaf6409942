/* The control connections that hold the stand-in locks of one database. Manager's thread. */
#ifndef TANIST_POOL_STANDINS_PRIMARY_H
#define TANIST_POOL_STANDINS_PRIMARY_H

#include "replication/base/err.h"
#include "replication/pg/pgcontrol.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/standin_plan.h"
#include "standins.h"

#define STANDINS_TIMEOUT (2 * USEC_PER_SEC)

/* Zeroed at first. */
struct standins_primary {
    /* The owner sets these. */
    struct proxy *proxy;
    int cluster;
    char dbname[CONF_NAME_MAX];
    void (*adjusted)(struct standins_primary *p);
    char reindexed[STANDINS_NAMES_MAX];
    struct standin_plan plan;

    /* The first failure. */
    struct err error;
    /* OIDs, each behind a comma, whose exclusive lock belongs to a session that waits itself. A
     * reader that waits for one may be in a deadlock that no server can see. It loses its stand-in
     * locks, and its replica then finds that deadlock. NULL stands for any. */
    char suspects[STANDINS_NAMES_MAX];

    struct pgcontrol connections[STANDIN_CONNECTIONS];
    /* Bit i: connection i has failed in this round; it is in a transaction. */
    unsigned failed, in_transaction;
    /* The step that runs; STANDIN_DONE stands for the survey that begins a round. */
    struct standin_step step;
};

/* Makes the locks match the readers in the plan, and calls `adjusted`, perhaps before it returns. */
void standins_primary_adjust(struct standins_primary *p);

/* Closes the connections, which releases their locks. No callback follows. */
void standins_primary_close(struct standins_primary *p);

#endif
