#include "cli.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_slots.h"
#include "cli_text.h"

/* Commands that change something in the running daemon. */

static bool confirmed(const struct cli *cli, const char *what)
{
    char question[CLI_SQL_MAX + 16];
    snprintf(question, sizeof question, "%s: are you sure?", what);
    return cli_ask_user(cli, what, question);
}

/* Reports have one column and are text, not a table. */
static void print_report(const struct table *t)
{
    for (int row = 0; row < table_n_rows(t); row++)
        for (int col = 0; col < table_n_cols(t); col++) {
            const char *text = table_get(t, row, col);
            cli_text_printf(stdout, "%s%s", text ? text : "",
                            col == table_n_cols(t) - 1 ? "\n" : "  ");
        }
}

static int change(const struct cli *cli, const char *sql)
{
    struct cli_conn *conn;
    struct table *t = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, sql, CLI_CHANGE_TIMEOUT_S, &t);
    if (t)
        print_report(t);
    else if (rc == CLI_OK)
        fputs("done\n", stderr);
    table_free(t);
    cli_conn_close(conn);
    return rc;
}

static void add_name(struct strbuf *b, const char *keyword, const char *name)
{
    if (!name)
        return;
    strbuf_adds(b, keyword);
    strbuf_add_sql_ident(b, name);
}

/* Begins sql with `words [node] [CLUSTER name]`, and returns the buffer to append options to. */
static struct strbuf cluster_command(const struct cli *cli, const char *words, const char *node,
                                     char sql[CLI_SQL_MAX])
{
    struct strbuf b;
    strbuf_init(&b, sql, CLI_SQL_MAX);
    strbuf_adds(&b, words);
    add_name(&b, " ", node);
    add_name(&b, " CLUSTER ", cli->cluster);
    return b;
}

static int change_cluster(const struct cli *cli, const char *words, const char *node)
{
    char sql[CLI_SQL_MAX];
    cluster_command(cli, words, node, sql);
    return change(cli, sql);
}

/* Returns true if SHOW NODES reports a collation problem for the node. Errors are ignored, because
 * the command that follows reports them. */
static bool has_other_collations(const struct cli *cli, const char *node)
{
    struct cli quiet = *cli;
    struct cli_conn *conn = NULL;
    struct table *t = NULL;
    struct err ignored = {0};
    bool found = false;
    quiet.quiet = true;
    if (cli_ask_connect(&quiet, &conn) == CLI_OK &&
        cli_conn_query(conn, "SHOW NODES", CLI_SHOW_TIMEOUT_S, &t, &ignored) == 0)
        for (int row = 0; t && row < table_n_rows(t); row++)
            found |= !strcmp(table_text(t, row, "node"), node) && *table_text(t, row, "collation");
    table_free(t);
    cli_conn_close(conn);
    return found;
}

static int promote(const struct cli *cli, const char *word)
{
    char sql[CLI_SQL_MAX];
    struct strbuf b = cluster_command(cli, word, NULL, sql);
    add_name(&b, " TO ", cli->to);
    if (cli->at) {
        strbuf_adds(&b, " AT ");
        strbuf_add_sql_literal(&b, cli->at);
    }
    if (cli->accept_data_loss)
        strbuf_adds(&b, " ACCEPT DATA LOSS");
    if (cli->force)
        strbuf_adds(&b, " FORCE");
    const bool asks = !cli->yes && isatty(STDIN_FILENO);
    if (!cli->dry_run && (asks || (cli->to && has_other_collations(cli, cli->to))))
        cli_slots_warn_of_loss(cli, sql);
    if (cli->dry_run)
        strbuf_adds(&b, " DRY RUN");
    if (!cli->dry_run && !confirmed(cli, sql))
        return CLI_REFUSED;
    return change(cli, sql);
}

int cli_switchover(const struct cli *cli)
{
    return promote(cli, "SWITCHOVER");
}

/* What became of a command that a signal, or the end of --timeout, cancels. */
struct outcome {
    struct cli_conn *conn;
    int rc;
    /* The signal; SIGALRM for the time; 0: the command was not cancelled. */
    int ended;
    struct table *rows;
    struct err e;
};

/* Returns the exit code, which `report` gives if the daemon was reached. */
static int change_waiting(const struct cli *cli, const char *sql, int default_timeout_s,
                          int (*report)(const struct cli *cli, struct outcome *o))
{
    struct outcome o = {0};
    int rc = cli_ask_connect(cli, &o.conn);
    if (rc != CLI_OK)
        return rc;
    o.rc = cli_conn_query_waiting(o.conn, sql, cli->timeout_s ? cli->timeout_s : default_timeout_s,
                                  &o.ended, &o.rows, &o.e);
    rc = report(cli, &o);
    table_free(o.rows);
    cli_conn_close(o.conn);
    return rc;
}

static int report_roll(const struct cli *cli, struct outcome *o)
{
    (void)cli;
    if (o->rc == ERR_TIMEOUT) {
        fputs("tanist: the roll ends as soon as no node is being restarted\n", stderr);
        return CLI_TIMED_OUT;
    }
    if (o->rc != 0) {
        const int rc = cli_ask_complain(&o->e, cli_conn_hint(o->conn));
        return o->ended == SIGALRM ? CLI_TIMED_OUT : rc;
    }
    if (o->rows)
        print_report(o->rows);
    return CLI_OK;
}

/* Prints the command's dry run and asks. Returns true if it is to run; else *rc is the exit code. */
static bool plan_confirmed(const struct cli *cli, const char *sql, int *rc)
{
    char dry_run[CLI_SQL_MAX + 16];
    snprintf(dry_run, sizeof dry_run, "%s DRY RUN", sql);
    *rc = change(cli, dry_run);
    if (*rc != CLI_OK || cli->dry_run)
        return false;
    (void)fflush(stdout);
    *rc = CLI_REFUSED;
    return confirmed(cli, sql);
}

int cli_roll(const struct cli *cli)
{
    enum { DAY_S = 86400 };
    char sql[CLI_SQL_MAX];
    int rc;
    cluster_command(cli, "ROLL", NULL, sql);
    return plan_confirmed(cli, sql, &rc) ? change_waiting(cli, sql, DAY_S, report_roll) : rc;
}

/* The plan of a takeover needs the servers. An error is ignored: the plan reports any obstacle. */
static int start_site(const struct cli *cli)
{
    char sql[CLI_SQL_MAX];
    struct cli_conn *conn;
    struct table *t = NULL;
    struct strbuf b = cluster_command(cli, "SITE START", cli->args[0], sql);
    strbuf_adds(&b, cli->dry_run ? " DRY RUN" : "");
    struct err e = {0};
    const int timeout_s = cli->timeout_s ? cli->timeout_s : CLI_CHANGE_TIMEOUT_S;
    const int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK && cli_conn_query(conn, sql, timeout_s, &t, &e) == 0 && t)
        print_report(t);
    (void)fflush(stdout);
    table_free(t);
    cli_conn_close(conn);
    return rc;
}

static int change_site(const struct cli *cli, const char *words)
{
    char sql[CLI_SQL_MAX];
    int rc;
    cluster_command(cli, words, cli->args[0], sql);
    return plan_confirmed(cli, sql, &rc) ? change(cli, sql) : rc;
}

int cli_site_takeover(const struct cli *cli)
{
    const int rc = start_site(cli);
    return rc != CLI_OK ? rc : change_site(cli, "SITE TAKEOVER");
}

int cli_site_release(const struct cli *cli)
{
    return change_site(cli, "SITE RELEASE");
}

int cli_cancel(const struct cli *cli)
{
    return change_cluster(cli, "CANCEL", NULL);
}

int cli_failover(const struct cli *cli)
{
    return promote(cli, "FAILOVER");
}

int cli_adopt(const struct cli *cli)
{
    char sql[CLI_SQL_MAX];
    struct strbuf b = cluster_command(cli, "ADOPT", cli->args[0], sql);
    int rc;
    if (!cli->yes && isatty(STDIN_FILENO))
        return plan_confirmed(cli, sql, &rc) ? change(cli, sql) : rc;
    if (cli->dry_run)
        strbuf_adds(&b, " DRY RUN");
    if (!cli->dry_run && !confirmed(cli, sql))
        return CLI_REFUSED;
    return change(cli, sql);
}

static struct strbuf rebuild_command(const struct cli *cli, const char *node, char sql[CLI_SQL_MAX])
{
    struct strbuf b = cluster_command(cli, "REBUILD", node, sql);
    if (cli->in_place)
        strbuf_adds(&b, " IN PLACE");
    return b;
}

/* Each answer to WAIT is a line of progress, and the last one has none. */
int cli_rebuild_node(const struct cli *cli, const char *node, const char *indent)
{
    char sql[CLI_SQL_MAX];
    struct cli_conn *conn;
    struct strbuf b = rebuild_command(cli, node, sql);
    int rc = cli_ask_connect(cli, &conn);
    for (bool first = true, more = true; rc == CLI_OK && more; first = false) {
        struct table *t = NULL;
        rc = cli_ask(cli, conn, sql, CLI_CHANGE_TIMEOUT_S, &t);
        more = t != NULL;
        if (t) {
            fputs(indent, stdout);
            print_report(t);
        }
        (void)fflush(stdout);
        table_free(t);
        if (first)
            strbuf_adds(&b, " WAIT");
    }
    cli_conn_close(conn);
    return rc;
}

int cli_rebuild(const struct cli *cli)
{
    char sql[CLI_SQL_MAX];
    rebuild_command(cli, cli->args[0], sql);
    const int rc = confirmed(cli, sql) ? cli_rebuild_node(cli, cli->args[0], "") : CLI_REFUSED;
    if (rc == CLI_OK)
        fputs("done: the new copy streams, and the old data is removed\n", stderr);
    return rc;
}

int cli_drain(const struct cli *cli)
{
    return change_cluster(cli, "DRAIN", cli->args[0]);
}

int cli_undrain(const struct cli *cli)
{
    return change_cluster(cli, "UNDRAIN", cli->args[0]);
}

int cli_reindexed(const struct cli *cli)
{
    return change_cluster(cli, "REINDEXED", NULL);
}

int cli_forget(const struct cli *cli)
{
    return change_cluster(cli, "FORGET MEMBER", cli->args[0]);
}

static const char *database_command(const struct cli *cli, const char *word, char sql[CLI_SQL_MAX])
{
    struct strbuf b;
    strbuf_init(&b, sql, CLI_SQL_MAX);
    strbuf_adds(&b, word);
    add_name(&b, " ", cli->n_args > 0 ? cli->args[0] : NULL);
    return sql;
}

/* What there was to wait for has not ended in time, or somebody lost patience. As with psql and pgbouncer the pause is taken
 * back then. If it came about in that very moment, so it is by RESUME. */
static int gave_up(struct cli_conn *conn, int signo, int rc, const char *resume, struct err *e)
{
    struct table *t = NULL;
    if (rc == 0)
        rc = cli_conn_query(conn, resume, CLI_SHOW_TIMEOUT_S, &t, e);
    else if (rc == ERR_SERVER && strcmp(e->sqlstate, "57014") == 0)
        rc = 0;
    table_free(t);
    if (rc != 0) {
        cli_ask_complain(
            e, "It may still be paused: check with tanist status, end it with tanist resume.");
        return CLI_NO_ANSWER;
    }
    fprintf(stderr, "tanist: %s: nothing is paused, clients go on as before\n",
            signo == SIGALRM ? "transactions did not end in time" : "interrupted");
    if (signo == SIGALRM)
        return CLI_TIMED_OUT;
    (void)fflush(NULL);
    (void)raise(signo); /* a script that calls us ends, too */
    return CLI_TIMED_OUT;
}

static void warn_of_other_members(struct cli_conn *conn)
{
    struct table *t = NULL;
    struct err ignored = {0};
    bool others = false;
    if (cli_conn_query(conn, "SHOW MEMBERS", CLI_SHOW_TIMEOUT_S, &t, &ignored) != 0)
        return;
    for (int row = 0; t && row < table_n_rows(t); row++)
        others |= strcmp(table_text(t, row, "here"), "t") != 0;
    table_free(t);
    if (others)
        fputs("warning: only this member is paused. The others still write, and as the leader they "
              "start\n"
              "stopped servers and failovers. For work on the primary, use tanist hold on\n",
              stderr);
}

static int report_pause(const struct cli *cli, struct outcome *o)
{
    char resume[CLI_SQL_MAX];
    if (o->ended)
        return gave_up(o->conn, o->ended, o->rc, database_command(cli, "RESUME", resume), &o->e);
    if (o->rc != 0)
        return cli_ask_complain(&o->e, cli_conn_hint(o->conn));
    if (cli->n_args > 0)
        fprintf(stderr,
                "database %s is paused until tanist resume %s\n"
                "To restart a node's PostgreSQL pause everything: tanist pause\n",
                cli->args[0], cli->args[0]);
    else
        fputs("everything is paused until tanist resume\n", stderr);
    warn_of_other_members(o->conn);
    return CLI_OK;
}

static int order_client(const struct cli *cli, const char *words)
{
    char sql[CLI_SQL_MAX];
    cluster_command(cli, words, cli->args[0], sql);
    return change(cli, sql);
}

int cli_activity_cancel(const struct cli *cli)
{
    return order_client(cli, "CANCEL_CLIENT");
}

int cli_activity_end(const struct cli *cli)
{
    return order_client(cli, "KILL_CLIENT");
}

int cli_pause(const struct cli *cli)
{
    char sql[CLI_SQL_MAX];
    return change_waiting(cli, database_command(cli, "PAUSE", sql), CLI_CHANGE_TIMEOUT_S,
                          report_pause);
}

int cli_resume(const struct cli *cli)
{
    char sql[CLI_SQL_MAX];
    return change(cli, database_command(cli, "RESUME", sql));
}

static int turn(const struct cli *cli, const char *name, const char *on, const char *off)
{
    const bool is_on = strcmp(cli->args[0], "on") == 0;
    if (!is_on && strcmp(cli->args[0], "off") != 0) {
        fprintf(stderr, "tanist: %s is on or off, not \"%s\"\n", name, cli->args[0]);
        return CLI_USAGE;
    }
    return change_cluster(cli, is_on ? on : off, NULL);
}

int cli_hold(const struct cli *cli)
{
    return turn(cli, "hold", "HOLD ON", "HOLD OFF");
}

int cli_maintenance(const struct cli *cli)
{
    return turn(cli, "maintenance", "MAINTENANCE ON", "MAINTENANCE OFF");
}

int cli_dashboard(const struct cli *cli)
{
    struct cli_conn *conn;
    struct table *t = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "DASHBOARD", CLI_SHOW_TIMEOUT_S, &t);
    if (t && table_n_rows(t) == 1) {
        const char *advice = table_value(t, 0, "advice");
        cli_text_printf(stdout, "%s\n", table_value(t, 0, "link"));
        if (advice)
            cli_text_printf(stderr, "%s\n", advice);
    }
    table_free(t);
    cli_conn_close(conn);
    return rc;
}

int cli_reload(const struct cli *cli)
{
    return change(cli, "RELOAD");
}

int cli_restart(const struct cli *cli)
{
    return change(cli, "RESTART");
}

int cli_stop(const struct cli *cli)
{
    struct cli_conn *conn;
    struct table *t = NULL;
    struct err e = {0};
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "SHUTDOWN", CLI_SHOW_TIMEOUT_S, &t);
    if (rc == CLI_OK &&
        cli_conn_wait_gone(conn, cli->timeout_s ? cli->timeout_s : CLI_CHANGE_TIMEOUT_S, &e) != 0) {
        fputs("tanist: the daemon has not stopped yet\n", stderr);
        rc = CLI_TIMED_OUT;
    }
    table_free(t);
    cli_conn_close(conn);
    return rc;
}
