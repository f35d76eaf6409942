#include "client_orders.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/publish/publish.h"
#include "replication/service/query.h"
#include "proxy/context/proxy.h"
#include "console_call.h"
#include "control.h"

EMBED_SQL(client_orders_sql, SQL_FILE("signal"));

static const usec_t SIGNAL_TIMEOUT = 5 * USEC_PER_SEC;

static bool ends_client(const struct console_call *call)
{
    return call->parsed.id == CONSOLE_KILL_CLIENT;
}

static void answer_order(void *arg, const struct err *e)
{
    struct console_call *call = arg;
    if (!e->code)
        console_answer_tag(call, call->command->words);
    else
        console_answer_error(call,
                             e->code == ERR_NOTFOUND  ? ERRRESP_INVALID_PARAMETER_VALUE
                             : e->code == ERR_TIMEOUT ? ERRRESP_QUERY_CANCELED
                                                      : ERRRESP_NOT_IN_PREREQUISITE_STATE,
                             e->text, NULL);
}

/* ---- A session that bypasses tanist ---- */

static void on_signaled(void *arg, const struct query_result *r, const struct err *why)
{
    struct console_call *call = arg;
    struct err e = {0};
    if (!r)
        err_set(&e, ERR_STATE, "%s: %s", call->parsed.node, why->text);
    else if (query_n_rows(r) == 0)
        err_set(&e, ERR_NOTFOUND, "%s has no client with this process id", call->parsed.node);
    else if (!query_text(r, 0, 0))
        err_set(&e, ERR_STATE, CONTROL_NOTHING_TO_CANCEL);
    answer_order(call, &e);
}

static int cluster_of_node(const struct proxy *p, const char *node)
{
    for (int cluster = 0; cluster < p->conf->repl.n_clusters; cluster++) {
        const struct topology *t = publish_current(p->publish, cluster);
        if (t && topology_find(t, node) >= 0)
            return cluster;
    }
    return -1;
}

/* A query on a connection of its own is never repeated, so it cannot hit a later statement. */
static void signal_backend(struct console_call *call)
{
    char pid[24];
    struct err e = {0};
    snprintf(pid, sizeof(pid), "%" PRIu64, call->parsed.client);
    const struct query_spec spec = {.cluster = cluster_of_node(call->proxy, call->parsed.node),
                                    .node = call->parsed.node,
                                    .dbname = "",
                                    .sql = client_orders_sql,
                                    .params = {pid, ends_client(call) ? "t" : "f"},
                                    .n_params = 2,
                                    .timeout = SIGNAL_TIMEOUT};
    if (spec.cluster < 0)
        err_set(&e, ERR_NOTFOUND, "there is no node \"%s\"", call->parsed.node);
    else if (manager_query(call->proxy->manager, &spec, on_signaled, call, &e) == 0)
        return;
    answer_order(call, &e);
}

/* ---- A client of another member ---- */

static void on_member_outcome(void *arg, const char *member, const struct table *rows)
{
    struct console_call *call = arg;
    if (table_n_rows(rows) > 0)
        err_set(&call->refusal, ERR_STATE, "%s: %s", member, table_text(rows, 0, "error"));
}

static void on_member_asked(void *arg, const char *silent)
{
    struct console_call *call = arg;
    struct err e = call->refusal;
    if (*silent)
        err_set(&e, ERR_TIMEOUT,
                "%s does not answer: look with tanist activity whether it has acted", silent);
    answer_order(call, &e);
}

static void ask_member(struct console_call *call)
{
    char text[64];
    struct err e = {0};
    if (!other_members_know(call->proxy, call->parsed.node)) {
        err_set(&e, ERR_NOTFOUND, "there is no member \"%s\"", call->parsed.node);
        answer_order(call, &e);
        return;
    }
    snprintf(text, sizeof(text), "%s %" PRIu64, call->command->words, call->parsed.client);
    other_members_ask(call->proxy, &(struct other_members_question){.text = text,
                                                                    .member = call->parsed.node,
                                                                    .on_rows = on_member_outcome,
                                                                    .done = on_member_asked,
                                                                    .arg = call});
}

void client_orders_run(struct console_call *call)
{
    char own_name[TOPO_NAME_MAX];
    other_members_own_name(call->proxy, own_name, sizeof(own_name));
    const struct control_req order = {.op = ends_client(call) ? CONTROL_KILL_CLIENT
                                                              : CONTROL_CANCEL_CLIENT,
                                      .client = call->parsed.client,
                                      .asker = call->req.client};
    if (call->parsed.direct)
        signal_backend(call);
    else if (*call->parsed.node && strcmp(call->parsed.node, own_name) != 0)
        ask_member(call);
    else
        control_run(call->proxy->control, &order, answer_order, call);
}
