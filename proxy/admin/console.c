#include "console.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/table.h"
#include "replication/service/status.h"
#include "proxy/context/proxy.h"
#include "proxy/core/version.h"
#include "activity.h"
#include "averages.h"
#include "bouncer.h"
#include "client_orders.h"
#include "commands.h"
#include "console_call.h"
#include "explain_login.h"
#include "merge.h"
#include "read_share.h"
#include "rule_counts.h"
#include "settings.h"
#include "show.h"
#include "stats.h"
#include "traffic.h"

struct console *console_new(struct proxy *p, const struct daemon_ops *daemon)
{
    struct console *c = calloc(1, sizeof *c);
    if (c) {
        c->proxy = p;
        c->daemon = daemon;
        averages_init(&c->averages, p->started_at);
    }
    return c;
}

void console_free(struct console *c)
{
    if (!c)
        return;
    BUG_ON(c->calls);
    averages_fini(&c->averages);
    free(c);
}

/* ---- What drivers send by themselves ------------------------------------------------------------------------------ */

static void console_value(struct console_call *call, const char *column, const char *value,
                          const char *tag)
{
    struct table *t = table_new(&column, 1);
    if (t)
        table_cell(t, value);
    console_answer_rows(call, t, tag);
}

static void console_noise_value(struct console_call *call)
{
    switch ((int)call->parsed.id) {
    case CONSOLE_SELECT_VERSION:
        console_value(call, "version", "tanist " TANIST_VERSION, "SELECT 1");
        return;
    case CONSOLE_SHOW_VERSION:
        console_value(call, "version", "tanist " TANIST_VERSION, "SHOW");
        return;
    case CONSOLE_SELECT_DATABASE:
        console_value(call, "current_database", call->req.database, "SELECT 1");
        return;
    case CONSOLE_SHOW_ISOLATION:
        console_value(call, "transaction_isolation", "read committed", "SHOW");
        return;
    case CONSOLE_SHOW_SERVER_VERSION:
        console_value(call, "server_version", TANIST_VERSION, "SHOW");
        return;
    default:
        console_value(call, "?column?", call->parsed.literal, "SELECT 1");
    }
}

/* Nothing here is transactional or has parameters, so the polite answer costs nothing. */
static void console_noise_tag(struct console_call *call)
{
    const char *tag = call->command->words;
    if (call->parsed.id == CONSOLE_END)
        tag = "COMMIT";
    else if (call->parsed.id == CONSOLE_START_TRANSACTION)
        tag = "BEGIN";
    console_answer_tag(call, tag);
}

/* ---- Dispatch ----------------------------------------------------------------------------------------------------- */

/* A command has one of `run`, `status` and `from`. */
static const struct handler {
    /* This function takes the call and answers it, now or later. */
    void (*run)(struct console_call *call);
    /* The answer is this table of the manager. */
    struct table *(*status)(struct manager *m);
    /* The answer is this table of the workers. With n_keys, rows that agree in so many first
     * columns become one. With `answer`, they then pass through that function (traffic.h). */
    enum stats_table from;
    int n_keys;
    struct table *(*answer)(const struct console_call *call, struct table *t);
    /* Another member may ask for this one's part, as it may of a command with OF ALL MEMBERS. A
     * table of the workers is then always that of all members. */
    bool spans_members;
} handlers[CONSOLE_ID_NR] = {
    [CONSOLE_SHOW_HELP] = {.run = show_help},
    [CONSOLE_SHOW_CLUSTERS] = {.run = show_clusters},
    [CONSOLE_SHOW_TOPOLOGY] = {.run = show_clusters},
    [CONSOLE_SHOW_NODES] = {.from = STATS_NODES, .n_keys = 2, .answer = traffic_nodes},
    [CONSOLE_SHOW_LAG] = {.status = status_lag},
    [CONSOLE_SHOW_SITES] = {.status = status_sites},
    [CONSOLE_SHOW_SLOTS] = {.status = status_slots},
    [CONSOLE_SHOW_MEMBERS] = {.status = status_members},
    [CONSOLE_SHOW_ACTIVITY] = {.run = activity_show, .spans_members = true},
    [CONSOLE_SHOW_CHANGES] = {.run = show_changes, .spans_members = true},
    [CONSOLE_SHOW_EVENTS] = {.status = status_events},
    [CONSOLE_SHOW_FAILOVER] = {.status = status_failover},
    [CONSOLE_SHOW_FAILED_CHECKS] = {.run = show_failed_checks},
    [CONSOLE_SHOW_CERTIFICATES] = {.run = show_certificates},
    [CONSOLE_SHOW_POOLS] = {.from = STATS_POOLS, .n_keys = 2, .answer = traffic_pools},
    [CONSOLE_SHOW_STATS] = {.from = STATS_DATABASES, .n_keys = 1, .answer = traffic_stats},
    [CONSOLE_SHOW_STATS_TOTALS] = {.from = STATS_DATABASES, .n_keys = 1, .answer = traffic_stats},
    [CONSOLE_SHOW_STATS_AVERAGES] = {.from = STATS_DATABASES, .n_keys = 1, .answer = traffic_stats},
    [CONSOLE_SHOW_TOTALS] = {.from = STATS_DATABASES, .n_keys = 1, .answer = traffic_stats},
    [CONSOLE_SHOW_CLIENTS] = {.from = STATS_CLIENTS},
    [CONSOLE_SHOW_PINS] = {.from = STATS_CLIENTS, .answer = traffic_pins},
    [CONSOLE_SHOW_SERVERS] = {.from = STATS_SERVERS},
    [CONSOLE_SHOW_ROUTES] = {.from = STATS_ROUTES, .n_keys = 1},
    [CONSOLE_SHOW_READS] = {.from = STATS_READS, .n_keys = 1, .answer = read_share_answer},
    [CONSOLE_SHOW_PRIMARY_READS] = {.from = STATS_REASONS,
                                    .n_keys = 5,
                                    .answer = read_reason_answer},
    [CONSOLE_SHOW_RULES] = {.from = STATS_RULES, .n_keys = 1, .answer = rule_counts_answer},
    [CONSOLE_SHOW_USERS] = {.from = STATS_POOLS, .answer = bouncer_users},
    [CONSOLE_SHOW_SOCKETS] = {.from = STATS_SOCKETS},
    [CONSOLE_SHOW_ACTIVE_SOCKETS] = {.from = STATS_SOCKETS, .answer = bouncer_active_sockets},
    [CONSOLE_SHOW_FDS] = {.run = bouncer_nothing},
    [CONSOLE_SHOW_DNS_HOSTS] = {.run = bouncer_dns_hosts},
    [CONSOLE_SHOW_DNS_ZONES] = {.run = bouncer_nothing},
    [CONSOLE_SHOW_PEERS] = {.run = bouncer_nothing},
    [CONSOLE_SHOW_PEER_POOLS] = {.run = bouncer_nothing},
    [CONSOLE_SHOW_STATEMENTS] = {.from = STATS_STATEMENTS,
                                 .n_keys = 4,
                                 .answer = traffic_statements,
                                 .spans_members = true},
    [CONSOLE_SHOW_STATS_USERS] = {.from = STATS_USERS, .n_keys = 2},
    [CONSOLE_SHOW_DATABASES] = {.from = STATS_POOLS, .n_keys = 1, .answer = traffic_databases},
    [CONSOLE_SHOW_LISTS] = {.from = STATS_POOLS, .n_keys = 2, .answer = traffic_lists},
    [CONSOLE_SHOW_MEM] = {.from = STATS_MEMORY, .n_keys = 2, .answer = traffic_memory},
    [CONSOLE_SHOW_STATE] = {.run = show_state},
    [CONSOLE_SHOW_PAUSES] = {.run = show_pauses},
    [CONSOLE_SHOW_CONFIG] = {.run = show_config},
    [CONSOLE_SHOW_VERSION] = {.run = console_noise_value},
    [CONSOLE_EXPLAIN_ROUTE] = {.run = commands_explain},
    [CONSOLE_EXPLAIN_LOGIN] = {.run = explain_login},
    [CONSOLE_RELOAD] = {.run = settings_reload},
    [CONSOLE_SWITCHOVER] = {.run = commands_manager},
    [CONSOLE_FAILOVER] = {.run = commands_manager},
    [CONSOLE_ROLL] = {.run = commands_manager},
    [CONSOLE_CANCEL] = {.run = commands_manager},
    [CONSOLE_ADOPT] = {.run = commands_manager},
    [CONSOLE_REBUILD] = {.run = commands_manager},
    [CONSOLE_DRAIN] = {.run = commands_manager},
    [CONSOLE_SITE_TAKEOVER] = {.run = commands_manager},
    [CONSOLE_SITE_START] = {.run = commands_manager},
    [CONSOLE_SITE_RELEASE] = {.run = commands_manager},
    [CONSOLE_FORGET_MEMBER] = {.run = commands_manager},
    [CONSOLE_UNDRAIN] = {.run = commands_manager},
    [CONSOLE_REINDEXED] = {.run = commands_manager},
    [CONSOLE_HOLD] = {.run = commands_manager},
    [CONSOLE_MAINTENANCE] = {.run = commands_manager},
    [CONSOLE_PAUSE] = {.run = commands_control},
    [CONSOLE_RESUME] = {.run = commands_control},
    [CONSOLE_RECONNECT] = {.run = commands_control},
    [CONSOLE_WAIT_CLOSE] = {.run = commands_control},
    [CONSOLE_DISABLE] = {.run = commands_control},
    [CONSOLE_ENABLE] = {.run = commands_control},
    [CONSOLE_KILL] = {.run = commands_control},
    [CONSOLE_CANCEL_CLIENT] = {.run = client_orders_run, .spans_members = true},
    [CONSOLE_KILL_CLIENT] = {.run = client_orders_run, .spans_members = true},
    [CONSOLE_SHUTDOWN] = {.run = commands_shutdown},
    [CONSOLE_RESTART] = {.run = commands_restart},
    [CONSOLE_DASHBOARD] = {.run = commands_dashboard},
    [CONSOLE_TAKEOVER] = {.run = commands_takeover},
    [CONSOLE_SELECT_VERSION] = {.run = console_noise_value},
    [CONSOLE_SELECT_DATABASE] = {.run = console_noise_value},
    [CONSOLE_SELECT] = {.run = console_noise_value},
    [CONSOLE_SHOW_ISOLATION] = {.run = console_noise_value},
    [CONSOLE_SHOW_SERVER_VERSION] = {.run = console_noise_value},
    [CONSOLE_SET] = {.run = settings_set},
    [CONSOLE_RESET] = {.run = settings_set},
    [CONSOLE_DISCARD] = {.run = console_noise_tag},
    [CONSOLE_DEALLOCATE] = {.run = console_noise_tag},
    [CONSOLE_BEGIN] = {.run = console_noise_tag},
    [CONSOLE_START_TRANSACTION] = {.run = console_noise_tag},
    [CONSOLE_COMMIT] = {.run = console_noise_tag},
    [CONSOLE_END] = {.run = console_noise_tag},
    [CONSOLE_ROLLBACK] = {.run = console_noise_tag},
};

/* ---- Tables of the workers ---------------------------------------------------------------------------------------- */

static void answer_with_rows(struct console_call *call)
{
    const struct handler *h = &handlers[call->parsed.id];
    struct table *t = call->rows;
    const bool truncated = t && table_truncated(t);
    if (t && h->n_keys) {
        t = merge_rows(t, h->n_keys);
        table_free(call->rows);
    }
    struct table *answer = t && h->answer && !call->req.for_member ? h->answer(call, t) : t;
    if (answer != t)
        table_free(t);
    if (answer && truncated)
        table_truncate(answer);
    console_answer_rows(call, answer, "SHOW");
}

static void on_member_rows(void *arg, const char *member, const struct table *rows)
{
    struct console_call *call = arg;
    (void)member;
    if (call->rows)
        table_append(call->rows, rows);
}

static void on_members_done(void *arg, const char *silent)
{
    console_call_note_silent(arg, silent);
    answer_with_rows(arg);
}

static void on_worker_rows(void *arg, struct table *t)
{
    struct console_call *call = arg;
    const bool of_all = call->parsed.all_members || handlers[call->parsed.id].spans_members;
    call->rows = t;
    if (of_all && !call->req.for_member)
        other_members_ask(call->proxy,
                          &(struct other_members_question){.text = call->command->words,
                                                           .on_rows = on_member_rows,
                                                           .done = on_members_done,
                                                           .arg = call});
    else
        answer_with_rows(call);
}

/* ---- Running ------------------------------------------------------------------------------------------------------ */

/* A member's secret opens no more than the members need of each other. */
static bool is_for_members(const struct console_call *call)
{
    return (handlers[call->parsed.id].spans_members || call->command->args == CONSOLE_ARGS_ALL) &&
           !*call->parsed.node;
}

static bool console_allowed(const struct console_call *call)
{
    if (call->req.for_member)
        return is_for_members(call);
    switch (call->command->access) {
    case CONSOLE_NOISE:
        return true;
    case CONSOLE_LOOK:
        return call->req.admin || call->req.stats;
    case CONSOLE_CHANGE:
    case CONSOLE_INSPECT:
        return call->req.admin;
    }
    return false;
}

static void console_refuse(struct console_call *call)
{
    LOG_AT(LOG_WARNING, "console.refused",
           LOG_KV({"user", call->req.user}, {"command", call->command->words}), "%s may not run %s",
           call->req.user, call->command->words);
    char message[128];
    snprintf(message, sizeof message, "permission denied for %s", call->command->words);
    console_answer_error(call, ERRRESP_INSUFFICIENT_PRIVILEGE, message,
                         call->command->access == CONSOLE_LOOK
                             ? "The role must be listed in admin.admin_users or admin.stats_users."
                             : "The role must be listed in admin.admin_users.");
}

void console_set_hooks(struct console *c, const struct console_hooks *hooks)
{
    c->hooks = hooks;
}

void console_run(struct console *c, const struct console_req *req)
{
    struct console_call *call = console_call_new(c, req);
    if (!call) {
        if (req->result)
            req->result(req->arg, &(struct console_result){
                                      .err = &(struct errresp){.code = ERRRESP_OUT_OF_MEMORY,
                                                               .severity = ERRRESP_SEV_ERROR,
                                                               .message = "out of memory"}});
        else
            req->done(req->arg, NULL, 0);
        return;
    }
    struct err e = {0};
    const struct console_command *meant = NULL;
    if (!req->parsed && console_parse(call->req.sql, &call->parsed, &meant, &e) != 0) {
        char hint[192] = "SHOW HELP lists the commands.";
        if (meant && meant->doc)
            snprintf(hint, sizeof hint, "Usage: %s %s", meant->words, meant->usage);
        console_answer_error(call, ERRRESP_SYNTAX_ERROR, e.text, hint);
        return;
    }
    if (call->parsed.id == CONSOLE_EMPTY) {
        console_answer_tag(call, NULL);
        return;
    }
    call->command = console_command(call->parsed.id);
    if (!console_allowed(call)) {
        console_refuse(call);
        return;
    }
    /* To describe a command it is run, as only its answer knows the columns; one that changes things has none. */
    if (call->req.form == ANSWER_DESCRIBE && call->command->access == CONSOLE_CHANGE) {
        console_answer_tag(call, call->command->words);
        return;
    }
    if (call->command->access == CONSOLE_CHANGE && !call->parsed.dry_run)
        LOG_AT(LOG_NOTICE, "console.command",
               LOG_KV({"user", call->req.user}, {"command", call->command->words},
                      {"node", *call->parsed.node ? call->parsed.node : NULL}),
               "%s: %s%s%s", call->req.user, call->command->words, *call->parsed.node ? " " : "",
               call->parsed.node);
    const struct handler *h = &handlers[call->parsed.id];
    if (h->run)
        h->run(call);
    else if (h->status)
        console_answer_rows(call, h->status(call->proxy->manager), "SHOW");
    else
        stats_gather(call->proxy, h->from, on_worker_rows, call);
}
