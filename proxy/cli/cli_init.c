/* `tanist init`: its arguments, its questions, and the steps of its plan. */
#include "cli_init.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/base/networks.h"
#include "proxy/core/init/init_files.h"
#include "proxy/core/init/init_refusal.h"
#include "proxy/core/init/init_report.h"
#include "proxy/core/init/init_settings.h"
#include "proxy/daemon/core_dumps.h"
#include "proxy/wire/scram.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_text.h"

_Static_assert((int)CLI_ARGS_MAX <= (int)INIT_HOSTS_MAX, "each argument is a host");

enum { LISTEN_PORT = 6432, CLUSTER_NAME_MAX = 40, LOGIN_TRIES = 40, LOGIN_PAUSE_MS = 250 };

/* ---- Arguments ---- */

static bool is_cluster_name(const char *name)
{
    size_t n = 0;
    while (str_is_alnum(name[n]) || name[n] == '_' || name[n] == '-')
        n++;
    return n > 0 && n <= CLUSTER_NAME_MAX && !name[n];
}

static bool take_arguments(const struct cli *cli, struct init_facts *f)
{
    const char *cluster = cli->cluster ? cli->cluster : "main";
    f->sql_only = strchr(cli->args[0], '=') || strstr(cli->args[0], "://");
    f->members = cli->members;
    f->listen_port = LISTEN_PORT;
    f->n_hosts = cli->n_args;
    /* The message leaves out the text, which may be a connection string with a password. */
    for (int i = f->sql_only; i < f->n_hosts; i++)
        if (!init_facts_parse_host(&f->hosts[i], cli->args[i]))
            return cli_init_fail("host number %d is not HOST or HOST:PORT. Only the primary may be "
                                 "a connection string",
                                 i + 1);
    if (!is_cluster_name(cluster) || !str_copy(f->cluster, sizeof f->cluster, cluster))
        return cli_init_fail("--cluster takes up to %d letters, digits, _ and -", CLUSTER_NAME_MAX);
    if (cli->clients && (strpbrk(cli->clients, ", \t\r\n") ||
                         !networks_contain(cli->clients, slice_of(cli->clients)) ||
                         !str_copy(f->clients, sizeof f->clients, cli->clients)))
        return cli_init_fail("--clients takes one network, such as 10.0.0.0/24");
    return true;
}

/* libpq would prefer PGPASSWORD to the password file of the role tanist. */
static void take_admin_password(struct cli_init *in)
{
    const char *password = getenv("PGPASSWORD");
    (void)str_copy(in->admin_password, sizeof in->admin_password, password ? password : "");
    (void)unsetenv("PGPASSWORD");
}

/* ---- Steps ---- */

/* The statement has only the verifier, because the server may log it. */
static bool create_role(struct cli_init *in, struct init_host *h)
{
    char salt[SCRAM_SALT_DEFAULT], verifier[SCRAM_VERIFIER_TEXT_MAX], sql[CLI_SQL_MAX];
    struct scram_verifier v;
    BUG_ON(!*in->password);
    if (crypto_random(salt, sizeof salt) != 0 ||
        scram_verifier_make(slice_of(in->password), (struct slice){salt, sizeof salt},
                            SCRAM_ITERATIONS_DEFAULT, &v) != 0)
        return cli_init_fail("OpenSSL cannot hash the password");
    scram_verifier_format(&v, verifier);
    (void)snprintf(sql, sizeof sql, "CREATE ROLE tanist LOGIN %s PASSWORD '%s'",
                   h->server.superuser ? "SUPERUSER" : "IN ROLE pg_monitor", verifier);
    if (cli_init_sql(in, h, sql))
        return true;
    cli_text_printf(
        stdout, "To create the role yourself, with the password in %s/pgpass:\n      %.*s'...';\n",
        in->facts.folder, (int)strcspn(sql, "'"), sql);
    return false;
}

static bool change_settings(struct cli_init *in, struct init_host *h)
{
    const struct init_settings missing = init_settings_missing(&in->facts, h);
    char sql[CLI_SQL_MAX];
    for (const struct init_setting *s = missing.all; s < missing.all + missing.n; s++) {
        (void)snprintf(sql, sizeof sql, "ALTER SYSTEM SET %s = '%s'", s->name, s->value);
        if (!cli_init_sql(in, h, sql))
            return false;
    }
    return cli_init_sql(in, h, "SELECT pg_catalog.pg_reload_conf()");
}

static bool start_member(struct cli_init *in, struct init_host *h)
{
    char own[CLI_INIT_FILE_MAX], text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    if (!cli_init_read(in->facts.path, own))
        return false;
    strbuf_init(&b, text, sizeof text);
    init_files_member(&in->facts, h, own, &b);
    if (b.truncated)
        return cli_init_fail("%s is too long. Copy it to %s yourself", in->facts.path, h->host);
    return cli_init_action(in, h, init_plan_action(INIT_STEP_MEMBER), text);
}

static bool apply_at(struct cli_init *in, enum init_step_kind kind, struct init_host *h)
{
    switch ((unsigned)kind) {
    case INIT_STEP_PASSWORD:
        return cli_init_store_password(in);
    case INIT_STEP_ROLE:
        return create_role(in, h);
    case INIT_STEP_SETTINGS:
        return change_settings(in, h);
    case INIT_STEP_CONF:
        return cli_init_write_conf(in, init_files_conf);
    case INIT_STEP_RELOAD:
        return cli_init_daemon_command(in, "RELOAD");
    case INIT_STEP_COPY:
        return cli_init_daemon_copy(in, h);
    case INIT_STEP_COORDINATION:
        return cli_init_write_conf(in, init_files_coordination);
    case INIT_STEP_JOIN:
        return cli_init_daemon_join(in);
    case INIT_STEP_MEMBER:
        return start_member(in, h);
    default:
        BUG_ON(!init_plan_action(kind));
        return cli_init_action(in, h, init_plan_action(kind), "");
    }
}

static bool apply_step(struct cli_init *in, const struct init_plan *p, int index)
{
    const struct init_step step = p->steps[index];
    char title[INIT_HOSTS_MAX * INIT_VALUE_MAX];
    struct strbuf b;
    strbuf_init(&b, title, sizeof title);
    init_plan_title(&in->facts, step, &b);
    cli_text_printf(stdout, "[%d/%d] %s\n", index + 1, p->n, title);
    for (int i = 0; i < in->facts.n_hosts; i++)
        if ((step.hosts >> i & 1) && !apply_at(in, step.kind, &in->facts.hosts[i]))
            return false;
    return step.hosts || apply_at(in, step.kind, &in->facts.local);
}

/* ---- The command ---- */

static bool may_restart_primary(const struct cli_init *in)
{
    const struct init_host *h = init_facts_primary(&in->facts);
    BUG_ON(!h);
    if (cli_ask_user(&in->cli, "the restart", "Restart the primary now? Its sessions will end."))
        return true;
    cli_text_printf(stdout,
                    "Restart the primary on %s when it suits you, and run init again:\n      %s\n",
                    h->host, h->machine.restart_command);
    return false;
}

/* A replica learns of a new role a moment later. The check reports a login that still fails. */
static void await_role(const struct cli_init *in)
{
    int tries = 0;
    for (int i = 0; i < in->facts.n_hosts; i++) {
        struct err e = {0};
        while (cli_init_try_login(in, &in->facts.hosts[i], &e) == ERR_AUTH && ++tries < LOGIN_TRIES)
            uv_sleep(LOGIN_PAUSE_MS);
    }
}

static bool verify_result(const struct cli_init *in, const struct init_plan *p)
{
    const struct init_facts *f = &in->facts;
    const bool runs = f->daemon != INIT_DAEMON_NONE || init_plan_find(p, INIT_STEP_START);
    puts("\nChecking the result:");
    if (init_plan_find(p, INIT_STEP_ROLE))
        await_role(in);
    return cli_init_check(in) && (!runs || cli_init_daemon_await_ready(in));
}

static int apply_plan(struct cli_init *in, const struct init_plan *p, const char *remaining)
{
    const struct init_facts *f = &in->facts;
    bool done = true;
    if (p->n > 0)
        putchar('\n');
    for (int i = 0; done && i < p->n; i++) {
        if (p->steps[i].kind == INIT_STEP_RESTART_PRIMARY && !may_restart_primary(in))
            return CLI_REFUSED;
        done = apply_step(in, p, i);
    }
    done = done && (p->incomplete || verify_result(in, p));
    cli_text_printf(stdout, "%s", remaining);
    if (!done)
        fputs("Correct that, and run the same command again: it goes on where it has stopped.\n",
              stderr);
    else if (!p->incomplete)
        printf("\nDone. Applications connect to port %u of %s.\n", f->listen_port,
               f->members ? "any of the hosts" : "this machine");
    return !done ? CLI_USAGE : p->incomplete ? CLI_NOT_RUNNING : CLI_OK;
}

static int change_nothing(int exit_code)
{
    fputs("Nothing was changed.\n", stderr);
    return exit_code;
}

static int plan_and_apply(struct cli_init *in)
{
    char text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    if (!cli_init_locate(in) || !cli_init_look(in))
        return change_nothing(CLI_REFUSED);
    strbuf_init(&b, text, sizeof text);
    if (init_refusal(&in->facts, &b)) {
        cli_init_fail("%s", text);
        return change_nothing(CLI_REFUSED);
    }
    const struct init_plan plan = init_plan_make(&in->facts);
    init_report_plan(&in->facts, &plan, &b);
    cli_text_printf(stdout, "%s", text);
    strbuf_reset(&b);
    init_report_remaining(&in->facts, &plan, &b);
    if (in->cli.dry_run) {
        cli_text_printf(stdout, "%s", text);
        return change_nothing(CLI_OK);
    }
    if (plan.n > 0 && !cli_ask_user(&in->cli, "init", "\nGo on?"))
        return change_nothing(CLI_REFUSED);
    return apply_plan(in, &plan, text);
}

int cli_init(const struct cli *cli)
{
    static struct cli_init in;
    BUG_ON(cli->n_args < 1);
    in.cli = *cli;
    if (!take_arguments(cli, &in.facts))
        return CLI_USAGE;
    core_dumps_allow(false);
    take_admin_password(&in);
    /* Progress must also show through a pipe, in order with the errors. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    const int rc = plan_and_apply(&in);
    for (int i = 0; i < in.facts.n_hosts; i++)
        cli_conn_close(in.admin[i]);
    crypto_wipe(&in, sizeof in);
    return rc;
}
