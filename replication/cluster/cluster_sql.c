#include "cluster_sql.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

struct sql_wait {
    struct cluster *c;
    struct cluster_sql q;
};

static void on_sql(void *arg, const struct err *e)
{
    struct sql_wait *w = arg;
    if (!w->c->closing)
        w->q.done(w->c, &w->q, e);
    free(w);
}

void cluster_sql(struct cluster *c, const struct cluster_sql *q)
{
    BUG_ON(q->node < 0 || q->node >= c->n_nodes);
    struct err e = {0};
    struct action *a = calloc(1, sizeof(*a));
    struct sql_wait *w = malloc(sizeof(*w));
    BUG_ON(!a || !w);
    *w = (struct sql_wait){.c = c, .q = *q};
    a->kind = q->kind;
    a->timeout = q->timeout > USEC_PER_MS ? q->timeout : USEC_PER_MS;
    a->statement = q->statement;
    a->answer = w->q.answer;
    a->term = cluster_term(c);
    str_copy(a->cluster, sizeof(a->cluster), c->conf.name);
    cluster_place(c, q->node, &a->node);
    const int rc = c->actions->start(c->actions, a, on_sql, w, &e);
    /* The connection string may hold a password. */
    explicit_bzero(a, sizeof(*a));
    free(a);
    if (rc != 0)
        on_sql(w, &e);
}
