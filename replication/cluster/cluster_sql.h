/* An action by SQL whose result goes to its caller, not to the failover machine or the repairs. Manager's loop only. */
#ifndef TANIST_CLUSTER_SQL_H
#define TANIST_CLUSTER_SQL_H

#include "cluster_state.h"

struct cluster_sql;

/* q is a copy of the request, lent for the call. */
typedef void (*cluster_sql_cb)(struct cluster *c, const struct cluster_sql *q, const struct err *e);

struct cluster_sql {
    enum failover_effect_kind kind;
    int node;
    /* The node's name is filled in for `done`, because a reload may move or remove the node. */
    char name[TOPO_NAME_MAX];
    usec_t timeout;
    /* FX_STATEMENT: a constant, which is repeated until it gives a row; and then its first value. */
    const char *statement;
    char answer[ACTION_ANSWER_MAX];
    /* FX_RAISE_TLS: the keywords, which are copied at the start. */
    const char *tls;
    /* The caller's own, to tell a late result from the awaited one. */
    uint64_t serial;
    cluster_sql_cb done;
};

/* Starts the action. q->done comes once, perhaps from within this call, and not at all if the
 * cluster closes. */
void cluster_sql(struct cluster *c, const struct cluster_sql *q);

#endif
