#include "read_share.h"

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "replication/base/table_sort.h"
#include "proxy/context/worker.h"

void read_share_rows(struct worker *w, struct table *t)
{
    const usec_t now = worker_now();
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        const struct topology *topo = worker_topo(w, i);
        const struct read_counts *c = &w->read_counts[i];
        if (!topo)
            continue;
        const uint64_t recent = read_count_recent(&c->on_replicas, now);
        table_cell(t, topo->cluster);
        table_cell_u64(t, c->on_replicas.total + c->on_primary.total);
        table_cell_u64(t, c->on_replicas.total);
        table_cell_u64(t, recent + read_count_recent(&c->on_primary, now));
        table_cell_u64(t, recent);
    }
}

static void add_reason_row(struct table *t, const char *cluster, const struct read_row *row,
                           usec_t now)
{
    if (row->reason.count.total == 0)
        return;
    const struct primary_advice a = primary_advice(&row->reason.why, "");
    table_cell(t, cluster);
    table_cell(t, a.cause ? a.cause : a.reason);
    table_cell(t, *row->database ? row->database : NULL);
    table_cell(t, *row->object ? row->object : NULL);
    table_cell(t, a.advice);
    table_cell_u64(t, row->reason.count.total);
    table_cell_u64(t, read_count_recent(&row->reason.count, now));
    table_cell(t, a.not_lent);
    table_cell_u64(t, row->reason.time.total);
    table_cell_u64(t, read_count_recent(&row->reason.time, now));
}

void read_reason_rows(struct worker *w, struct table *t)
{
    const usec_t now = worker_now();
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++) {
        const struct topology *topo = worker_topo(w, i);
        const struct read_counts *c = &w->read_counts[i];
        if (!topo)
            continue;
        for (int k = 0; k < READ_ROWS; k++)
            add_reason_row(t, topo->cluster, &c->rows[k], now);
        for (int k = 0; k < READ_REASONS; k++)
            add_reason_row(t, topo->cluster, &(struct read_row){.reason = c->without_row[k]}, now);
    }
}

static void add_percent(struct table *out, int64_t part, int64_t all)
{
    if (all > 0)
        table_cell_f64(out, 100.0 * (double)part / (double)all, 1);
    else
        table_cell(out, NULL);
}

struct table *read_share_answer(const struct console_call *call, struct table *t)
{
    static const char *const columns[] = {READ_SHARE_COLUMNS, "total_replica_percent",
                                          "recent_replica_percent"};
    enum { TOTAL = 1, TOTAL_REPLICA, RECENT, RECENT_REPLICA, COUNTED };
    (void)call;
    BUG_ON(table_n_cols(t) != COUNTED);
    struct table *out = table_new(columns, (int)ARRAY_LEN(columns));
    for (int row = 0; out && row < table_n_rows(t); row++) {
        for (int col = 0; col < COUNTED; col++)
            table_copy(out, t, row, col);
        add_percent(out, table_number(t, row, TOTAL_REPLICA), table_number(t, row, TOTAL));
        add_percent(out, table_number(t, row, RECENT_REPLICA), table_number(t, row, RECENT));
    }
    return out;
}

struct table *read_reason_answer(const struct console_call *call, struct table *t)
{
    static const char *const columns[] = {READ_REASON_COLUMNS, "time_rank"};
    (void)call;
    struct table *by_time = table_sorted(t, "recent_time_us", "total_time_us");
    struct table *ranked = by_time ? table_new(columns, (int)ARRAY_LEN(columns)) : NULL;
    for (int row = 0; ranked && row < table_n_rows(by_time); row++) {
        for (int col = 0; col < table_n_cols(by_time); col++)
            table_copy(ranked, by_time, row, col);
        table_cell_i64(ranked, row + 1);
    }
    struct table *out = ranked ? table_sorted(ranked, "recent_reads", "total_reads") : NULL;
    table_free(by_time);
    table_free(ranked);
    return out;
}
