/* The comparison of this member's configuration with the cluster's: the shared settings (core/coordination/coord_settings.h), and the name
 * under which etcd knows the servers, in the key PREFIX/.system/IDENTIFIER/cluster. Manager's loop only. */
#ifndef TANIST_CLUSTER_AGREE_H
#define TANIST_CLUSTER_AGREE_H

#include "replication/core/coordination/coord.h"
#include "replication/conf/repl_conf.h"

struct cluster;

/* Part of struct cluster. */
struct cluster_agree {
    /* The system identifier that was last looked up in etcd, and when the next lookup is due. */
    uint64_t identifier;
    usec_t claim_at;
    bool claim_under_way;
    /* Why the last lookup failed; empty: it did not. */
    char claim_trouble[KV_WHY_MAX];
    /* All clusters of this daemon. One may be a physical copy of another, with the same identifier. */
    int n_siblings;
    char siblings[REPL_CLUSTERS_MAX][TOPO_NAME_MAX];
    char prefix[sizeof(((struct coordination_conf *)0)->prefix)];
    /* Owned: the results of cluster_shared_settings() and cluster_asynchronous_settings(). */
    char *wanted, *asynchronous;
    /* This member announces `asynchronous`. */
    bool stays_asynchronous;
    /* The difference that was logged last. */
    char logged[COORD_DIFFERENCE_MAX];
};

/* Returns owned (free): the shared settings of one cluster of conf, which has passed repl_conf_check(). */
char *cluster_shared_settings(const struct repl_conf *conf, const char *cluster);
/* Returns owned (free): those that the member keeps to until all members can change to quorum mode (coord_stays_asynchronous()).
 * NULL unless synchronous = auto means quorum mode for this cluster. */
char *cluster_asynchronous_settings(const struct repl_conf *conf, const char *cluster);

/* Gives the coordination the shared settings of conf, at the start and at a reload. The cluster must have a coordination. */
void cluster_agree_configure(struct cluster *c, const struct repl_conf *conf);
/* Looks up the system identifier if that is due, and logs changes of the difference. The cluster must have a coordination. */
void cluster_agree_tick(struct cluster *c);

/* If this member's configuration differs from the cluster's, appends how, and what to do, and returns true. Such a member does not
 * decide; coord_writes_refused() says whether its clients can write. False without [coordination]. */
bool cluster_describe_difference(const struct cluster *c, struct strbuf *b);
/* Returns why the first lookup of the system identifier has failed so far (borrowed), or NULL. */
const char *cluster_claim_trouble(const struct cluster *c);

#endif
