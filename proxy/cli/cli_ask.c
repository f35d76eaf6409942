#include "cli_ask.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "proxy/conf/proxy_conf.h"
#include "proxy/conf/system_paths.h"
#include "cli.h"
#include "cli_conn.h"
#include "cli_find.h"

static int exit_of(const struct err *e)
{
    if (e->code == ERR_SERVER) {
        if (strcmp(e->sqlstate, "57014") == 0)
            return CLI_TIMED_OUT;
        if (strcmp(e->sqlstate, "42601") == 0 || strcmp(e->sqlstate, "22023") == 0 ||
            strcmp(e->sqlstate, "F0000") == 0)
            return CLI_USAGE;
        return CLI_REFUSED;
    }
    if (e->code == ERR_AUTH)
        return CLI_REFUSED;
    return e->code == ERR_NOTFOUND ? CLI_NOT_RUNNING : CLI_NO_ANSWER;
}

int cli_ask_complain(const struct err *e, const char *hint)
{
    fprintf(stderr, "tanist: %s\n", e->text);
    if (hint && *hint)
        fprintf(stderr, "%s\n", hint);
    return exit_of(e);
}

bool cli_ask_user(const struct cli *cli, const char *what, const char *question)
{
    if (cli->yes)
        return true;
    if (!isatty(STDIN_FILENO)) {
        fprintf(stderr, "tanist: %s: refused without --yes, as there is no terminal to ask at\n",
                what);
        return false;
    }
    fprintf(stderr, "%s [y/N] ", question);
    char answer[16];
    if (!fgets(answer, sizeof answer, stdin))
        return false;
    return strcmp(answer, "y\n") == 0 || strcmp(answer, "Y\n") == 0 || strcmp(answer, "yes\n") == 0;
}

int cli_ask_connect(const struct cli *cli, struct cli_conn **out)
{
    static struct conf_diags diags; /* large */
    struct config *c = NULL;
    memset(&diags, 0, sizeof diags);
    *out = NULL;
    int loaded = config_load_local(&cli->src, &c, &diags);
    if (!c)
        return CLI_USAGE;
    struct err e = {0};
    int rc = cli_find_daemon(c, cli->timeout_s ? cli->timeout_s : CLI_SHOW_TIMEOUT_S, out, &e);
    if (rc == ERR_NOTFOUND && cli_conn_find_forbidden((int)c->listens[0].port, &e) != 0)
        rc = e.code;
    config_unref(c);
    if (rc == 0)
        return CLI_OK;
    if (rc != ERR_NOTFOUND)
        return cli_ask_complain(&e, NULL);
    if (cli->quiet)
        return CLI_NOT_RUNNING;
    /* Errors in the file may be why the wrong address was tried. */
    conf_diags_print(&diags, stderr);
    const char *file = cli->src.file ? cli->src.file : SYSTEM_CONF_FILE;
    if (access(file, R_OK) != 0 && errno == EACCES) {
        fprintf(stderr,
                "tanist: no access to %s, and the daemon cannot be found without it: "
                "run this as the daemon's user or as root, such as with sudo\n",
                file);
        return cli->src.file ? CLI_USAGE : CLI_REFUSED;
    }
    fprintf(stderr, "tanist: the daemon is not running: %s\n", e.text);
    return loaded == 0 ? CLI_NOT_RUNNING : CLI_USAGE;
}

int cli_ask(const struct cli *cli, struct cli_conn *conn, const char *sql, int default_timeout_s,
            struct table **out)
{
    struct err e = {0};
    int rc =
        cli_conn_query(conn, sql, cli->timeout_s ? cli->timeout_s : default_timeout_s, out, &e);
    if (rc == 0)
        return CLI_OK;
    /* A change that was sent may still happen: the time is over, not the answer refused. */
    const bool open = rc == ERR_TIMEOUT && default_timeout_s == CLI_CHANGE_TIMEOUT_S;
    const int code =
        cli_ask_complain(&e, open ? "It may still happen: check tanist status and tanist events."
                                  : cli_conn_hint(conn));
    return open ? CLI_TIMED_OUT : code;
}
