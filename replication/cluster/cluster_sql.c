#include "cluster_sql.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

struct sql_wait {
    struct cluster *c;
    struct cluster_sql q;
};

static void on_sql(void *arg, const struct err *e)
{
    struct sql_wait *w = arg;
    if (!w->c->close.pending)
        w->q.done(w->c, &w->q, e);
    free(w);
}

void cluster_sql(struct cluster *c, const struct cluster_sql *q)
{
    struct err e = {0};
    struct action *a = cluster_new_action(c, q->kind, q->node, q->timeout);
    struct sql_wait *w = malloc(sizeof(*w));
    BUG_ON(!w);
    *w = (struct sql_wait){.c = c, .q = *q};
    str_copy(w->q.name, sizeof(w->q.name), cluster_node_name(c, q->node));
    a->statement = q->statement;
    (void)str_copy(a->tls, sizeof(a->tls), q->tls ? q->tls : "");
    a->answer = w->q.answer;
    if (cluster_start_action(c, a, on_sql, w, &e) != 0)
        on_sql(w, &e);
}
