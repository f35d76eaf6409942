#include "cli.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/str.h"
#include "proxy/conf/system_paths.h"
#include "proxy/core/version.h"
#include "cli_address.h"
#include "cli_haproxy.h"
#include "cli_options.h"
#include "cli_screen.h"

/* ---- Tables ------------------------------------------------------------------------------------------------------- */

static int cli_help(const struct cli *cli);
static int cli_version(const struct cli *cli);

static const struct cli_command commands[] = {
    {"init", "HOST...", 1, CLI_ARGS_MAX,
     OPT_PLAN | OPT_CLUSTER | OPT_CLIENTS | OPT_CA | OPT_MEMBERS | OPT_ADDRESS | OPT_WITNESS |
         OPT_SITE,
     cli_init,
     "set up a cluster from a running primary. It prints a plan and asks; --yes also allows a "
     "restart of the primary.\n"
     "A HOST may be HOST:PORT. The first is the primary, and the others are replicas or empty. "
     "init logs in to them by ssh.\n"
     "For a managed service, name the primary by its administrator's connection string: init then "
     "uses only SQL.\n"
     "With --site, name only the new hosts, as for host add"},
    {"host add", "[HOST]...", 0, CLI_ARGS_MAX, OPT_PLAN | OPT_CA | OPT_WITNESS | OPT_SITE,
     cli_host_add,
     "make a replica of an empty host. In a cluster of members it also gets a tanist and etcd"},
    {"host replace", "OLD [NEW]", 1, CLI_ARGS_MAX, OPT_PLAN | OPT_CA | OPT_WITNESS | OPT_SITE,
     cli_host_replace,
     "put an empty host in the place of a dead one. Without NEW, it has the same address.\n"
     "With --site, name all hosts that a lost site has from now on. They get a new etcd"},
    {"host remove", "HOST...", 1, CLI_ARGS_MAX, OPT_PLAN | OPT_ACCEPT, cli_host_remove,
     "take a living or dead host out of the cluster. Its data stays"},
    {"undo", "", 0, 0, OPT_PLAN, cli_undo,
     "undo init, so that the primary is an ordinary server again. No data directory is removed"},
    {"keys renew", "", 0, 0, OPT_PLAN | OPT_ALL, cli_keys_renew,
     "replace the keys, the password and the tokens that init has made, while clients go on. "
     "Afterwards the old ones open nothing"},
    {"serve", "[CONNINFO]", 0, 1, OPT_CONFIG | OPT_SET | OPT_TAKEOVER | OPT_CRASH_AT, cli_serve,
     "run the daemon in the foreground. With CONNINFO (many hosts) and no file it needs no "
     "configuration: it listens on "
     "127.0.0.1:6432, finds out which node is the primary, and promotes nothing by itself"},
    {"check", "", 0, 0, OPT_CONFIG | OPT_SET | OPT_LIVE | OPT_TIMEOUT, cli_check,
     "check the configuration: every error as file:line:column, exit code 1"},
    {"status", "", 0, 0, OPT_LOOK, cli_status, "clusters and nodes: roles, states, lag, reasons"},
    {"topology", "", 0, 0, OPT_LOOK, cli_topology,
     "nodes with addresses, positions, lag, and why a replica gets no reads"},
    {"events", "", 0, 0, OPT_LOOK | OPT_FOLLOW, cli_events, "the latest events, newest last"},
    {"pools", "", 0, 0, OPT_LOOK, cli_pools, "clients and servers of each database and user"},
    {"activity cancel", "CLIENT", 1, 1, OPT_DAEMON, cli_activity_cancel,
     "cancel the statement of a client that tanist activity lists"},
    {"activity end", "CLIENT", 1, 1, OPT_DAEMON, cli_activity_end,
     "close the connection of such a client. Its transaction is rolled back"},
    {"activity", "", 0, 0, OPT_LOOK, cli_activity,
     "the statements and open transactions of all members, and who blocks whom"},
    {"show", "TABLE", 1, 1, OPT_LOOK | OPT_ALL_MEMBERS, cli_show,
     "any table of the console, such as statements. `tanist show help` lists them"},
    {"explain", "SQL", 1, 1,
     OPT_LOOK | OPT_DATABASE | OPT_USER | OPT_APPLICATION | OPT_ADDRESS | OPT_LISTENER, cli_explain,
     "where a statement would go, and why"},
    {"explain-login", "", 0, 0,
     OPT_DAEMON | OPT_FORMAT | OPT_WIDE | OPT_DATABASE | OPT_USER | OPT_ADDRESS | OPT_LISTENER |
         OPT_TLS | OPT_REPLICATION,
     cli_explain_login,
     "which rule decides about a login of --user. Exit code 4: it would be refused"},
    {"top", "", 0, 0, OPT_DAEMON | OPT_WATCH, cli_top,
     "what goes on now, on the whole screen: nodes, pools, clients, events"},
    {"dashboard", "", 0, 0, OPT_DAEMON, cli_dashboard,
     "a link that opens the dashboard in a browser, with a token that can only read"},
    {"switchover", "", 0, 0,
     OPT_DAEMON | OPT_TO | OPT_AT | OPT_CLUSTER | OPT_DRY_RUN | OPT_ACCEPT | OPT_YES,
     cli_switchover, "make another node the primary, planned, without losing anything"},
    {"roll", "", 0, 0, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES, cli_roll,
     "restart all nodes in turn, for a changed setting or a minor upgrade"},
    {"postgres set", "NAME VALUE", 2, 2, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES,
     cli_postgres_set, "change a setting of PostgreSQL on all nodes"},
    {"postgres reset", "NAME", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES,
     cli_postgres_set, "undo postgres set. The value in postgresql.conf applies again"},
    {"postgres copy-hba", "", 0, 0, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES,
     cli_postgres_copy_hba,
     "copy the primary's rules for logins to all nodes: pg_hba.conf and pg_ident.conf"},
    {"postgres upgrade", "VERSION [NAME=VALUE]...", 1, CLI_ARGS_MAX, OPT_PLAN, cli_postgres_upgrade,
     "upgrade to a new major version, while clients stay connected. It rehearses, prints a plan "
     "and asks.\n"
     "The settings apply to the new version. Run it again to go on after an interruption, and to "
     "upgrade the last replica"},
    {"cancel", "", 0, 0, OPT_DAEMON | OPT_CLUSTER, cli_cancel,
     "cancel a planned switchover, one that has not promoted yet, a roll or a rebuild"},
    {"failover", "", 0, 0,
     OPT_DAEMON | OPT_TO | OPT_CLUSTER | OPT_DRY_RUN | OPT_ACCEPT | OPT_FORCE | OPT_YES,
     cli_failover, "promote a replica although the primary is gone"},
    {"site move", "SITE", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_ACCEPT | OPT_YES,
     cli_site_move, "make a standby site the active one, planned, without losing anything"},
    {"site takeover", "SITE", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES,
     cli_site_takeover,
     "promote a standby site, because the active one is lost. Recent commits may be lost"},
    {"site release", "SITE", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES,
     cli_site_release, "let a site that was down serve, although a standby site does not answer"},
    {"site rejoin", "SITE", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_IN_PLACE | OPT_DRY_RUN | OPT_YES,
     cli_site_rejoin,
     "make a site that was lost a standby site. The commits that only it has are discarded"},
    {"adopt", "NODE", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_DRY_RUN | OPT_YES, cli_adopt,
     "accept NODE as the primary of a re-created cluster (pg_upgrade, initdb), or although it "
     "lacks commits"},
    {"rebuild", "NODE", 1, 1, OPT_DAEMON | OPT_CLUSTER | OPT_IN_PLACE | OPT_YES, cli_rebuild,
     "replace the data of NODE by a new copy of the primary. It goes on if this command is "
     "interrupted"},
    {"drain", "NODE", 1, 1, OPT_DAEMON | OPT_CLUSTER, cli_drain, "send no new reads to a node"},
    {"undrain", "NODE", 1, 1, OPT_DAEMON | OPT_CLUSTER, cli_undrain, "undo drain"},
    {"reindexed", "", 0, 0, OPT_DAEMON | OPT_CLUSTER, cli_reindexed,
     "confirm that the indexes were rebuilt after a change of the primary's collations"},
    {"forget", "MEMBER", 1, 1, OPT_DAEMON | OPT_CLUSTER, cli_forget,
     "stop waiting for a member that is gone"},
    {"pause", "[DATABASE]", 0, 1, OPT_DAEMON, cli_pause,
     "let transactions end, close all server connections, let new requests wait"},
    {"resume", "[DATABASE]", 0, 1, OPT_DAEMON, cli_resume, "undo pause"},
    {"hold", "on|off", 1, 1, OPT_DAEMON | OPT_CLUSTER, cli_hold,
     "while on, writes wait on all members, and no node is promoted or repaired"},
    {"maintenance", "on|off", 1, 1, OPT_DAEMON | OPT_CLUSTER, cli_maintenance,
     "while on, nothing is promoted by itself"},
    {"reload", "", 0, 0, OPT_DAEMON, cli_reload, "let the daemon read its configuration again"},
    {"restart", "", 0, 0, OPT_DAEMON, cli_restart,
     "start a new process, such as a new version, that takes over from the daemon. Clients stay "
     "connected, except those with TLS, a pinned session, session pooling or replication"},
    {"stop", "", 0, 0, OPT_DAEMON | OPT_YES, cli_stop, "stop the daemon and wait until it is gone"},
    {"import", "PROGRAM FILE", 2, 2, OPT_OUTPUT, cli_import,
     "convert the configuration of another program: pgbouncer, pgpool or haproxy. Comments say "
     "which lines it does not cover, and what to do instead"},
    {"config dump", "", 0, 0, OPT_CONFIG | OPT_SET, cli_config_dump,
     "the configuration in force, from all sources"},
    {"config sample", "", 0, 0, 0, cli_config_sample, "a commented sample file"},
    {"config man", "", 0, 0, 0, cli_config_man,
     "the settings as a part of the manual page (scdoc)"},
    {"address check", "ADDRESS", 1, 1, OPT_DAEMON, cli_address_check,
     "for keepalived: exit code 0 if this member may have the virtual address"},
    {"config haproxy", "", 0, 0, OPT_DAEMON, cli_config_haproxy,
     "a complete file for HAProxy in front of the members. It also says what they need"},
    {"config push", "", 0, 0, OPT_PLAN, cli_config_push,
     "check this member's file, give it to all members, and reload them"},
    {"version", "", 0, 0, 0, cli_version, "version of this program"},
    {"help", "[COMMAND]", 0, 2, 0, cli_help, "this list, or one command's options"},
};

/* ---- Help --------------------------------------------------------------------------------------------------------- */

static void print_command(const struct cli_command *c, FILE *out)
{
    fprintf(out, "Usage: tanist %s%s%s%s\n\n%s.\n", c->words, c->options ? " [OPTION]..." : "",
            *c->args ? " " : "", c->args, c->doc);
    if (c->options)
        fputs("\nOptions:\n", out);
    cli_options_print(c, out);
}

static void print_overview(FILE *out)
{
    fputs("tanist: one port in front of a PostgreSQL primary and its replicas\n\nUsage: tanist "
          "COMMAND [OPTION]...\n\n",
          out);
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        char text[48];
        snprintf(text, sizeof text, "%s %s", commands[i].words, commands[i].args);
        /* The first sentence is enough here. */
        fprintf(out, "  %-24s %.*s\n", text, (int)strcspn(commands[i].doc, ".:"), commands[i].doc);
    }
    fputs("\nExit codes: 0 done, 1 usage or configuration, 2 no answer from the daemon, 3 daemon "
          "not running, 4 refused,\n"
          "5 timed out, 6 clients cannot write (status). `tanist help COMMAND` shows a command's "
          "options.\n",
          out);
}

static const struct cli_command *find_command(const char *first, const char *second, int *n_words)
{
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        const char *space = strchr(commands[i].words, ' ');
        if (!space && strcmp(commands[i].words, first) == 0) {
            *n_words = 1;
            return &commands[i];
        }
        size_t n = space ? (size_t)(space - commands[i].words) : 0;
        if (space && second && strlen(first) == n && strncmp(commands[i].words, first, n) == 0 &&
            strcmp(space + 1, second) == 0) {
            *n_words = 2;
            return &commands[i];
        }
    }
    return NULL;
}

static int unknown_command(const char *first)
{
    const char *best = NULL;
    unsigned best_distance = 3;
    char text[256];
    struct strbuf group;
    strbuf_init(&group, text, sizeof text);
    for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
        if (slice_eq((struct slice){commands[i].words, strcspn(commands[i].words, " ")}, first))
            strbuf_addf(&group, "%s%s`", group.n ? ", `" : "`tanist ", commands[i].words);
        unsigned distance = str_distance(first, commands[i].words, 2);
        if (distance < best_distance) {
            best = commands[i].words;
            best_distance = distance;
        }
    }
    if (group.n)
        fprintf(stderr, "tanist: which? %s\n", text);
    else if (best)
        fprintf(stderr, "tanist: unknown command \"%s\", did you mean \"%s\"?\n", first, best);
    else
        fprintf(stderr, "tanist: unknown command \"%s\"; `tanist help` lists them\n", first);
    return CLI_USAGE;
}

static int cli_help(const struct cli *cli)
{
    if (cli->n_args == 0) {
        print_overview(stdout);
        return CLI_OK;
    }
    int n_words;
    const struct cli_command *c =
        find_command(cli->args[0], cli->n_args > 1 ? cli->args[1] : NULL, &n_words);
    if (!c)
        return unknown_command(cli->args[0]);
    print_command(c, stdout);
    return CLI_OK;
}

static int cli_version(const struct cli *cli)
{
    (void)cli;
    puts("tanist " TANIST_VERSION);
    return CLI_OK;
}

/* ---- Parsing ------------------------------------------------------------------------------------------------------ */

static bool is_help(const char *arg)
{
    return strcmp(arg, "--help") == 0 || strcmp(arg, "-h") == 0;
}

static bool asks_for_help(char **argv)
{
    for (; *argv && strcmp(*argv, "--") != 0; argv++)
        if (is_help(*argv))
            return true;
    return false;
}

/* Where the configuration is if nobody says: not with a connection string, which is a configuration by itself. */
static void default_file(struct cli *cli, const struct cli_command *c)
{
    static const char system_file[] = SYSTEM_CONF_FILE;
    if (cli->src.file || !(c->options & OPT_CONFIG) || (c->run == cli_serve && cli->n_args))
        return;
    const char *env = getenv("TANIST_CONF");
    if (env && *env)
        cli->src.file = env;
    else if (access(system_file, R_OK) == 0)
        cli->src.file = system_file;
}

int cli_main(int argc, char **argv)
{
    struct cli cli = {.format = CLI_TABLE, .src = {.environment = true}};
    cli.src.sets = cli.sets;
    if (argc < 2) {
        print_overview(stderr);
        return CLI_USAGE;
    }
    if (is_help(argv[1]))
        return cli_help(&cli);
    if (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-V") == 0)
        return cli_version(&cli);
    if (strcmp(argv[1], "--pem") == 0)
        return cli_pem(argc - 2, argv + 2);
    int n_words;
    const struct cli_command *c = find_command(argv[1], argv[2], &n_words);
    if (!c)
        return unknown_command(argv[1]);
    if (asks_for_help(argv + 1 + n_words)) {
        print_command(c, stdout);
        return CLI_OK;
    }
    if (!cli_options_parse(&cli, c, argc - n_words, argv + n_words))
        return CLI_USAGE;
    default_file(&cli, c);
    cli.style = cli_screen_style(cli.wide);
    int rc = c->run(&cli);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fputs("tanist: cannot write to standard output\n", stderr);
        return rc ? rc : CLI_USAGE;
    }
    return rc;
}
