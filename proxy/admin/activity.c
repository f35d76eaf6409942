#include "activity.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/publish/publish.h"
#include "replication/service/query.h"
#include "proxy/context/proxy.h"
#include "activity_join.h"
#include "console_call.h"

EMBED_SQL(activity_sql, SQL_FILE("activity"));

static const usec_t NODE_TIMEOUT = 900 * USEC_PER_MS;

struct survey {
    struct console_call *call;
    int awaited;
    struct table *clients, *backends;
};

struct node_question {
    struct survey *survey;
    char cluster[TOPO_NAME_MAX], node[TOPO_NAME_MAX];
};

static void end_source(struct survey *s)
{
    if (--s->awaited > 0)
        return;
    console_answer_rows(s->call, activity_join(s->clients, s->backends), "SHOW");
    table_free(s->clients);
    table_free(s->backends);
    free(s);
}

static void add_clients(void *arg, const char *member, const struct table *rows)
{
    struct survey *s = arg;
    int from[TABLE_COLS_MAX];
    const int n_cols = table_n_cols(s->clients);
    for (int col = 1; col < n_cols; col++)
        from[col] = table_find(rows, table_column(s->clients, col));
    for (int row = 0; row < table_n_rows(rows); row++) {
        table_cell(s->clients, *member ? member : NULL);
        for (int col = 1; col < n_cols; col++)
            if (from[col] >= 0)
                table_copy(s->clients, rows, row, from[col]);
            else
                table_cell(s->clients, NULL);
    }
    if (table_truncated(rows))
        table_truncate(s->clients);
}

static void on_own_clients(void *arg, struct table *t)
{
    struct survey *s = arg;
    char member[TOPO_NAME_MAX];
    other_members_own_name(s->call->proxy, member, sizeof(member));
    if (t)
        add_clients(s, member, t);
    else
        table_truncate(s->clients);
    table_free(t);
    end_source(s);
}

static void on_other_members(void *arg, const char *silent)
{
    struct survey *s = arg;
    console_call_note_silent(s->call, silent);
    end_source(s);
}

/* Any other column is text, also if it has only digits. */
static enum table_kind kind_of_column(const char *name)
{
    static const char *const numbers[] = {"pid", "blocks", "blocks_ms", "age_ms", "transaction_ms"};
    return slice_eq_any(slice_of(name), numbers, ARRAY_LEN(numbers)) ? TABLE_NUMBER : TABLE_TEXT;
}

static void on_backends(void *arg, const struct query_result *r, const struct err *e)
{
    enum { OWN_COLUMNS = 2 };
    struct node_question *q = arg;
    struct table *t = q->survey->backends;
    (void)e;
    BUG_ON(r && OWN_COLUMNS + query_n_cols(r) != table_n_cols(t));
    for (int row = 0; r && row < query_n_rows(r); row++) {
        table_cell(t, q->cluster);
        table_cell(t, q->node);
        for (int col = 0; col < query_n_cols(r); col++)
            table_cell_as(t, query_text(r, row, col),
                          kind_of_column(table_column(t, OWN_COLUMNS + col)));
    }
    if (!r) {
        char who[TOPO_NAME_MAX + 8];
        snprintf(who, sizeof(who), "node %s", q->node);
        console_call_note_silent(q->survey->call, who);
    }
    end_source(q->survey);
    free(q);
}

static void ask_backends(struct survey *s, int cluster, const struct topology *t, int node)
{
    struct err e = {0};
    struct node_question *q = malloc(sizeof(*q));
    BUG_ON(!q);
    q->survey = s;
    (void)str_copy(q->cluster, sizeof(q->cluster), t->cluster);
    (void)str_copy(q->node, sizeof(q->node), t->nodes[node].name);
    const struct query_spec spec = {.cluster = cluster,
                                    .node = q->node,
                                    .sql = activity_sql,
                                    .repeated = true,
                                    .any_text = true,
                                    .timeout = NODE_TIMEOUT};
    s->awaited++;
    if (manager_query(s->call->proxy->manager, &spec, on_backends, q, &e) != 0)
        on_backends(q, NULL, &e);
}

static void on_clients_for_member(void *arg, struct table *t)
{
    console_answer_rows(arg, t, "SHOW");
}

void activity_show(struct console_call *call)
{
    static const char *const clients[] = {ACTIVITY_JOIN_CLIENTS};
    static const char *const backends[] = {ACTIVITY_JOIN_BACKENDS};
    struct proxy *p = call->proxy;
    if (call->req.for_member) {
        activity_clients_gather(p, on_clients_for_member, call);
        return;
    }
    struct survey *s = malloc(sizeof(*s));
    BUG_ON(!s);
    *s = (struct survey){.call = call,
                         .awaited = 2,
                         .clients = table_new(clients, (int)ARRAY_LEN(clients)),
                         .backends = table_new(backends, (int)ARRAY_LEN(backends))};
    BUG_ON(!s->clients || !s->backends);
    for (int cluster = 0; cluster < p->conf->repl.n_clusters; cluster++) {
        const struct topology *t = publish_current(p->publish, cluster);
        for (int node = 0; t && node < t->n_nodes; node++)
            if (t->nodes[node].unreadable != READ_DOWN)
                ask_backends(s, cluster, t, node);
    }
    other_members_ask(p, &(struct other_members_question){.text = call->command->words,
                                                          .on_rows = add_clients,
                                                          .done = on_other_members,
                                                          .arg = s});
    activity_clients_gather(p, on_own_clients, s);
}
