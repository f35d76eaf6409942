/* The changes of each cluster's primary, for people and for the other members. */
#include "manager_private.h"
#include "status.h"

static void change_text_cell(struct table *t, const char *text)
{
    table_cell(t, *text ? text : NULL);
}

static void change_ms_cell(struct table *t, bool is_known, usec_t length)
{
    if (is_known)
        table_cell_i64(t, length / USEC_PER_MS);
    else
        table_cell(t, NULL);
}

static void change_loss_cell(struct table *t, const struct lost_commits *loss)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    if (loss->at) {
        strbuf_adds(&b, loss->from < loss->to ? "lost commits: " : "may have lost commits: ");
        lost_commits_detail(loss, &b);
    }
    change_text_cell(t, text);
}

static void change_row(struct table *t, const struct cluster *c,
                       const struct primary_change *change)
{
    const usec_t wall = clock_wall();
    const bool is_timed = !primary_change_is_open(change) && change->revision > 0;
    table_cell(t, c->conf.name);
    table_cell_time(t, change->began);
    change_ms_cell(t, true, wall > change->began ? wall - change->began : 0);
    table_cell(t, primary_change_kind_name(change->kind));
    table_cell(t, primary_change_state_name(change->state));
    change_text_cell(t, change->from);
    change_text_cell(t, change->to);
    change_ms_cell(t, is_timed, change->held);
    change_ms_cell(t, is_timed, change->took);
    change_text_cell(t, change->reason);
    change_loss_cell(t, &change->loss);
}

struct table *status_changes(struct manager *m)
{
    static const char *const columns[] = {"cluster", "time",        "age_ms",      "kind",
                                          "state",   "old_primary", "new_primary", "held_ms",
                                          "took_ms", "reason",      "loss"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        for (int k = 0; k < m->clusters[i]->changes.list.n; k++)
            change_row(t, m->clusters[i], &m->clusters[i]->changes.list.of[k]);
    return t;
}

struct table *status_change_records(struct manager *m)
{
    static const char *const columns[] = {"cluster", "record"};
    char record[PRIMARY_CHANGE_TEXT_MAX];
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++)
        for (int k = 0; k < m->clusters[i]->changes.list.n; k++) {
            primary_change_encode(&m->clusters[i]->changes.list.of[k], record);
            table_cell(t, m->clusters[i]->conf.name);
            table_cell(t, record);
        }
    return t;
}

void status_learn_changes(struct manager *m, const struct table *records)
{
    for (int row = 0; row < table_n_rows(records); row++)
        for (int i = 0; i < m->n_clusters; i++)
            if (slice_eq(slice_of(table_value(records, row, "cluster")), m->clusters[i]->conf.name))
                cluster_changes_learn(m->clusters[i], slice_of(table_text(records, row, "record")));
}
