#include "cli.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/action/crash_at.h"
#include "proxy/conf/system_paths.h"
#include "proxy/core/version.h"
#include "cli_address.h"
#include "cli_haproxy.h"
#include "cli_screen.h"

/* ---- Tables ------------------------------------------------------------------------------------------------------- */

enum option_id : uint64_t {
    OPT_CONFIG = 1 << 0,
    OPT_SET = 1 << 1,
    OPT_FORMAT = 1 << 2,
    OPT_TO = 1 << 3,
    OPT_CLUSTER = 1 << 4,
    OPT_DATABASE = 1 << 5,
    OPT_USER = 1 << 6,
    OPT_TIMEOUT = 1 << 7,
    OPT_DRY_RUN = 1 << 8,
    OPT_ACCEPT = 1 << 9,
    OPT_YES = 1 << 10,
    OPT_LIVE = 1 << 11,
    OPT_AT = 1 << 12,
    OPT_CRASH_AT = 1 << 13,
    OPT_WIDE = 1 << 14,
    OPT_WATCH = 1 << 15,
    OPT_FOLLOW = 1 << 16,
    OPT_OUTPUT = 1 << 17,
    OPT_TAKEOVER = 1 << 18,
    OPT_APPLICATION = 1 << 19,
    OPT_ADDRESS = 1 << 20,
    OPT_LISTENER = 1 << 21,
    OPT_TLS = 1 << 22,
    OPT_REPLICATION = 1 << 23,
    OPT_IN_PLACE = 1 << 24,
    OPT_CLIENTS = 1 << 25,
    OPT_MEMBERS = 1 << 26,
    OPT_WITNESS = 1 << 27,
    OPT_SITE = 1 << 28,
    OPT_FORCE = 1 << 29,
    OPT_CA = 1 << 30,
    OPT_ALL = 1U << 31,
    OPT_ALL_MEMBERS = 1ULL << 32,
    OPT_PLAN = OPT_CONFIG | OPT_DRY_RUN | OPT_YES,
    OPT_DAEMON = OPT_CONFIG | OPT_SET | OPT_TIMEOUT, /* of every command that talks to the daemon */
    OPT_LOOK = OPT_DAEMON | OPT_FORMAT | OPT_WIDE | OPT_WATCH,
};

struct cli_option {
    const char *name;
    char letter;     /* 0: none */
    const char *arg; /* NULL: a switch; in []: may be left out, and follows a = */
    enum option_id id;
    /* The offset in struct cli of a switch's bool, or of the value; 0 if apply_option() needs none. */
    size_t member;
    const char *doc;
};

#define AT(member) offsetof(struct cli, member)

static const struct cli_option options[] = {
    {"config", 'c', "FILE", OPT_CONFIG, AT(src.file),
     "configuration file; default $TANIST_CONF, else " SYSTEM_CONF_FILE},
    {"set", 's', "SECTION.NAME=VALUE", OPT_SET, 0,
     "one setting, overriding the file; may be repeated"},
    {"format", 'f', "table|json|tsv", OPT_FORMAT, 0, "how to print"},
    {"wide", 'w', NULL, OPT_WIDE, AT(wide), "all columns, also those that do not fit the terminal"},
    {"watch", 0, "[SECONDS]", OPT_WATCH, AT(watch_s), "repeat, by default every 2 seconds"},
    {"all-members", 0, NULL, OPT_ALL_MEMBERS, AT(all_members),
     "add up the counters of all members"},
    {"follow", 0, NULL, OPT_FOLLOW, AT(follow), "keep printing new events"},
    {"to", 't', "NODE", OPT_TO, AT(to), "the node to promote; default: the best candidate"},
    {"output", 'o', "FILE", OPT_OUTPUT, AT(output),
     "write to this new file, not to standard output"},
    {"at", 0, "TIME", OPT_AT, AT(at),
     "begin then: YYYY-MM-DD HH:MM[:SS] (UTC, or with a zone), or +10min"},
    {"cluster", 0, "NAME", OPT_CLUSTER, AT(cluster), "which cluster, if there are several"},
    {"database", 'd', "NAME", OPT_DATABASE, AT(database),
     "database of the session; default postgres, for a login the user's name"},
    {"user", 'U', "NAME", OPT_USER, AT(user), "user of the session"},
    {"application", 0, "NAME", OPT_APPLICATION, AT(application), "application_name of its session"},
    {"address", 0, "ADDRESS", OPT_ADDRESS, AT(address),
     "for init, a virtual address, which implies --members; else that of the client, or unix "
     "(default 127.0.0.1)"},
    {"listener", 0, "NAME", OPT_LISTENER, AT(listener),
     "listener of its client; default: the first"},
    {"tls", 0, NULL, OPT_TLS, AT(tls), "its client uses TLS"},
    {"replication", 0, NULL, OPT_REPLICATION, AT(replication),
     "its client asks for physical replication"},
    {"timeout", 0, "SECONDS", OPT_TIMEOUT, AT(timeout_s), "how long to wait for the answer"},
    {"dry-run", 'n', NULL, OPT_DRY_RUN, AT(dry_run), "only print what would be done"},
    {"accept-data-loss", 0, NULL, OPT_ACCEPT, AT(accept_data_loss),
     "a failover may lose commits; a switchover, only logical slots and unlogged rows"},
    {"force", 0, NULL, OPT_FORCE, AT(force),
     "with --accept-data-loss: despite a living primary, failover_max_lag or a more advanced "
     "replica"},
    {"in-place", 0, NULL, OPT_IN_PLACE, AT(in_place),
     "remove the old data first, where two copies do not fit"},
    {"clients", 0, "NETWORK", OPT_CLIENTS, AT(clients),
     "admit all roles from this network, unless pg_hba.conf has rules for it"},
    {"ca", 0, "FILE", OPT_CA, AT(ca), "the authority that has signed the servers' certificates"},
    {"members", 0, NULL, OPT_MEMBERS, AT(members), "run a tanist and an etcd member on each host"},
    {"witness", 0, "HOST", OPT_WITNESS, AT(witness),
     "a host with tanist and etcd, but no PostgreSQL; implies --members"},
    {"site", 0, "ZONE", OPT_SITE, AT(site),
     "the site of the new hosts; a new name adds a standby site"},
    {"all", 0, NULL, OPT_ALL, AT(all),
     "also the self-signed certificate, which clients may verify"},
    {"yes", 'y', NULL, OPT_YES, AT(yes), "do not ask"},
    {"takeover", 0, NULL, OPT_TAKEOVER, AT(takeover),
     "take over from the daemon that runs, without a pause"},
    {"live", 0, NULL, OPT_LIVE, AT(live), "also connect to every node, and to etcd"},
    {"crash-at", 0, "TOKEN", OPT_CRASH_AT, 0,
     "for tests: exit at once when a failover enters this state, or before this step"},
};

struct command {
    const char *words; /* one or two */
    const char *args;  /* for the usage */
    int min_args, max_args;
    uint64_t options; /* enum option_id */
    int (*run)(const struct cli *cli);
    const char *doc;
};

static int cli_help(const struct cli *cli);
static int cli_version(const struct cli *cli);

static const struct command commands[] = {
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

/* The next word is its value. */
static bool takes_argument(const struct cli_option *o)
{
    return o->arg && *o->arg != '[';
}

static void print_option(const struct cli_option *o, FILE *out)
{
    char text[64];
    const char *between = !o->arg ? "" : takes_argument(o) ? " " : "[=";
    const char *arg = !o->arg ? "" : takes_argument(o) ? o->arg : o->arg + 1;
    snprintf(text, sizeof text, "%c%c%s--%s%s%s", o->letter ? '-' : ' ',
             o->letter ? o->letter : ' ', o->letter ? ", " : "  ", o->name, between, arg);
    fprintf(out, "  %-32s %s\n", text, o->doc);
}

static void print_command(const struct command *c, FILE *out)
{
    fprintf(out, "Usage: tanist %s%s%s%s\n\n%s.\n", c->words, c->options ? " [OPTION]..." : "",
            *c->args ? " " : "", c->args, c->doc);
    if (c->options)
        fputs("\nOptions:\n", out);
    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        if (c->options & options[i].id)
            print_option(&options[i], out);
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

static const struct command *find_command(const char *first, const char *second, int *n_words)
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
    const struct command *c =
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

static bool set_format(struct cli *cli, const char *value)
{
    static const char *const names[] = {"table", "json", "tsv"};
    for (int i = 0; i < 3; i++)
        if (strcmp(names[i], value) == 0) {
            cli->format = (enum cli_format)(i + 1);
            return true;
        }
    fprintf(stderr, "tanist: --format is table, json or tsv, not \"%s\"\n", value);
    return false;
}

static bool set_seconds(int *seconds, const char *option, const char *value)
{
    int64_t v;
    if (!str_to_i64(value, &v) || v < 1 || v > 86400) {
        fprintf(stderr, "tanist: --%s is a number of seconds from 1 to 86400, not \"%s\"\n", option,
                value);
        return false;
    }
    *seconds = (int)v;
    return true;
}

static bool add_set(struct cli *cli, const char *value)
{
    /* One place is kept free for config_load. */
    if (cli->src.n_sets >= CONF_SETS_MAX - 1) {
        fprintf(stderr, "tanist: more than %d times --set\n", CONF_SETS_MAX - 1);
        return false;
    }
    cli->sets[cli->src.n_sets++] = value;
    return true;
}

static bool apply_option(struct cli *cli, const struct cli_option *o, const char *value)
{
    void *member = (char *)cli + o->member;
    switch ((uint64_t)o->id) {
    case OPT_SET:
        return add_set(cli, value);
    case OPT_FORMAT:
        return set_format(cli, value);
    case OPT_TIMEOUT:
        return set_seconds(member, o->name, value);
    case OPT_WATCH:
        return set_seconds(member, o->name, value ? value : "2");
    case OPT_CRASH_AT:
        crash_at_set(value);
        return true;
    default:
        BUG_ON(!o->member);
        if (o->arg)
            *(const char **)member = value;
        else
            *(bool *)member = true;
        return true;
    }
}

/* The options of a command, in the two forms of getopt_long(). */
struct getopt_tables {
    char letters[64 + 2 * ARRAY_LEN(options)];
    struct option names[ARRAY_LEN(options) + 1];
};

/* What getopt_long() returns for an option. */
static int code_of(const struct cli_option *o)
{
    return o->letter ? o->letter : UINT8_MAX + 1 + (int)(o - options);
}

static void fill_getopt_tables(const struct command *c, struct getopt_tables *t)
{
    struct strbuf letters;
    struct option *name = t->names;
    strbuf_init(&letters, t->letters, sizeof t->letters);
    /* Arguments come in their order. Each digit is a letter, because -1 is an argument. */
    strbuf_adds(&letters, "-:0::1::2::3::4::5::6::7::8::9::");
    for (const struct cli_option *o = options; o < options + ARRAY_LEN(options); o++) {
        if (!(c->options & o->id))
            continue;
        const int value = !o->arg             ? no_argument
                          : takes_argument(o) ? required_argument
                                              : optional_argument;
        *name++ = (struct option){.name = o->name, .has_arg = value, .val = code_of(o)};
        if (o->letter)
            strbuf_addf(&letters, "%c%s", o->letter, o->arg ? ":" : "");
    }
}

/* Returns the command's option with that code, or NULL. An abbreviation is none, or --a could accept a loss of data. */
static const struct cli_option *find_option(const struct command *c, int code, const char *word)
{
    for (const struct cli_option *o = options; o < options + ARRAY_LEN(options); o++)
        if ((c->options & o->id) && code_of(o) == code &&
            (word[1] != '-' || slice_starts(slice_of(word + 2), o->name)))
            return o;
    return NULL;
}

/* Takes what getopt_long() has returned for a word of the command line. */
static bool take_option(struct cli *cli, const struct command *c, int code, const char *word)
{
    const struct cli_option *o = find_option(c, code == '?' || code == ':' ? optopt : code, word);
    if (!o)
        fprintf(stderr, "tanist: %s has no option \"%s\"; `tanist help %s` lists them\n", c->words,
                word, c->words);
    else if (code == ':')
        fprintf(stderr, "tanist: --%s needs %s\n", o->name, o->arg);
    else if (code == '?')
        fprintf(stderr, "tanist: --%s takes no value\n", o->name);
    else
        return apply_option(cli, o, o->arg ? optarg : NULL);
    return false;
}

static bool take_argument(struct cli *cli, const struct command *c, const char *word)
{
    if (cli->n_args == c->max_args) {
        fprintf(stderr, "tanist: %s does not take \"%s\"\n", c->words, word);
        return false;
    }
    cli->args[cli->n_args++] = word;
    return true;
}

/* argv[0] is the last word of the command. */
static bool parse_arguments(struct cli *cli, const struct command *c, int argc, char **argv)
{
    struct getopt_tables t = {};
    fill_getopt_tables(c, &t);
    for (int code, at = optind; (code = getopt_long(argc, argv, t.letters, t.names, NULL)) != -1;
         at = optind) {
        const bool is_argument = code == 1 || (code >= '0' && code <= '9');
        if (!(is_argument ? take_argument(cli, c, argv[at]) : take_option(cli, c, code, argv[at])))
            return false;
    }
    for (int i = optind; i < argc; i++)
        if (!take_argument(cli, c, argv[i]))
            return false;
    if (cli->n_args < c->min_args) {
        fprintf(stderr, "tanist: %s needs %s\n", c->words, c->args);
        return false;
    }
    return true;
}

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
static void default_file(struct cli *cli, const struct command *c)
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
    const struct command *c = find_command(argv[1], argv[2], &n_words);
    if (!c)
        return unknown_command(argv[1]);
    if (asks_for_help(argv + 1 + n_words)) {
        print_command(c, stdout);
        return CLI_OK;
    }
    if (!parse_arguments(&cli, c, argc - n_words, argv + n_words))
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
