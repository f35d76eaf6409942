#include "cli_options.h"

#include <getopt.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/action/crash_at.h"
#include "proxy/conf/system_paths.h"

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

void cli_options_print(const struct cli_command *c, FILE *out)
{
    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        if (c->options & options[i].id)
            print_option(&options[i], out);
}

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

static void fill_getopt_tables(const struct cli_command *c, struct getopt_tables *t)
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
static const struct cli_option *find_option(const struct cli_command *c, int code, const char *word)
{
    for (const struct cli_option *o = options; o < options + ARRAY_LEN(options); o++)
        if ((c->options & o->id) && code_of(o) == code &&
            (word[1] != '-' || slice_starts(slice_of(word + 2), o->name)))
            return o;
    return NULL;
}

/* Takes what getopt_long() has returned for a word of the command line. */
static bool take_option(struct cli *cli, const struct cli_command *c, int code, const char *word)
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
        return apply_option(cli, o, optarg);
    return false;
}

static bool take_argument(struct cli *cli, const struct cli_command *c, const char *word)
{
    if (cli->n_args == c->max_args) {
        fprintf(stderr, "tanist: %s does not take \"%s\"\n", c->words, word);
        return false;
    }
    cli->args[cli->n_args++] = word;
    return true;
}

bool cli_options_parse(struct cli *cli, const struct cli_command *c, int argc, char **argv)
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
