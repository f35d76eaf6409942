#include "console.h"

#include <stdio.h>
#include <stdlib.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/table.h"
#include "proxy/context/proxy.h"
#include "proxy/core/version.h"
#include "averages.h"
#include "bouncer.h"
#include "commands.h"
#include "console_call.h"
#include "costs.h"
#include "explain_login.h"
#include "rule_counts.h"
#include "settings.h"
#include "show.h"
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

typedef void (*console_fn)(struct console_call *call);

static const console_fn functions[CONSOLE_ID_NR] = {
    [CONSOLE_SHOW_HELP] = show_help,
    [CONSOLE_SHOW_CLUSTERS] = show_clusters,
    [CONSOLE_SHOW_TOPOLOGY] = show_clusters,
    [CONSOLE_SHOW_NODES] = traffic_nodes,
    [CONSOLE_SHOW_LAG] = show_lag,
    [CONSOLE_SHOW_SLOTS] = show_slots,
    [CONSOLE_SHOW_MEMBERS] = show_members,
    [CONSOLE_SHOW_EVENTS] = show_events,
    [CONSOLE_SHOW_FAILOVER] = show_failover,
    [CONSOLE_SHOW_FAILED_CHECKS] = show_failed_checks,
    [CONSOLE_SHOW_POOLS] = traffic_pools,
    [CONSOLE_SHOW_STATS] = traffic_stats,
    [CONSOLE_SHOW_STATS_TOTALS] = traffic_stats,
    [CONSOLE_SHOW_STATS_AVERAGES] = traffic_stats,
    [CONSOLE_SHOW_TOTALS] = traffic_stats,
    [CONSOLE_SHOW_CLIENTS] = traffic_clients,
    [CONSOLE_SHOW_PINS] = traffic_pins,
    [CONSOLE_SHOW_SERVERS] = traffic_servers,
    [CONSOLE_SHOW_ROUTES] = traffic_routes,
    [CONSOLE_SHOW_RULES] = rule_counts_show,
    [CONSOLE_SHOW_USERS] = bouncer_users,
    [CONSOLE_SHOW_SOCKETS] = bouncer_sockets,
    [CONSOLE_SHOW_ACTIVE_SOCKETS] = bouncer_sockets,
    [CONSOLE_SHOW_FDS] = bouncer_nothing,
    [CONSOLE_SHOW_DNS_HOSTS] = bouncer_dns_hosts,
    [CONSOLE_SHOW_DNS_ZONES] = bouncer_nothing,
    [CONSOLE_SHOW_PEERS] = bouncer_nothing,
    [CONSOLE_SHOW_PEER_POOLS] = bouncer_nothing,
    [CONSOLE_SHOW_STATEMENTS] = costs_statements,
    [CONSOLE_SHOW_STATS_USERS] = costs_users,
    [CONSOLE_SHOW_DATABASES] = traffic_databases,
    [CONSOLE_SHOW_LISTS] = traffic_lists,
    [CONSOLE_SHOW_MEM] = traffic_memory,
    [CONSOLE_SHOW_STATE] = show_state,
    [CONSOLE_SHOW_PAUSES] = show_pauses,
    [CONSOLE_SHOW_CONFIG] = show_config,
    [CONSOLE_SHOW_VERSION] = show_version,
    [CONSOLE_EXPLAIN_ROUTE] = commands_explain,
    [CONSOLE_EXPLAIN_LOGIN] = explain_login,
    [CONSOLE_RELOAD] = settings_reload,
    [CONSOLE_SWITCHOVER] = commands_manager,
    [CONSOLE_FAILOVER] = commands_manager,
    [CONSOLE_ROLL] = commands_manager,
    [CONSOLE_CANCEL] = commands_manager,
    [CONSOLE_ADOPT] = commands_manager,
    [CONSOLE_REBUILD] = commands_manager,
    [CONSOLE_DRAIN] = commands_manager,
    [CONSOLE_UNDRAIN] = commands_manager,
    [CONSOLE_MAINTENANCE] = commands_manager,
    [CONSOLE_PAUSE] = commands_control,
    [CONSOLE_RESUME] = commands_control,
    [CONSOLE_RECONNECT] = commands_control,
    [CONSOLE_WAIT_CLOSE] = commands_control,
    [CONSOLE_DISABLE] = commands_control,
    [CONSOLE_ENABLE] = commands_control,
    [CONSOLE_KILL] = commands_control,
    [CONSOLE_KILL_CLIENT] = commands_control,
    [CONSOLE_SHUTDOWN] = commands_shutdown,
    [CONSOLE_RESTART] = commands_restart,
    [CONSOLE_TAKEOVER] = commands_takeover,
    [CONSOLE_SELECT_VERSION] = console_noise_value,
    [CONSOLE_SELECT_DATABASE] = console_noise_value,
    [CONSOLE_SELECT] = console_noise_value,
    [CONSOLE_SHOW_ISOLATION] = console_noise_value,
    [CONSOLE_SHOW_SERVER_VERSION] = console_noise_value,
    [CONSOLE_SET] = settings_set,
    [CONSOLE_RESET] = settings_set,
    [CONSOLE_DISCARD] = console_noise_tag,
    [CONSOLE_DEALLOCATE] = console_noise_tag,
    [CONSOLE_BEGIN] = console_noise_tag,
    [CONSOLE_START_TRANSACTION] = console_noise_tag,
    [CONSOLE_COMMIT] = console_noise_tag,
    [CONSOLE_END] = console_noise_tag,
    [CONSOLE_ROLLBACK] = console_noise_tag,
};

static bool console_allowed(const struct console_call *call)
{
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
        console_answer_empty(call);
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
    if (call->command->access == CONSOLE_CHANGE)
        LOG_AT(LOG_NOTICE, "console.command",
               LOG_KV({"user", call->req.user}, {"command", call->command->words},
                      {"node", *call->parsed.node ? call->parsed.node : NULL}),
               "%s: %s%s%s", call->req.user, call->command->words, *call->parsed.node ? " " : "",
               call->parsed.node);
    functions[call->parsed.id](call);
}
