#include "cli_conn.h"

#include <errno.h>
#include <libpq-fe.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf.h"
#include "replication/core/control_session.h"
#include "replication/base/table.h"
#include "replication/base/login_error.h"
#include "cli_kinds.h"

enum { HINT_MAX = 1024, CANCEL_TIMEOUT_S = 10 };

struct cli_conn {
    PGconn *pg;
    int peer; /* descriptor of the process at the other end of a Unix socket, or -1 */
    bool is_console;
    char hint[HINT_MAX];
};

/* libpq's texts end with a newline and may have several lines; an error here is one line. */
static int cli_conn_error(struct err *e, int code, const char *text)
{
    char line[ERR_TEXT_MAX];
    (void)str_copy(line, sizeof line, text);
    for (size_t n = strlen(line); n && line[n - 1] == '\n'; n--)
        line[n - 1] = '\0';
    for (char *p = line; *p; p++)
        if (*p == '\n' || *p == '\t')
            *p = ' ';
    return err_set(e, code, "%s", line);
}

/* Waits for the socket; false when the time is over. */
static bool cli_conn_wait(int fd, bool write, usec_t deadline)
{
    struct pollfd p = {.fd = fd, .events = write ? POLLOUT : POLLIN};
    for (;;) {
        usec_t left = deadline - clock_now(clock_real());
        int rc = left > 0 ? poll(&p, 1, (int)(left / USEC_PER_MS) + 1) : 0;
        if (rc >= 0 || errno != EINTR)
            return rc > 0;
    }
}

static usec_t cli_conn_deadline(int timeout_s)
{
    return clock_now(clock_real()) + timeout_s * USEC_PER_SEC;
}

/* By SQLSTATE: the server's words are in its own language. */
static int cli_conn_failure(const PGconn *pg, struct err *e)
{
    struct err said = {0};
    login_error_read(PQerrorMessage(pg), &said);
    const bool refused = strncmp(said.sqlstate, "28", 2) == 0 ||
                         strcmp(said.sqlstate, "42501") == 0 || PQconnectionNeedsPassword(pg);
    const int rc = cli_conn_error(e, refused ? ERR_AUTH : ERR_IO, said.text);
    (void)str_copy(e->sqlstate, sizeof e->sqlstate, said.sqlstate);
    return rc;
}

static int cli_conn_poll(PGconn *pg, usec_t deadline, struct err *e)
{
    PostgresPollingStatusType want = PGRES_POLLING_WRITING;
    for (;;) {
        if (want == PGRES_POLLING_OK)
            return 0;
        if (want == PGRES_POLLING_FAILED)
            return cli_conn_failure(pg, e);
        if (!cli_conn_wait(PQsocket(pg), want == PGRES_POLLING_WRITING, deadline))
            return err_set(e, ERR_TIMEOUT, "no answer in time");
        want = PQconnectPoll(pg);
    }
}

static int cli_conn_peer(int fd)
{
    struct ucred cred;
    socklen_t n = sizeof cred;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &n) != 0 || cred.pid <= 0)
        return -1;
    return (int)syscall(SYS_pidfd_open, cred.pid, 0);
}

/* libpq does the same by default, but with musl its stderr is not the one of cli_text.h. */
static void cli_conn_print_notice(void *arg, const char *message)
{
    (void)arg;
    fputs(message, stderr);
}

/* Takes pg. */
static int cli_conn_open(PGconn *pg, int timeout_s, struct cli_conn **out, struct err *e)
{
    *out = NULL;
    struct cli_conn *c = calloc(1, sizeof *c);
    int rc;
    if (!c || !pg)
        rc = err_set(e, ERR_NOMEM, "out of memory");
    else if (PQstatus(pg) == CONNECTION_BAD)
        rc = cli_conn_failure(pg, e);
    else {
        (void)PQsetErrorVerbosity(pg, PQERRORS_VERBOSE);
        (void)PQsetNoticeProcessor(pg, cli_conn_print_notice, NULL);
        rc = cli_conn_poll(pg, cli_conn_deadline(timeout_s), e);
    }
    if (rc != 0) {
        PQfinish(pg);
        free(c);
        return rc;
    }
    (void)PQsetErrorVerbosity(pg, PQERRORS_DEFAULT);
    c->pg = pg;
    c->peer = cli_conn_peer(PQsocket(pg));
    *out = c;
    return 0;
}

static void cli_conn_on_notice(void *arg, const char *message)
{
    (void)arg;
    /* That a shutdown ends the connection is no news to who asked for it. */
    if (strncmp(message, "FATAL", 5) != 0)
        fputs(message, stderr);
}

static int cli_conn_forbidden(const char *dir, struct err *e)
{
    char shown[160];
    struct strbuf b;
    struct stat st;
    const struct passwd *owner = stat(dir, &st) == 0 ? getpwuid(st.st_uid) : NULL;
    /* The path may be one that another user has chosen. */
    strbuf_init(&b, shown, sizeof shown);
    for (const char *p = dir; *p; p++)
        strbuf_addc(&b, *p >= ' ' && *p <= '~' ? *p : '?');
    return err_set(e, ERR_AUTH,
                   "no right to the control socket: state_dir %s is open only to %s: run this as "
                   "that user or as root",
                   shown, owner ? owner->pw_name : "its owner");
}

int cli_conn_find_forbidden(int port, struct err *e)
{
    char line[512], name[32];
    int rc = 0;
    snprintf(name, sizeof name, "/.s.PGSQL.%d\n", port);
    FILE *sockets = fopen("/proc/net/unix", "re");
    while (sockets && rc == 0 && fgets(line, sizeof line, sockets)) {
        char *dir = strstr(line, " /"), *last = strrchr(line, '/');
        if (!dir || strcmp(last, name) != 0)
            continue;
        last[strlen(last) - 1] = '\0';
        if (access(dir + 1, W_OK) == 0 || errno != EACCES)
            continue;
        *last = '\0';
        rc = cli_conn_forbidden(dir + 1, e);
    }
    if (sockets)
        (void)fclose(sockets);
    return rc;
}

/* Why nobody answered at a Unix socket, of which libpq has only words. */
static int cli_conn_missing(const char *dir, int port, struct err *e)
{
    struct sockaddr_un un = {.sun_family = AF_UNIX};
    snprintf(un.sun_path, sizeof un.sun_path, "%s/.s.PGSQL.%d", dir, port);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const int failed = connect(fd, (const struct sockaddr *)&un, sizeof un) == 0 ? 0 : errno;
    if (fd >= 0)
        (void)close(fd);
    if (failed == ENOENT || failed == ECONNREFUSED)
        return err_set(e, ERR_NOTFOUND, "no process listens at %s", un.sun_path);
    return failed == EACCES ? cli_conn_forbidden(dir, e) : e->code;
}

int cli_conn_open_console(const char *dir, int port, int timeout_s, struct cli_conn **out,
                          struct err *e)
{
    char port_text[16];
    snprintf(port_text, sizeof port_text, "%d", port);
    const struct passwd *pw = getpwuid(geteuid());
    /* The daemon knows us by the socket's credentials; the name is for its log. */
    const char *user = pw ? pw->pw_name : "tanist";
    const char *const keys[] = {"host",    "port",       "dbname", "user", "application_name",
                                "sslmode", "gssencmode", NULL};
    const char *const values[] = {dir,      port_text, "tanist",  user,
                                  "tanist", "disable", "disable", NULL};
    int rc = cli_conn_open(PQconnectStartParams(keys, values, 0), timeout_s, out, e);
    if (rc == 0) {
        (*out)->is_console = true;
        (void)PQsetNoticeProcessor((*out)->pg, cli_conn_on_notice, NULL);
    }
    return rc == ERR_IO && !*e->sqlstate ? cli_conn_missing(dir, port, e) : rc;
}

/* Takes pg, a login to PostgreSQL for SQL. */
static int cli_conn_open_session(PGconn *pg, int timeout_s, struct cli_conn **out, struct err *e)
{
    char sql[CONTROL_SESSION_SQL_MAX];
    struct strbuf b;
    struct table *none = NULL;
    int rc = cli_conn_open(pg, timeout_s, out, e);
    if (rc != 0)
        return rc;
    strbuf_init(&b, sql, sizeof sql);
    control_session_sql(PQserverVersion(pg), &b);
    BUG_ON(b.truncated);
    rc = cli_conn_query(*out, sql, timeout_s, &none, e);
    table_free(none);
    if (rc != 0) {
        cli_conn_close(*out);
        *out = NULL;
    }
    return rc;
}

static PGconn *start_node_login(const struct repl_conf *repl, const struct node_conf *node,
                                const char *dbname, const char *replication,
                                struct monitor_login *login)
{
    char port_text[16];
    snprintf(port_text, sizeof port_text, "%d", (int)node->port);
    const int cluster = repl_conf_cluster_index(repl, node->cluster);
    const char *conninfo = cluster < 0 ? "" : repl->clusters[cluster].monitor;
    repl_conf_use_secrets(repl);
    monitor_login_init(login, conninfo, node->host, (uint16_t)node->port);
    /* A connection string as dbname is expanded; keys behind it win, and empty values are ignored. */
    const char *const keys[] = {"dbname",   "dbname",           "host",        "hostaddr",
                                "port",     "application_name", "replication", "client_encoding",
                                "password", "passfile",         "sslkey",      NULL};
    /* Only the first dbname that is not empty is expanded, which must not be a database's name. */
    const char *const values[] = {*conninfo || !dbname ? conninfo : "host=",
                                  dbname,
                                  node->host,
                                  node->found_at,
                                  port_text,
                                  "tanist check",
                                  replication,
                                  "UTF8",
                                  login->password,
                                  login->passfile.path,
                                  login->sslkey.path,
                                  NULL};
    return PQconnectStartParams(keys, values, 1);
}

int cli_conn_open_node(const struct repl_conf *repl, const struct node_conf *node, int timeout_s,
                       struct cli_conn **out, struct err *e)
{
    return cli_conn_open_database(repl, node, NULL, timeout_s, out, e);
}

int cli_conn_open_database(const struct repl_conf *repl, const struct node_conf *node,
                           const char *dbname, int timeout_s, struct cli_conn **out, struct err *e)
{
    struct monitor_login login;
    const int rc = cli_conn_open_session(start_node_login(repl, node, dbname, NULL, &login),
                                         timeout_s, out, e);
    monitor_login_fini(&login);
    return rc;
}

int cli_conn_open_walsender(const struct repl_conf *repl, const struct node_conf *node,
                            int timeout_s, struct cli_conn **out, struct err *e)
{
    struct monitor_login login;
    const int rc =
        cli_conn_open(start_node_login(repl, node, NULL, "true", &login), timeout_s, out, e);
    monitor_login_fini(&login);
    return rc;
}

/* libpq's message about a malformed string quotes it, password included. */
int cli_conn_open_login(const struct cli_conn_login *login, int timeout_s, struct cli_conn **out,
                        struct err *e)
{
    char port[16];
    PQconninfoOption *parsed = PQconninfoParse(login->conninfo, NULL);
    if (!parsed)
        return err_set(e, ERR_INVALID, "the connection string is not valid");
    PQconninfoFree(parsed);
    snprintf(port, sizeof port, "%u", login->port);
    const char *const keys[] = {"password",         "dbname",          "host", "port",
                                "application_name", "client_encoding", NULL};
    const char *const values[] = {
        login->password, login->conninfo, login->host, login->port ? port : NULL,
        "tanist init",   "UTF8",          NULL};
    return cli_conn_open_session(PQconnectStartParams(keys, values, 1), timeout_s, out, e);
}

void cli_conn_option(const struct cli_conn *c, const char *keyword, char *out, size_t cap)
{
    PQconninfoOption *all = PQconninfo(c->pg);
    out[0] = '\0';
    for (const PQconninfoOption *o = all; o && o->keyword; o++)
        if (o->val && strcmp(o->keyword, keyword) == 0)
            (void)str_copy(out, cap, o->val);
    PQconninfoFree(all);
}

void cli_conn_close(struct cli_conn *c)
{
    if (!c)
        return;
    PQfinish(c->pg);
    if (c->peer >= 0)
        (void)close(c->peer);
    free(c);
}

static struct table *cli_conn_table(const struct cli_conn *c, const PGresult *r)
{
    const char *names[TABLE_COLS_MAX];
    int cols = PQnfields(r) < TABLE_COLS_MAX ? PQnfields(r) : TABLE_COLS_MAX;
    enum table_kind kinds[TABLE_COLS_MAX];
    for (int col = 0; col < cols; col++) {
        names[col] = PQfname(r, col);
        kinds[col] = c->is_console ? cli_kinds_column(names[col], PQftablecol(r, col)) : TABLE_TEXT;
    }
    struct table *t = table_new(names, cols);
    for (int row = 0; t && row < PQntuples(r); row++)
        for (int col = 0; col < cols; col++) {
            const char *text = PQgetisnull(r, row, col) ? NULL : PQgetvalue(r, row, col);
            table_cell_as(t, text, cli_kinds_cell(kinds[col], text));
        }
    return t;
}

static int cli_conn_take(struct cli_conn *c, const PGresult *r, struct table **out, struct err *e)
{
    ExecStatusType status = PQresultStatus(r);
    if (status == PGRES_TUPLES_OK && PQnfields(r) > 0) {
        *out = cli_conn_table(c, r);
        return *out ? 0 : err_set(e, ERR_NOMEM, "out of memory");
    }
    if (status == PGRES_COMMAND_OK || status == PGRES_EMPTY_QUERY || status == PGRES_TUPLES_OK)
        return 0;
    const char *text = PQresultErrorField(r, PG_DIAG_MESSAGE_PRIMARY);
    const char *sqlstate = PQresultErrorField(r, PG_DIAG_SQLSTATE);
    const char *hint = PQresultErrorField(r, PG_DIAG_MESSAGE_HINT);
    const char *detail = PQresultErrorField(r, PG_DIAG_MESSAGE_DETAIL);
    int rc =
        cli_conn_error(e, sqlstate ? ERR_SERVER : ERR_IO, text ? text : PQresultErrorMessage(r));
    (void)str_copy(e->sqlstate, sizeof e->sqlstate, sqlstate ? sqlstate : "");
    snprintf(c->hint, sizeof c->hint, "%s%s%s", detail ? detail : "", detail && hint ? "\n" : "",
             hint ? hint : "");
    return rc;
}

/* Reads results until there are none; the first error or the last rows count. */
static int cli_conn_collect(struct cli_conn *c, usec_t deadline, struct table **out, struct err *e)
{
    int rc = 0;
    for (;;) {
        while (PQisBusy(c->pg)) {
            if (!cli_conn_wait(PQsocket(c->pg), false, deadline))
                return err_set(e, ERR_TIMEOUT, "no answer in time");
            if (!PQconsumeInput(c->pg))
                return cli_conn_error(e, ERR_IO, PQerrorMessage(c->pg));
        }
        PGresult *r = PQgetResult(c->pg);
        if (!r)
            return rc;
        if (rc == 0) {
            table_free(*out);
            *out = NULL;
            rc = cli_conn_take(c, r, out, e);
        }
        PQclear(r);
    }
}

int cli_conn_query(struct cli_conn *c, const char *sql, int timeout_s, struct table **out,
                   struct err *e)
{
    return cli_conn_query_with(c, sql, NULL, timeout_s, out, e);
}

int cli_conn_query_with(struct cli_conn *c, const char *sql, const char *param, int timeout_s,
                        struct table **out, struct err *e)
{
    *out = NULL;
    c->hint[0] = '\0';
    if (!(param ? PQsendQueryParams(c->pg, sql, 1, NULL, &param, NULL, NULL, 0)
                : PQsendQuery(c->pg, sql)))
        return cli_conn_error(e, ERR_IO, PQerrorMessage(c->pg));
    int rc = cli_conn_collect(c, cli_conn_deadline(timeout_s), out, e);
    if (rc != 0) {
        table_free(*out);
        *out = NULL;
    }
    return rc;
}

/* Until there is an answer (0), or why not. */
static int cli_conn_watch(struct cli_conn *c, int signals, usec_t deadline)
{
    while (PQisBusy(c->pg)) {
        struct pollfd p[] = {{.fd = PQsocket(c->pg), .events = POLLIN},
                             {.fd = signals, .events = POLLIN}};
        const usec_t left = deadline - clock_now(clock_real());
        struct signalfd_siginfo info;
        if (left <= 0)
            return SIGALRM;
        if (poll(p, 2, (int)(left / USEC_PER_MS) + 1) <= 0)
            continue;
        if (p[1].revents && read(signals, &info, sizeof info) == (ssize_t)sizeof info)
            return (int)info.ssi_signo;
        if (p[0].revents && !PQconsumeInput(c->pg))
            return 0; /* collecting will say so */
    }
    return 0;
}

static void cli_conn_cancel(struct cli_conn *c)
{
    char text[256];
    PGcancel *k = PQgetCancel(c->pg);
    if (k && !PQcancel(k, text, sizeof text))
        fprintf(stderr, "tanist: %s", text);
    PQfreeCancel(k);
}

int cli_conn_query_waiting(struct cli_conn *c, const char *sql, int timeout_s, int *ended,
                           struct table **out, struct err *e)
{
    sigset_t set, before;
    const usec_t deadline = cli_conn_deadline(timeout_s);
    *out = NULL;
    *ended = 0;
    c->hint[0] = '\0';
    sigemptyset(&set);
    sigaddset(&set, SIGINT);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGHUP);
    (void)sigprocmask(SIG_BLOCK, &set, &before);
    const int signals = signalfd(-1, &set, SFD_CLOEXEC);
    int rc = 0;
    if (!PQsendQuery(c->pg, sql))
        rc = cli_conn_error(e, ERR_IO, PQerrorMessage(c->pg));
    else if ((*ended = cli_conn_watch(c, signals, deadline)) != 0)
        cli_conn_cancel(c);
    if (rc == 0)
        rc = cli_conn_collect(c, cli_conn_deadline(CANCEL_TIMEOUT_S), out, e);
    if (signals >= 0)
        (void)close(signals);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return rc;
}

const char *cli_conn_hint(const struct cli_conn *c)
{
    return c->hint;
}

/* The connection ends a little before the process does, and whoever stops a daemon wants its port and its journal. The
 * descriptor of the process was opened while it certainly lived, so its number cannot be another's. */
int cli_conn_wait_gone(struct cli_conn *c, int timeout_s, struct err *e)
{
    usec_t deadline = cli_conn_deadline(timeout_s);
    while (cli_conn_wait(PQsocket(c->pg), false, deadline))
        if (!PQconsumeInput(c->pg) || PQstatus(c->pg) == CONNECTION_BAD)
            return c->peer < 0 || cli_conn_wait(c->peer, false, deadline)
                       ? 0
                       : err_set(e, ERR_TIMEOUT, "still running");
    return err_set(e, ERR_TIMEOUT, "still open");
}
