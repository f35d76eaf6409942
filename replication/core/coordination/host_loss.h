/* Whether clients could write again, without an operator, after the loss of any one host. Pure.
 *
 * That needs a majority of etcd, a member that may lead, and a primary whose commits end. Each must
 * survive the loss of each of its own hosts, so it does not matter which of them share a host.
 * What such a failover loses is a question for quorum_safe(). */
#ifndef TANIST_CORE_HOST_LOSS_H
#define TANIST_CORE_HOST_LOSS_H

#include "etcd_members.h"
#include "member_status.h"
#include "replication/core/decide/readiness.h"
#include "replication/core/decide/zones.h"

/* A new reason needs a row in doc/runbook.md. */
enum host_loss_reason {
    HOST_LOSS_SURVIVED = 0,
    HOST_LOSS_NO_PRIMARY,
    HOST_LOSS_ETCD,
    HOST_LOSS_MEMBERS,
    HOST_LOSS_NO_FAILOVER,
    HOST_LOSS_NODES,
    HOST_LOSS_COMMITS_WAIT,
    HOST_LOSS_ALONE,
    HOST_LOSS_BY_COMMAND,
    /* With these two the answer is not known. */
    HOST_LOSS_FOLLOW,
    HOST_LOSS_UNASKED,
    HOST_LOSS_NR
};

struct host_loss_facts {
    struct zones_facts nodes;
    enum failover_reason failover;
    /* A failover starts without a command. */
    bool automatic;
    /* NULL and 0 without [coordination]. */
    const struct etcd_members *etcd;
    int n_members;
    const struct member_status *members;
};

/* Returns the first obstacle, and appends a sentence unless other lines of status say all. */
enum host_loss_reason host_loss_judge(const struct host_loss_facts *f, struct strbuf *out);
bool host_loss_is_known(enum host_loss_reason r);
/* Returns a stable token. */
const char *host_loss_name(enum host_loss_reason r);

#endif
