#include "history.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "replication/service/status.h"
#include "proxy/admin/merge.h"
#include "proxy/admin/other_members.h"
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

#define COUNTERS "reads", "writes", "queries", "query_time", "waiting"

static const char *const counters[] = {"cluster", COUNTERS};

/* merge_rows() sorts by text, so the key is a number of fixed width that grows with the time. */
enum { NEWEST_KEY = 9999 };
static_assert(NEWEST_KEY - HISTORY_MAX >= 1000);

struct table *history_rows(const struct history *h)
{
    static const char *const columns[] = {"key", "cluster", COUNTERS, "lag_ms"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = h->n > HISTORY_MAX ? h->n - HISTORY_MAX : 0; t && i < h->n; i++) {
        const struct history_sample *s = &h->samples[i % HISTORY_MAX];
        for (int row = 0; row < table_n_rows(s->counters); row++) {
            table_cell_i64(t, NEWEST_KEY - (h->n - 1 - i));
            for (size_t k = 0; k < ARRAY_LEN(counters); k++)
                table_copy(t, s->counters, row, table_find(s->counters, counters[k]));
            table_cell_i64(t, s->lag_ms[row]);
        }
    }
    return t;
}

struct history_request {
    struct httpd_request *r;
    const struct history *traffic;
    /* history.n when `rows` were made, which are owned. */
    int n;
    struct table *rows;
};

/* Another member may have samples from before this one's first. */
static double time_of_sample(const struct history_request *q, int age)
{
    const struct history_sample *samples = q->traffic->samples;
    if (age < q->n)
        return samples[(q->n - 1 - age) % HISTORY_MAX].at;
    const double first = q->n ? samples[0].at : (double)clock_wall() / USEC_PER_SEC;
    return first - (age - q->n + 1) * (HISTORY_MS / 1000.0);
}

static void add_sample(struct outbuf *b, const struct history_request *q, const struct table *t,
                       int row)
{
    const int64_t age = NEWEST_KEY - table_number(t, row, 0),
                  lag_ms = table_number(t, row, table_find(t, "lag_ms"));
    outbuf_addf(b, "%s{\"at\": %.3f, \"counters\": {\"cluster\": ", row ? ",\n" : "\n",
                time_of_sample(q, age >= 0 && age < HISTORY_MAX ? (int)age : 0));
    outbuf_add_json(b, table_value(t, row, "cluster"));
    for (size_t k = 1; k < ARRAY_LEN(counters); k++)
        outbuf_addf(b, ", \"%s\": %" PRId64, counters[k],
                    table_number(t, row, table_find(t, counters[k])));
    if (lag_ms < 0)
        outbuf_adds(b, "}, \"lag_ms\": null}");
    else
        outbuf_addf(b, "}, \"lag_ms\": %" PRId64 "}", lag_ms);
}

static void add_member_history(void *arg, const char *member, const struct table *rows)
{
    struct history_request *q = arg;
    (void)member;
    if (q->rows)
        table_append(q->rows, rows);
}

static void send_history(void *arg, const char *silent)
{
    struct history_request *q = arg;
    struct table *t = q->rows ? merge_rows(q->rows, 2) : NULL;
    struct outbuf b = {.failed = !t};
    outbuf_adds(&b, "[");
    for (int row = 0; t && row < table_n_rows(t); row++)
        add_sample(&b, q, t, row);
    outbuf_adds(&b, "\n]\n");
    reply_partial(q->r, silent, &b);
    table_free(t);
    table_free(q->rows);
    free(q);
}

void history_show(const struct exchange *x)
{
    struct history_request *q = malloc(sizeof(*q));
    BUG_ON(!q);
    *q = (struct history_request){
        .r = x->r, .traffic = x->traffic, .n = x->traffic->n, .rows = history_rows(x->traffic)};
    if (api_wants_all_members(x))
        other_members_ask(x->proxy, &(struct other_members_question){.text = OTHER_MEMBERS_HISTORY,
                                                                     .on_rows = add_member_history,
                                                                     .done = send_history,
                                                                     .arg = q});
    else
        send_history(q, NULL);
}
