#include "history.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "replication/service/status.h"
#include "proxy/admin/merge.h"
#include "proxy/context/proxy.h"
#include "proxy/admin/stats.h"
#include "http_private.h"

/* lag: the rows of SHOW LAG, one for each replica; may be NULL. */
static int32_t highest_lag_ms(const struct table *lag, const char *cluster)
{
    int64_t highest = -1;
    for (int row = 0; lag && row < table_n_rows(lag); row++) {
        const int col = table_find(lag, "lag_ms");
        if (strcmp(table_get(lag, row, table_find(lag, "cluster")), cluster) == 0 &&
            table_get(lag, row, col) && table_number(lag, row, col) > highest)
            highest = table_number(lag, row, col);
    }
    return highest > INT32_MAX ? INT32_MAX : (int32_t)highest;
}

static void history_on_answer(void *arg, struct table *t)
{
    struct history *h = arg;
    struct table *counters = t ? merge_rows(t, 1) : NULL;
    table_free(t);
    h->asking = false;
    if (!counters)
        return;
    struct history_sample *s = &h->samples[h->n++ % HISTORY_MAX];
    table_free(s->counters);
    *s = (struct history_sample){.at = (double)clock_wall() / USEC_PER_SEC, .counters = counters};
    struct table *lag = status_lag(h->proxy->manager);
    BUG_ON(table_n_rows(counters) > REPL_CLUSTERS_MAX);
    for (int row = 0; row < table_n_rows(counters); row++)
        s->lag_ms[row] = highest_lag_ms(lag, table_get(counters, row, 0));
    table_free(lag);
}

static void history_on_tick(uv_timer_t *t)
{
    struct history *h = t->data;
    if (h->asking)
        return;
    h->asking = true;
    stats_gather(h->proxy, STATS_TRAFFIC, history_on_answer, h);
}

void history_init(struct history *h, struct proxy *p)
{
    h->proxy = p;
    uv_timer_init(&p->loop.uv, &h->tick);
    h->tick.data = h;
}

void history_start(struct history *h)
{
    uv_timer_start(&h->tick, history_on_tick, 0, HISTORY_MS);
}

void history_stop(struct history *h)
{
    uv_timer_stop(&h->tick);
}

void history_fini(struct history *h)
{
    for (int i = 0; i < HISTORY_MAX; i++)
        table_free(h->samples[i].counters);
}

/* A row for each sample and cluster, the oldest first. */
void history_show(const struct exchange *x)
{
    const struct history *h = x->history;
    struct outbuf b = {0};
    bool first = true;
    outbuf_adds(&b, "[");
    for (int i = h->n > HISTORY_MAX ? h->n - HISTORY_MAX : 0; i < h->n; i++) {
        const struct history_sample *s = &h->samples[i % HISTORY_MAX];
        for (int row = 0; row < table_n_rows(s->counters); row++) {
            outbuf_addf(&b, "%s{\"at\": %.3f, \"counters\": ", first ? "\n" : ",\n", s->at);
            reply_row(&b, s->counters, row);
            if (s->lag_ms[row] < 0)
                outbuf_adds(&b, ", \"lag_ms\": null}");
            else
                outbuf_addf(&b, ", \"lag_ms\": %d}", (int)s->lag_ms[row]);
            first = false;
        }
    }
    outbuf_adds(&b, "\n]\n");
    reply_text(x->r, 200, NULL, &b);
}
