#include "rule_counts.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/map.h"
#include "replication/base/table.h"
#include "proxy/conf/routing_rules.h"
#include "proxy/context/proxy.h"
#include "proxy/context/worker.h"
#include "console_call.h"
#include "proxy/pool/rule_state.h"

enum { N_COUNTERS = RULE_COUNTER_NR + 1 };

static const char *const worker_columns[] = {"rule", RULE_COUNTS_COLUMNS};
static const char *const columns[] = {"rule", "matches", "actions", RULE_COUNTS_COLUMNS,
                                      "shadowed_by"};
static_assert(ARRAY_LEN(worker_columns) == 1 + N_COUNTERS, "a column for each counter");

struct request {
    struct proxy *proxy;
    void (*done)(void *arg, struct table *t);
    void *arg;
};

void rule_counts_rows(struct worker *w, struct table *t)
{
    for (int i = 0; i < w->conf->rules.n; i++) {
        const struct rule_state *s = w->rules.by_index[i];
        if (s->counters[RULE_REQUESTS] + s->counters[RULE_WAITED] + s->counters[RULE_IN_FLIGHT] ==
            0)
            continue;
        table_cell(t, s->name);
        for (int k = 0; k < RULE_COUNTER_NR; k++)
            table_cell_u64(t, s->counters[k]);
        table_cell_u64(t, s->queue.count);
    }
}

static void settings_cell(struct table *t, const struct rule *r, enum rule_part part)
{
    char text[TABLE_CELL_MAX];
    routing_rules_describe(r, part, text, sizeof text);
    table_cell(t, text);
}

static struct table *sum_rows(const struct config *c, const struct table *parts)
{
    int64_t(*sums)[N_COUNTERS] = calloc((size_t)c->rules.n + 1, sizeof *sums);
    struct table *t = sums ? table_new(columns, (int)ARRAY_LEN(columns)) : NULL;
    for (int row = 0; t && row < table_n_rows(parts); row++) {
        const char *name = table_get(parts, row, 0);
        const int at = map_get(c->rule_names, name, strlen(name));
        for (int k = 0; at >= 0 && k < N_COUNTERS; k++)
            sums[at][k] += table_number(parts, row, 1 + k);
    }
    for (int i = 0; t && i < c->rules.n; i++) {
        const struct rule *r = &c->rules.rules[i];
        table_cell(t, r->name);
        settings_cell(t, r, RULE_CONDITIONS);
        settings_cell(t, r, RULE_ACTIONS);
        for (int k = 0; k < N_COUNTERS; k++)
            table_cell_i64(t, sums[i][k]);
        table_cell(t, r->shadowed_by == RULE_NONE ? NULL : c->rules.rules[r->shadowed_by].name);
    }
    free(sums);
    return t;
}

static void on_gathered(void *arg, struct table *parts)
{
    struct request *r = arg;
    r->done(r->arg, parts ? sum_rows(r->proxy->conf, parts) : NULL);
    table_free(parts);
    free(r);
}

void rule_counts_gather(struct proxy *p, void (*done)(void *arg, struct table *t), void *arg)
{
    struct request *r = malloc(sizeof *r);
    if (!r) {
        done(arg, NULL);
        return;
    }
    *r = (struct request){.proxy = p, .done = done, .arg = arg};
    proxy_gather(p, worker_columns, (int)ARRAY_LEN(worker_columns), rule_counts_rows, on_gathered,
                 r);
}

struct table *rule_counts_answer(const struct console_call *call, struct table *t)
{
    return sum_rows(call->proxy->conf, t);
}
