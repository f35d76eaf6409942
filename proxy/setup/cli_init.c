/* `tanist init` and the commands for hosts: their arguments, their questions and their course. */
#include "cli_init.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/networks.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_refusal.h"
#include "proxy/setup/core/init_report.h"
#include "proxy/daemon/resources.h"
#include "proxy/wire/crypto.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/cli/cli_text.h"
#include "cli_keys.h"
#include "cli_upgrade.h"

static_assert((int)CLI_ARGS_MAX <= (int)INIT_HOSTS_MAX, "each argument is a host");

enum { LISTEN_PORT = 6432, CLUSTER_NAME_MAX = 40, REPORT_MAX = 1024 * 1024 };

/* ---- Arguments ---- */

static bool is_name(const char *name)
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
    f->listen_port = LISTEN_PORT;
    f->n_hosts = f->n_servers = cli->n_args;
    for (int i = 0; i < f->n_hosts; i++)
        f->hosts[i].fate = INIT_FATE_JOINS;
    /* The message leaves out the text, which may be a connection string with a password. */
    for (int i = f->sql_only; i < f->n_servers; i++)
        if (!init_host_parse(&f->hosts[i], cli->args[i]))
            return cli_init_fail("host number %d is not HOST or HOST:PORT. Only the primary may be "
                                 "a connection string",
                                 i + 1);
    if (!is_name(cluster) || !str_copy(f->cluster, sizeof f->cluster, cluster))
        return cli_init_fail("--cluster takes up to %d letters, digits, _ and -", CLUSTER_NAME_MAX);
    if (cli->clients && (strpbrk(cli->clients, ", \t\r\n") ||
                         !networks_contain(cli->clients, slice_of(cli->clients)) ||
                         !str_copy(f->clients, sizeof f->clients, cli->clients)))
        return cli_init_fail("--clients takes one network, such as 10.0.0.0/24");
    return true;
}

static bool take_site(const struct cli *cli, struct init_facts *f)
{
    if (!is_name(cli->site) || !str_copy(f->site, sizeof f->site, cli->site))
        return cli_init_fail("--site takes up to %d letters, digits, _ and -", CLUSTER_NAME_MAX);
    return !cli->clients ||
           cli_init_fail(
               "--site adds hosts to a cluster, and they get its rules. Leave out --clients");
}

static bool take_address(const struct cli *cli, struct init_facts *f)
{
    struct in_addr parsed;
    if (cli->site)
        return cli_init_fail("--site adds hosts to a cluster. Leave out --address");
    return (inet_pton(AF_INET, cli->address, &parsed) == 1 &&
            str_copy(f->virtual_address, sizeof f->virtual_address, cli->address)) ||
           cli_init_fail("--address takes a free IPv4 address of the hosts' network, such as "
                         "10.0.0.100");
}

static bool take_ca(const char *given, struct init_facts *f)
{
    char path[PATH_MAX];
    if (!realpath(given, path) || access(path, R_OK) != 0)
        return cli_init_fail("--ca takes a file with the certificates of authorities. %s: %s",
                             given, strerror(errno));
    return str_copy(f->ca, sizeof f->ca, path) ||
           cli_init_fail("the path of --ca is too long. Copy the file to a shorter one");
}

/* libpq would prefer PGPASSWORD to the password file of the role tanist. */
static void take_admin_password(struct cli_init *in)
{
    const char *password = getenv("PGPASSWORD");
    (void)str_copy(in->admin_password, sizeof in->admin_password, password ? password : "");
    (void)unsetenv("PGPASSWORD");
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

static int apply_plan(struct cli_init *in, const struct init_plan *p, struct strbuf *remaining)
{
    const struct init_facts *f = &in->facts;
    bool done = true;
    if (p->n > 0)
        putchar('\n');
    for (int i = 0; done && i < p->n; i++) {
        if (p->steps[i].kind == INIT_STEP_RESTART_PRIMARY && !may_restart_primary(in))
            return CLI_REFUSED;
        done = cli_init_apply(in, p, i);
    }
    done = done && (p->incomplete || cli_init_verify(in, p));
    if (done && !p->incomplete)
        init_report_done(f, remaining);
    cli_text_printf(stdout, "%s", remaining->p);
    if (!done)
        fputs("Correct that, and run the same command again: it goes on where it has stopped.\n",
              stderr);
    return !done ? CLI_USAGE : p->incomplete ? CLI_NOT_RUNNING : CLI_OK;
}

int cli_init_change_nothing(int exit_code)
{
    fputs("Nothing was changed.\n", stderr);
    return exit_code;
}

static int stop_unchanged(const struct cli_init *in, int exit_code)
{
    if (!in->facts.completes || in->cli.dry_run)
        return cli_init_change_nothing(exit_code);
    fputs("The keys are renewed, but nothing else was changed.\n", stderr);
    return exit_code;
}

static int plan_and_apply(struct cli_init *in, struct strbuf *b)
{
    char *rest = NULL;
    if (!cli_init_locate(in) || !cli_init_look(in))
        return stop_unchanged(in, CLI_REFUSED);
    if (init_refusal(&in->facts, b)) {
        for (char *why = strtok_r(b->p, "\n", &rest); why; why = strtok_r(NULL, "\n", &rest))
            cli_init_fail("%s", why);
        return stop_unchanged(in, CLI_REFUSED);
    }
    const struct init_plan plan = init_plan_make(&in->facts);
    if (in->facts.completes && plan.n > 0)
        strbuf_adds(b, "\nThe cluster lacks a part of what init sets up today.\n");
    if (!in->facts.completes || plan.n > 0)
        init_report_plan(&in->facts, &plan, b);
    cli_text_printf(stdout, "%s", b->p);
    strbuf_reset(b);
    for (int i = 0; i < plan.n; i++)
        if (plan.steps[i].kind == INIT_STEP_SWITCHOVER && !cli_init_switch_over(in, true))
            return stop_unchanged(in, CLI_REFUSED);
    init_report_remaining(&in->facts, &plan, b);
    if (in->cli.dry_run) {
        cli_text_printf(stdout, "%s", b->p);
        return stop_unchanged(in, CLI_OK);
    }
    if (plan.n > 0 &&
        !cli_ask_user(&in->cli, in->facts.command == INIT_SET_UP ? "init" : "this plan",
                      "\nGo on?"))
        return stop_unchanged(in, CLI_REFUSED);
    return apply_plan(in, &plan, b);
}

static void free_texts(struct init_host *h)
{
    for (int kind = 0; kind < INIT_TEXT_NR; kind++)
        free(h->texts[kind]);
}

static int run_command(const struct cli *cli, enum init_command command)
{
    static struct cli_init in;
    static char report[REPORT_MAX];
    struct strbuf b;
    in.cli = *cli;
    in.facts.command = command;
    in.facts.completes = command == INIT_ADD && cli->n_args == 0 && !cli->witness;
    in.facts.members = cli->members || cli->witness || cli->address;
    if (command == INIT_SET_UP && !take_arguments(cli, &in.facts))
        return CLI_USAGE;
    if (cli->site && !take_site(cli, &in.facts))
        return CLI_USAGE;
    if (cli->address && !take_address(cli, &in.facts))
        return CLI_USAGE;
    if (cli->ca && !take_ca(cli->ca, &in.facts))
        return CLI_USAGE;
    resources_allow_core_dumps(false);
    take_admin_password(&in);
    /* Progress must also show through a pipe, in order with the errors. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    strbuf_init(&b, report, sizeof report);
    const int rc = command == INIT_UPGRADE ? cli_upgrade_run(&in, &b)
                   : command == INIT_KEYS  ? cli_keys_run(&in, &b)
                                           : plan_and_apply(&in, &b);
    for (int i = 0; i < in.facts.n_hosts; i++) {
        cli_conn_close(in.admin[i]);
        free_texts(&in.facts.hosts[i]);
    }
    free_texts(&in.facts.local);
    free(in.answer);
    if (in.conf)
        config_unref(in.conf);
    crypto_wipe(&in, sizeof in);
    return rc;
}

int cli_init(const struct cli *cli)
{
    BUG_ON(cli->n_args < 1);
    return run_command(cli, cli->site ? INIT_ADD : INIT_SET_UP);
}

/* The renewal comes first, so that no refusal of the second plan keeps old keys valid. */
int cli_keys_renew(const struct cli *cli)
{
    const int rc = run_command(cli, INIT_KEYS);
    return rc == CLI_KEYS_COMPLETE ? run_command(cli, INIT_ADD) : rc;
}

int cli_host_add(const struct cli *cli)
{
    if (cli->n_args > 0 || cli->witness)
        return run_command(cli, INIT_ADD);
    cli_init_fail("host add needs HOST, or --witness HOST");
    return CLI_USAGE;
}

int cli_host_replace(const struct cli *cli)
{
    if (cli->site || (cli->n_args <= 2 && !cli->witness))
        return run_command(cli, INIT_REPLACE);
    cli_init_fail("host replace takes OLD [NEW], or --site with all hosts of that site");
    return CLI_USAGE;
}

int cli_host_remove(const struct cli *cli)
{
    return run_command(cli, INIT_REMOVE);
}

int cli_undo(const struct cli *cli)
{
    return run_command(cli, INIT_UNDO);
}

int cli_config_push(const struct cli *cli)
{
    return run_command(cli, INIT_PUSH);
}

int cli_postgres_upgrade(const struct cli *cli)
{
    return run_command(cli, INIT_UPGRADE);
}
