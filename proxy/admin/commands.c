#include "commands.h"

#include <string.h>
#include <time.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/base/quantity.h"
#include "replication/manager.h"
#include "replication/publish/publish.h"
#include "replication/service/query.h"
#include "control.h"
#include "explain.h"
#include "proxy/context/proxy.h"
#include "proxy/pool/limits.h"
#include "console_call.h"

/* Reports are for people: one row for each line, so that psql and the command line show them as they are. */
static struct table *commands_report(const char *text)
{
    static const char *const columns[] = {"report"};
    struct table *t = table_new(columns, 1);
    for (const char *line = text; t && *line;) {
        size_t n = strcspn(line, "\n");
        table_cellf(t, "%.*s", (int)n, line);
        line += n + (line[n] == '\n');
    }
    return t;
}

static enum errresp_code commands_code(int code)
{
    switch (code) {
    case ERR_INVALID:
    case ERR_NOTFOUND:
        return ERRRESP_INVALID_PARAMETER_VALUE;
    case ERR_TIMEOUT:
    case ERR_CANCELED:
        return ERRRESP_QUERY_CANCELED;
    case ERR_NOMEM:
        return ERRRESP_OUT_OF_MEMORY;
    default:
        return ERRRESP_NOT_IN_PREREQUISITE_STATE;
    }
}

/* ---- Commands of the manager -------------------------------------------------------------------------------------- */

/* What was tried is worth reading when it failed. */
static void commands_failed(struct console_call *call, const struct err *e, const char *text)
{
    char detail[ERRRESP_DETAIL_MAX];
    (void)str_copy(detail, sizeof detail, text ? text : "");
    for (size_t n = strlen(detail); n && detail[n - 1] == '\n'; n--)
        detail[n - 1] = '\0';
    console_answer_errresp(call, (struct errresp){.code = commands_code(e->code),
                                                  .message = e->text,
                                                  .detail = *detail ? detail : NULL});
}

static void commands_on_done(void *arg, const struct err *e, const char *text)
{
    struct console_call *call = arg;
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        if (call->console->rolls[i] == call)
            call->console->rolls[i] = NULL;
    if (e->code != 0) {
        commands_failed(call, e, text);
        return;
    }
    if (text && *text)
        console_answer_report(call, commands_report(text));
    else
        console_answer_tag(call, call->command->words);
}

static enum manager_cmd_kind commands_kind(const struct console_parsed *parsed)
{
    switch ((int)parsed->id) {
    case CONSOLE_SWITCHOVER:
        return MANAGER_SWITCHOVER;
    case CONSOLE_FAILOVER:
        return MANAGER_FAILOVER;
    case CONSOLE_ROLL:
        return MANAGER_ROLL;
    case CONSOLE_CANCEL:
        return MANAGER_CANCEL;
    case CONSOLE_REINDEXED:
        return MANAGER_REINDEXED;
    case CONSOLE_ADOPT:
        return MANAGER_ADOPT;
    case CONSOLE_REBUILD:
        return parsed->wait ? MANAGER_REBUILD_WAIT : MANAGER_REBUILD;
    case CONSOLE_DRAIN:
        return MANAGER_DRAIN;
    case CONSOLE_UNDRAIN:
        return MANAGER_UNDRAIN;
    case CONSOLE_SITE_TAKEOVER:
        return MANAGER_TAKEOVER;
    case CONSOLE_SITE_START:
        return MANAGER_SITE_START;
    case CONSOLE_SITE_RELEASE:
        return MANAGER_SITE_RELEASE;
    case CONSOLE_HOLD:
        return parsed->on ? MANAGER_HOLD_ON : MANAGER_HOLD_OFF;
    case CONSOLE_FORGET_MEMBER:
        return MANAGER_FORGET;
    default:
        return parsed->on ? MANAGER_MAINTENANCE_ON : MANAGER_MAINTENANCE_OFF;
    }
}

/* Reads nothing, Z, +01, +0100 or +01:00 as seconds east of UTC. The strptime() of musl lacks %z. */
static bool commands_zone(const char *text, int *offset)
{
    *offset = 0;
    while (str_is_space(*text))
        text++;
    if (!*text || strcmp(text, "Z") == 0)
        return true;
    const size_t n = strlen(text);
    const bool has_minutes = n == 5 || (n == 6 && text[3] == ':');
    uint64_t hours = 0, minutes = 0;
    if (!strchr("+-", *text) || (n != 3 && !has_minutes) ||
        !slice_to_u64((struct slice){text + 1, 2}, &hours))
        return false;
    if (has_minutes && (!str_to_u64(text + n - 2, &minutes) || minutes >= 60))
        return false;
    *offset = (int)(hours * 3600 + minutes * 60) * (*text == '-' ? -1 : 1);
    return true;
}

/* "2026-11-21 22:00", with seconds and a zone (Z, +01:00) if wanted, else UTC; or "+90s" from now. False: neither, or it
 * is past. */
static bool commands_time(const char *text, usec_t *delay)
{
    static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
                                        "%Y-%m-%d %H:%M"};
    if (text[0] == '+')
        return quantity_duration(slice_of(text + 1), USEC_PER_SEC, delay) && *delay > 0;
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        struct tm tm = {0};
        const char *end = strptime(text, forms[i], &tm);
        int off = 0;
        if (!end || !commands_zone(end, &off))
            continue;
        *delay = ((usec_t)timegm(&tm) - off - (usec_t)time(NULL)) * USEC_PER_SEC;
        return *delay > 0;
    }
    return false;
}

void commands_manager(struct console_call *call)
{
    const char *cluster = call->parsed.cluster;
    struct manager_cmd cmd = {
        .kind = commands_kind(&call->parsed),
        .cluster = *cluster ? repl_conf_cluster_index(&call->proxy->conf->repl, cluster) : -1,
        .dry_run = call->parsed.dry_run,
        .accept_data_loss = call->parsed.accept_data_loss,
        .force = call->parsed.force,
        .in_place = call->parsed.in_place,
    };
    if (cmd.force && !cmd.accept_data_loss) {
        console_answer_error(call, ERRRESP_INVALID_PARAMETER_VALUE,
                             "a forced failover can lose acknowledged commits",
                             "Add --accept-data-loss, or ACCEPT DATA LOSS on the console.");
        return;
    }
    if (cmd.cluster < 0 && *cluster) {
        char message[128];
        snprintf(message, sizeof message, "there is no cluster \"%s\"", cluster);
        console_answer_error(call, ERRRESP_INVALID_PARAMETER_VALUE, message,
                             "SHOW CLUSTERS lists them.");
        return;
    }
    if (call->parsed.id == CONSOLE_SWITCHOVER && *call->parsed.literal &&
        !commands_time(call->parsed.literal, &cmd.delay)) {
        console_answer_error(call, ERRRESP_INVALID_PARAMETER_VALUE,
                             "the time must be in the future: use YYYY-MM-DD HH:MM[:SS] (UTC, or "
                             "with Z or +HH:MM) or +10min",
                             NULL);
        return;
    }
    (void)str_copy(cmd.node, sizeof cmd.node, call->parsed.node);
    (void)str_copy(cmd.from, sizeof cmd.from, call->parsed.from);
    struct console_call **roll = &call->console->rolls[cmd.cluster < 0 ? 0 : cmd.cluster];
    if (cmd.kind == MANAGER_ROLL && !cmd.dry_run && !*roll)
        *roll = call;
    manager_command(call->proxy->manager, &cmd, commands_on_done, call);
}

/* The answer to the ROLL tells what became of it. */
static void commands_on_canceled(void *arg, const struct err *e, const char *text)
{
    (void)arg;
    (void)e;
    (void)text;
}

void commands_cancel(struct console *c, uint64_t client)
{
    for (int i = 0; i < REPL_CLUSTERS_MAX; i++)
        if (c->rolls[i] && c->rolls[i]->req.client == client)
            manager_command(c->proxy->manager,
                            &(struct manager_cmd){.kind = MANAGER_CANCEL, .cluster = i},
                            commands_on_canceled, NULL);
}

/* ---- Pools -------------------------------------------------------------------------------------------------------- */

static void commands_on_result(void *arg, const struct err *e)
{
    struct console_call *call = arg;
    if (e->code != 0)
        commands_failed(call, e, NULL);
    else
        console_answer_tag(call, call->command->words);
}

static enum control_op commands_op(enum console_id id)
{
    switch ((int)id) {
    case CONSOLE_PAUSE:
        return CONTROL_PAUSE;
    case CONSOLE_RESUME:
        return CONTROL_RESUME;
    case CONSOLE_RECONNECT:
        return CONTROL_RECONNECT;
    case CONSOLE_WAIT_CLOSE:
        return CONTROL_WAIT_CLOSE;
    case CONSOLE_DISABLE:
        return CONTROL_DISABLE;
    case CONSOLE_ENABLE:
        return CONTROL_ENABLE;
    default:
        return CONTROL_KILL;
    }
}

/* `found` is the answer to find_database. Without one the database is taken to exist, because PAUSE must work in an outage. */
static bool commands_refuse_absent(struct console_call *call, const struct query_result *found,
                                   const struct err *e)
{
    char message[CONF_NAME_MAX + 64];
    if (!found || e->code || query_n_rows(found) > 0)
        return false;
    snprintf(message, sizeof message, "there is no database \"%s\"", call->parsed.database);
    console_answer_error(call, ERRRESP_INVALID_PARAMETER_VALUE, message,
                         "SHOW DATABASES lists those in use.");
    return true;
}

static void commands_run_control(void *arg, const struct query_result *found, const struct err *e)
{
    struct console_call *call = arg;
    if (commands_refuse_absent(call, found, e))
        return;
    struct control_req req = {.op = commands_op(call->parsed.id), .asker = call->req.client};
    (void)str_copy(req.database, sizeof req.database, call->parsed.database);
    control_run(call->proxy->control, &req, commands_on_result, call);
}

static bool has_primary(const struct proxy *p, int cluster)
{
    const struct topology *t = publish_current(p->publish, cluster);
    return t && t->writer >= 0 && t->nodes[t->writer].unreadable != READ_DOWN;
}

/* [database *] takes every name, so the primary is asked whether the database exists. Returns true if `done` will get the answer. */
static bool find_database(struct console_call *call, query_cb done)
{
    struct proxy *p = call->proxy;
    const char *database = call->parsed.database;
    const struct database_conf *d = config_database(p->conf, database);
    struct err e = {0};
    /* The command itself refuses what is not configured. A server connection proves its database. */
    if (!*database || !d || strcmp(database, "tanist") == 0 || strcmp(database, "pgbouncer") == 0 ||
        limits_servers(p->limits, database) > 0)
        return false;
    const struct query_spec spec = {
        .cluster = config_database_cluster(p->conf, d),
        .sql = "SELECT FROM pg_catalog.pg_database WHERE datname = $1",
        .params = {d->dbname[0] ? d->dbname : database},
        .n_params = 1,
        .timeout = 2 * USEC_PER_SEC,
    };
    return has_primary(p, spec.cluster) && manager_query(p->manager, &spec, done, call, &e) == 0;
}

/* What undoes an order is known by the order. */
void commands_control(struct console_call *call)
{
    const enum console_id id = call->parsed.id;
    if (id == CONSOLE_RESUME || id == CONSOLE_ENABLE || !find_database(call, commands_run_control))
        commands_run_control(call, NULL, NULL);
}

/* ---- The daemon --------------------------------------------------------------------------------------------------- */

void commands_shutdown(struct console_call *call)
{
    struct proxy *p = call->proxy;
    const struct daemon_ops *daemon = call->console->daemon;
    /* The answer first: afterwards nobody may be left to send it. */
    console_answer_tag(call, "SHUTDOWN");
    daemon->shutdown(p);
}

void commands_restart(struct console_call *call)
{
    call->console->daemon->restart(call->proxy, commands_on_result, call);
}

void commands_takeover(struct console_call *call)
{
    struct err e = {0};
    (void)call->console->daemon->takeover(call->proxy, &e);
    commands_on_result(call, &e);
}

void commands_dashboard(struct console_call *call)
{
    static const char *const columns[] = {"link", "advice"};
    char link_text[TABLE_CELL_MAX], advice_text[TABLE_CELL_MAX];
    struct strbuf link, advice;
    struct err e = {};
    strbuf_init(&link, link_text, sizeof link_text);
    strbuf_init(&advice, advice_text, sizeof advice_text);
    if (call->console->hooks->link(call->proxy, &link, &advice, &e) != 0) {
        commands_on_result(call, &e);
        return;
    }
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    if (t) {
        table_cell(t, link_text);
        table_cell(t, advice.n ? advice_text : NULL);
    }
    console_answer_rows(call, t, call->command->words);
}

/* ---- EXPLAIN ROUTE ------------------------------------------------------------------------------------------------ */

static void commands_run_explain(void *arg, const struct query_result *found, const struct err *e)
{
    struct console_call *call = arg;
    if (commands_refuse_absent(call, found, e))
        return;
    static const char *const columns[] = {"item", "value", "explanation"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    const struct explain x = {
        .database = *call->parsed.database ? call->parsed.database : "postgres",
        .user = *call->parsed.user ? call->parsed.user : call->req.user,
        .floor = call->parsed.floor,
        .application = call->parsed.application,
        .address = call->parsed.address,
        .listener = call->parsed.listener,
        .sql = call->parsed.sql,
    };
    if (t)
        explain(call->proxy, &x, t);
    console_answer_rows(call, t, "EXPLAIN ROUTE");
}

void commands_explain(struct console_call *call)
{
    if (!find_database(call, commands_run_explain))
        commands_run_explain(call, NULL, NULL);
}
