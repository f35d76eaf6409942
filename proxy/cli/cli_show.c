#include "cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_activity.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_screen.h"
#include "cli_status.h"

/* Commands that only read: once, or again and again (--watch, --follow). */

typedef int print_fn(const struct cli *cli, FILE *out);

/* ---- Again and again ---------------------------------------------------------------------------------------------- */

static void pause_for(int seconds)
{
    struct timespec left = {.tv_sec = seconds};
    while (nanosleep(&left, &left) != 0)
        ;
}

/* A daemon that is not there may be started again: that it is missing is said once, below what was there before. */
static int print_or_watch(const struct cli *cli, print_fn *once)
{
    if (!cli->watch_s)
        return once(cli, stdout);
    for (struct cli now = *cli; !ferror(stdout); pause_for(cli->watch_s)) {
        char *text = NULL;
        size_t n = 0;
        FILE *f = open_memstream(&text, &n);
        if (!f)
            return CLI_USAGE;
        const int rc = once(&now, f);
        now.quiet = rc == CLI_NOT_RUNNING;
        if (fclose(f) == 0 && n > 0)
            cli_screen_draw(text);
        free(text);
    }
    return CLI_OK;
}

/* ---- One table ---------------------------------------------------------------------------------------------------- */

struct view {
    const char *sql;
    const char *const *columns; /* without a width; NULL: all */
    const char *const *narrow;  /* on a terminal, the most important first */
    const char *note;           /* of these, the one that is shown below each row */
    /* The optional test of the rows that makes the exit code CLI_REFUSED. */
    bool (*refuses)(const struct table *t);
};

static int show(const struct cli *cli, const struct view *v, FILE *out)
{
    struct cli_conn *conn;
    struct table *t = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, v->sql, CLI_SHOW_TIMEOUT_S, &t);
    if (t && cli->format != CLI_TABLE)
        cli_print_rows(t, NULL, cli->format, out);
    else if (t && cli->style.width)
        cli_print_people(t, v->narrow, v->note, &cli->style, out);
    else if (t)
        cli_print_people(t, v->columns, NULL, &cli->style, out);
    if (t && v->refuses && v->refuses(t))
        rc = CLI_REFUSED;
    table_free(t);
    cli_conn_close(conn);
    return rc;
}

static int topology(const struct cli *cli, FILE *out)
{
    static const char *const columns[] = {"cluster",   "node",           "host",     "port",
                                          "role",      "state",          "timeline", "replay_lsn",
                                          "lag_bytes", "zone",           "weight",   "readable",
                                          "reason",    "server_version", NULL};
    static const char *const narrow[] = {"node", "role",   "state",   "readable",       "lag_bytes",
                                         "host", "port",   "reason",  "replay_lsn",     "timeline",
                                         "zone", "weight", "cluster", "server_version", NULL};
    return show(cli, &(struct view){"SHOW NODES", columns, narrow, "reason", NULL}, out);
}

static int pools(const struct cli *cli, FILE *out)
{
    static const char *const columns[] = {"database",  "user",      "cl_active", "cl_waiting",
                                          "sv_active", "sv_idle",   "sv_used",   "sv_login",
                                          "maxwait",   "pool_mode", NULL};
    static const char *const narrow[] = {"database", "user",      "cl_active", "cl_waiting",
                                         "maxwait",  "sv_active", "sv_idle",   "sv_used",
                                         "sv_login", "pool_mode", NULL};
    return show(cli, &(struct view){"SHOW POOLS", columns, narrow, NULL, NULL}, out);
}

static int any_table(const struct cli *cli, FILE *out)
{
    static const char *const statements[] = {"id",        "calls",   "time_us",  "longest_us",
                                             "wait_us",   "primary", "database", "user",
                                             "statement", NULL};
    char sql[CLI_SQL_MAX];
    snprintf(sql, sizeof sql, "SHOW %s%s", cli->args[0], cli->all_members ? " OF ALL MEMBERS" : "");
    const bool has_texts = slice_ieq(slice_of(cli->args[0]), "statements");
    return show(cli, &(struct view){sql, NULL, has_texts ? statements : NULL, "statement", NULL},
                out);
}

static int activity(const struct cli *cli, FILE *out)
{
    struct cli_conn *conn;
    struct table *t = NULL;
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "SHOW ACTIVITY", CLI_SHOW_TIMEOUT_S, &t);
    if (t && cli->format == CLI_TABLE && !cli->wide)
        cli_activity_print(t, &cli->style, out);
    else if (t)
        cli_print_rows(t, NULL, cli->format, out);
    table_free(t);
    cli_conn_close(conn);
    return rc;
}

/* Appends the options that describe a session, without the closing parenthesis. Returns false if there are none. */
static bool open_session_options(const struct cli *cli, struct strbuf *b)
{
    const char *const options[][2] = {{"DATABASE", cli->database},
                                      {"USER", cli->user},
                                      {"APPLICATION", cli->application},
                                      {"ADDRESS", cli->address},
                                      {"LISTENER", cli->listener}};
    int given = 0;
    for (size_t i = 0; i < ARRAY_LEN(options); i++) {
        if (!options[i][1])
            continue;
        strbuf_addf(b, "%s%s ", given++ ? ", " : "(", options[i][0]);
        strbuf_add_sql_ident(b, options[i][1]);
    }
    return given > 0;
}

static int explain(const struct cli *cli, FILE *out)
{
    char sql[CLI_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof sql);
    strbuf_adds(&b, "EXPLAIN ROUTE ");
    if (open_session_options(cli, &b))
        strbuf_adds(&b, ") ");
    strbuf_adds(&b, cli->args[0]);
    if (b.truncated) {
        fprintf(stderr, "tanist: the statement is longer than %d bytes\n", CLI_SQL_MAX - 256);
        return CLI_USAGE;
    }
    return show(cli, &(struct view){sql, NULL, NULL, "explanation", NULL}, out);
}

/* ---- Status ------------------------------------------------------------------------------------------------------- */

/* A daemon that is older than this program does not know the command: then *out is NULL. */
static int ask_newer(struct cli_conn *conn, const char *sql, struct table **out)
{
    struct err e = {0};
    if (cli_conn_query(conn, sql, CLI_SHOW_TIMEOUT_S, out, &e) == 0 || e.code == ERR_SERVER)
        return CLI_OK;
    return cli_ask_complain(&e, NULL);
}

static int status(const struct cli *cli, FILE *out)
{
    enum {
        CLUSTERS,
        NODES,
        PAUSES,
        MEMBERS,
        CHECKS,
        SLOTS,
        READS,
        PRIMARY_READS,
        CERTS,
        SITES,
        PARTS
    };
    static const struct {
        const char *name, *sql;
    } sources[PARTS] = {
        [CLUSTERS] = {"clusters", "SHOW CLUSTERS"},
        [NODES] = {"nodes", "SHOW NODES"},
        [PAUSES] = {"pauses", "SHOW PAUSES"},
        [MEMBERS] = {"members", "SHOW MEMBERS"},
        [CHECKS] = {"failed_checks", "SHOW FAILED_CHECKS"},
        [SLOTS] = {"slots", "SHOW SLOTS"},
        [READS] = {"reads", "SHOW READS"},
        [PRIMARY_READS] = {"primary_reads", "SHOW PRIMARY_READS"},
        [CERTS] = {"certificates", "SHOW CERTIFICATES"},
        [SITES] = {"sites", "SHOW SITES"},
    };
    struct cli_conn *conn;
    struct table *t[PARTS] = {0};
    struct cli_print_part parts[PARTS];
    int n = 0, rc = cli_ask_connect(cli, &conn);
    for (int i = 0; i < PARTS && rc == CLI_OK; i++) {
        rc = i <= NODES ? cli_ask(cli, conn, sources[i].sql, CLI_SHOW_TIMEOUT_S, &t[i])
                        : ask_newer(conn, sources[i].sql, &t[i]);
        if (t[i])
            parts[n++] = (struct cli_print_part){sources[i].name, t[i], NULL};
    }
    if (rc == CLI_OK) {
        /* People get what fits a terminal, programs get everything. */
        const struct cli_status s = {.clusters = t[CLUSTERS],
                                     .nodes = t[NODES],
                                     .pauses = t[PAUSES],
                                     .members = t[MEMBERS],
                                     .failed_checks = t[CHECKS],
                                     .slots = t[SLOTS],
                                     .reads = t[READS],
                                     .primary_reads = t[PRIMARY_READS],
                                     .certificates = t[CERTS],
                                     .sites = t[SITES]};
        if (cli->format == CLI_TABLE)
            cli_status_print(&s, &cli->style, out);
        else
            cli_print_parts(parts, n, cli->format, out);
        rc = cli_status_exit(&s);
    }
    for (int i = 0; i < PARTS; i++)
        table_free(t[i]);
    cli_conn_close(conn);
    return rc;
}

/* ---- Events ------------------------------------------------------------------------------------------------------- */

static const char *const event_columns[] = {"time", "level",   "event", "cluster",
                                            "node", "message", NULL};

static int events(const struct cli *cli, FILE *out)
{
    static const char *const narrow[] = {"time",    "level",   "event", "node",
                                         "cluster", "message", NULL};
    return show(cli, &(struct view){"SHOW EVENTS", event_columns, narrow, "message", NULL}, out);
}

/* Those that are newer than *last, which moves on. */
static void print_new_events(const struct cli *cli, const struct table *t, int64_t *last)
{
    for (int row = 0; row < table_n_rows(t); row++) {
        const int64_t id = table_number(t, row, table_find(t, "id"));
        if (id <= *last)
            continue;
        *last = id;
        cli_print_line(t, row, cli->format == CLI_TABLE ? event_columns : NULL, cli->format,
                       stdout);
    }
    (void)fflush(stdout);
}

static int follow_daemon(const struct cli *cli, int64_t *last)
{
    struct cli_conn *conn;
    struct table *t = NULL;
    struct err e = {0};
    const int rc = cli_ask_connect(cli, &conn);
    if (rc != CLI_OK)
        return rc;
    while (cli_conn_query(conn, "SHOW EVENTS", CLI_SHOW_TIMEOUT_S, &t, &e) == 0 && t) {
        print_new_events(cli, t, last);
        table_free(t);
        pause_for(1);
    }
    cli_conn_close(conn);
    return CLI_OK;
}

/* This runs until the user ends it, also over the end of a daemon and the start of the next one. */
static int follow_events(const struct cli *cli)
{
    struct cli now = *cli;
    int64_t last = 0;
    int rc;
    while ((rc = follow_daemon(&now, &last)) == CLI_OK || (last > 0 && rc == CLI_NOT_RUNNING)) {
        now.quiet = rc == CLI_NOT_RUNNING;
        pause_for(1);
    }
    return rc;
}

/* ---- Commands ----------------------------------------------------------------------------------------------------- */

int cli_status(const struct cli *cli)
{
    return print_or_watch(cli, status);
}

int cli_topology(const struct cli *cli)
{
    return print_or_watch(cli, topology);
}

int cli_events(const struct cli *cli)
{
    return cli->follow ? follow_events(cli) : print_or_watch(cli, events);
}

int cli_pools(const struct cli *cli)
{
    return print_or_watch(cli, pools);
}

int cli_activity(const struct cli *cli)
{
    return print_or_watch(cli, activity);
}

int cli_show(const struct cli *cli)
{
    return print_or_watch(cli, any_table);
}

int cli_explain(const struct cli *cli)
{
    return print_or_watch(cli, explain);
}

static bool is_login_refused(const struct table *t)
{
    const int row = table_find_row(t, "verdict");
    return row < 0 || strcmp(table_get(t, row, 1), "refuse") == 0;
}

int cli_explain_login(const struct cli *cli)
{
    if (!cli->user) {
        fputs("tanist: explain-login needs --user NAME\n", stderr);
        return CLI_USAGE;
    }
    char sql[CLI_SQL_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof sql);
    strbuf_adds(&b, "EXPLAIN LOGIN ");
    (void)open_session_options(cli, &b);
    strbuf_addf(&b, "%s%s)", cli->tls ? ", TLS" : "", cli->replication ? ", REPLICATION" : "");
    if (b.truncated) {
        fputs("tanist: a name is too long\n", stderr);
        return CLI_USAGE;
    }

    return show(cli, &(struct view){sql, NULL, NULL, "explanation", is_login_refused}, stdout);
}
