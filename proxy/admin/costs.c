#include "costs.h"

#include "replication/base/table.h"
#include "replication/base/table_sort.h"
#include "proxy/context/proxy.h"
#include "stats.h"
#include "console_call.h"
#include "merge.h"

static const char tag[] = "SHOW";

/* Texts that differ in the length of a list are counted apart by a worker, and look the same. */
static void on_statements(void *arg, struct table *t)
{
    struct table *merged = t ? merge_rows(t, 4) : NULL;
    struct table *shown = merged ? merge_without(merged, "key") : NULL;
    struct table *out = shown ? table_sorted(shown, "time_us", "calls") : NULL;
    table_free(t);
    table_free(merged);
    table_free(shown);
    console_answer_rows(arg, out, tag);
}

void costs_statements(struct console_call *call)
{
    proxy_gather(call->proxy, stats_cols_statements, stats_n_cols_statements, stats_rows_statements,
                 on_statements, call);
}

static void on_users(void *arg, struct table *t)
{
    struct table *merged = t ? merge_rows(t, 2) : NULL;
    table_free(t);
    console_answer_rows(arg, merged, tag);
}

void costs_users(struct console_call *call)
{
    proxy_gather(call->proxy, stats_cols_users, stats_n_cols_users, stats_rows_users, on_users,
                 call);
}
