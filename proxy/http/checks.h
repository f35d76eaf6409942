/* What Patroni's health checks ask, answered from a snapshot. Pure.
 *
 * HAProxy and others send them to find the primary and the replicas. The rules are Patroni's, so that its users' checks mean the same
 * here: a replica may lag as it likes unless the check has a limit. */
#ifndef TANIST_PROXY_HTTP_CHECKS_H
#define TANIST_PROXY_HTTP_CHECKS_H

#include <stdint.h>

#include "replication/core/topology.h"

enum check_kind {
    CHECK_NONE = 0,
    CHECK_PRIMARY,   /* takes writes */
    CHECK_REPLICA,   /* takes reads and is no primary */
    CHECK_READ_ONLY, /* either */
    CHECK_HEALTH,    /* PostgreSQL runs */
    /* A replica by its part in synchronous replication. */
    CHECK_SYNC,
    CHECK_QUORUM,
    CHECK_ASYNC,
    /* The primary, or such a replica. */
    CHECK_READ_ONLY_SYNC,
    CHECK_READ_ONLY_QUORUM,
    /* The primary, or a node that runs; with a limit, one that streams and is within it. */
    CHECK_READINESS,
    /* Never true: tanist has no standby clusters. */
    CHECK_STANDBY_LEADER,
};

struct check {
    enum check_kind kind;
    bool limited;   /* by lag_bytes */
    bool streaming; /* replication_state=streaming */
    bool barred; /* another tanist may have promoted another node by now: we know of no primary */
    uint64_t lag_max; /* bytes */
    /* Bit i: node i confirms commits as a sync or quorum standby, or is known not to. */
    uint64_t sync, quorum, async;
    /* Bit i: node i lacks a tag that was asked for. */
    uint64_t untagged;
    /* Bit i: node i is not in the group that was asked for, so it is no replica to read from. */
    uint64_t other_group;
};

/* "primary", "master", "replica", ... as the paths are called; CHECK_NONE: it is none of them. */
enum check_kind check_kind_of(const char *name);

/* Returns true if `tags`, a list like "dc=east, tier=1", gives the tag `name` this value. */
bool check_has_tag(const char *tags, const char *name, const char *value);

bool check_node(const struct topology *t, int node, const struct check *c);
/* The node that satisfies the check, the primary first and then the freshest; -1: none does. */
int check_any(const struct topology *t, const struct check *c);
bool check_node_runs(const struct topology *t, int node);

#endif
