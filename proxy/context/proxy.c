#include "proxy.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "note.h"
#include "worker.h"

struct gathering {
    int waiting;
    struct table *all;
    void (*fn)(struct worker *w, struct table *t);
    void (*done)(void *arg, struct table *t);
    void *arg;
};

struct part {
    struct gathering *of;
    struct table *t;
};

static void on_part(void *owner, const void *copy)
{
    const struct part *k = copy;
    struct gathering *g = k->of;
    (void)owner;
    if (g->all && k->t)
        table_append(g->all, k->t);
    table_free(k->t);
    if (--g->waiting > 0)
        return;
    g->done(g->arg, g->all);
    free(g);
}

static void on_fill(void *owner, const void *copy)
{
    const struct part *k = copy;
    struct worker *w = owner;
    if (k->t)
        k->of->fn(w, k->t);
    if (!note_send(&w->proxy->loop, on_part, k, sizeof(*k)))
        BUG("no memory for the rows of a worker");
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
        const struct part k = {.of = g, .t = table_new(columns, n_columns)};
        if (note_send(&p->workers[i]->loop, on_fill, &k, sizeof(k)))
            g->waiting++;
        else
            table_free(k.t);
    }
    if (--g->waiting == 0) {
        done(arg, g->all);
        free(g);
    }
}
