#include "proxy.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "worker.h"

struct gathering {
    int waiting;
    struct table *all;
    void (*fn)(struct worker *w, struct table *t);
    void (*done)(void *arg, struct table *t);
    void *arg;
};

struct part {
    struct loop_msg msg;
    struct gathering *of;
    struct table *t;
};

static void on_part(struct loop_msg *m, struct loop *on)
{
    struct part *k = CONTAINER_OF(m, struct part, msg);
    struct gathering *g = k->of;
    (void)on;
    for (int r = 0; g->all && k->t && r < table_n_rows(k->t); r++)
        for (int c = 0; c < table_n_cols(k->t); c++)
            table_copy(g->all, k->t, r, c);
    table_free(k->t);
    free(k);
    if (--g->waiting > 0)
        return;
    g->done(g->arg, g->all);
    free(g);
}

static void on_fill(struct loop_msg *m, struct loop *on)
{
    struct part *k = CONTAINER_OF(m, struct part, msg);
    struct worker *w = on->data;
    if (k->t)
        k->of->fn(w, k->t);
    k->msg.run = on_part;
    if (!loop_post(&w->proxy->loop, &k->msg))
        BUG("the manager's queue is full");
}

void proxy_gather(struct proxy *p, const char *const *columns, int n_columns,
                  void (*fn)(struct worker *w, struct table *t),
                  void (*done)(void *arg, struct table *t), void *arg)
{
    struct gathering *g = calloc(1, sizeof(*g));
    BUG_ON(!g);
    *g = (struct gathering){
        .all = table_new(columns, n_columns), .fn = fn, .done = done, .arg = arg};
    g->waiting = 1;
    for (int i = 0; i < p->n_workers && !p->stopping; i++) {
        struct part *k = calloc(1, sizeof(*k));
        if (!k)
            continue;
        k->of = g;
        k->t = table_new(columns, n_columns);
        k->msg.run = on_fill;
        g->waiting++;
        if (!loop_post(&p->workers[i]->loop, &k->msg)) {
            table_free(k->t);
            free(k);
            g->waiting--;
        }
    }
    if (--g->waiting == 0) {
        done(arg, g->all);
        free(g);
    }
}
