/* What tanist asks a node before it gives up a primary by choice: whether its role may fence the node, and which unlogged tables a
 * promotion would empty. service/preflight.c runs the queries. Manager's loop only. */
#ifndef TANIST_CLUSTER_PREFLIGHT_H
#define TANIST_CLUSTER_PREFLIGHT_H

#include "replication/base/err.h"
#include "replication/core/decide/unreplicated.h"

struct cluster;

enum { PREFLIGHT_REPORT_MAX = 4096, PREFLIGHT_WATCHED_MAX = 8 };

/* Databases with an empty unlogged table, which may get rows at any moment. With more than fit, all databases are meant. */
struct preflight_watched {
    int n;
    char databases[PREFLIGHT_WATCHED_MAX][TOPO_NAME_MAX];
};

struct preflight_result {
    /* Why the fence of a switchover would fail; code 0: it would not. */
    struct err unfenceable;
    struct unreplicated_tables tables;
    struct preflight_watched watched;
    /* Lines for people. */
    char report[PREFLIGHT_REPORT_MAX];
};

struct preflight_request {
    /* cluster_preflight() sets these. The node goes by name, because a reload may move it. */
    struct cluster *c;
    char node[TOPO_NAME_MAX];

    /* The node is the primary of a switchover: its rights are checked, and temporary tables are reported. */
    bool switchover;
    bool skips_tables;
    /* If not empty, only these databases are searched. */
    struct preflight_watched only;
    /* The caller's own. */
    uint64_t serial;
    void *arg;
    /* Both arguments are lent for the call. */
    void (*done)(const struct preflight_request *r, const struct preflight_result *found);
};

struct cluster_preflight_service {
    /* Copies r. NULL: the cluster has no services. */
    void (*start)(void *arg, const struct preflight_request *r);
    void *arg;
};

/* Asks `node`; with -1, nothing is found. r.done comes once, perhaps from within this call, and also while the cluster closes. A replica cannot tell whether a
 * table has rows, so all count there. */
void cluster_preflight(struct cluster *c, int node, struct preflight_request r);

/* Returns true if a promotion of `next` may lose a logical slot or one of `tables`. The arguments are those of unreplicated_loss(). */
bool cluster_preflight_loss(const struct cluster *c, int next,
                            const struct unreplicated_tables *tables, struct strbuf *out);
/* Returns ERR_REFUSED with what to do, if a switchover to `next` could not fence, or would lose something that the operator has not
 * `accepted`. Else 0. */
int cluster_preflight_judge(const struct cluster *c, int next, const struct preflight_result *found,
                            bool accepted, struct err *e);

#endif
