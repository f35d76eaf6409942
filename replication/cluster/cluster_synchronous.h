/* Whether the cluster is in quorum mode at present: the configuration's wish, and what stands against it. Manager's loop only. */
#ifndef TANIST_CLUSTER_SYNCHRONOUS_H
#define TANIST_CLUSTER_SYNCHRONOUS_H

#include "replication/base/err.h"
#include "replication/core/decide/quorum.h"

struct cluster;
struct readiness;
struct strbuf;

/* Part of struct cluster. */
struct cluster_synchronous {
    /* The result of repl_conf_quorum(). */
    int configured;
    /* The results of quorum_obstacle_find(). */
    enum quorum_reason obstacle;
    int needed;
    /* The statements that give the monitoring role what quorum mode needs; empty if it lacks nothing. */
    char grants[ERR_TEXT_MAX];
};

/* Sets the size of the quorum in all policies of c, and policy.lacks_proof. A failover that runs keeps the values of its start. */
void cluster_synchronous_update(struct cluster *c);

/* Returns true if quorum mode is configured, but needs the operator before it can protect a failover. */
bool cluster_synchronous_is_blocked(const struct cluster *c);

/* Appends what the operator can do about that, about a quorum that does not begin, or about commits that wait for one;
 * else nothing. */
void cluster_synchronous_advise(const struct cluster *c, const struct readiness *r,
                                struct strbuf *b);

#endif
