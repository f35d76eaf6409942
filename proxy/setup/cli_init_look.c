/* The first stage of `tanist init`, which gathers the facts. */
#include "cli_init.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/core/observe/collation_versions.h"
#include "replication/core/observe/observe.h"
#include "proxy/conf/system_paths.h"
#include "proxy/setup/core/init_address.h"
#include "proxy/setup/core/init_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/init_hba.h"
#include "proxy/setup/core/init_links.h"
#include "proxy/setup/core/init_needs.h"
#include "proxy/setup/core/init_roster.h"
#include "proxy/setup/core/init_sites.h"
#include "proxy/wire/scram.h"
#include "proxy/cli/cli_conn.h"

EMBED_SQL(cli_sql_init_rules, SQL_FILE("init_rules"));
EMBED_SQL(cli_sql_init_server, SQL_FILE("init_server"));
EMBED_SQL(cli_sql_init_superuser, SQL_FILE("init_superuser"));

/* ---- The administrator's connections ---- */

static bool ask_admin_password(struct cli_init *in)
{
    char *typed = isatty(STDIN_FILENO) ? getpass("Password: ") : NULL;
    if (!typed)
        return false;
    (void)str_copy(in->admin_password, sizeof in->admin_password, typed);
    crypto_wipe(typed, strlen(typed));
    return true;
}

static bool log_in_as_admin(struct cli_init *in, int i)
{
    const struct init_host *h = &in->facts.hosts[i];
    const char *place = i == 0 ? "the primary" : h->host;
    const struct cli_conn_login login = {.conninfo = in->cli.args[0],
                                         .password = in->admin_password,
                                         .host = h->host,
                                         .port = h->port};
    struct err e = {0};
    int rc = cli_conn_open_login(&login, CLI_INIT_LOGIN_TIMEOUT_S, &in->admin[i], &e);
    if (rc == ERR_AUTH && !*e.sqlstate && ask_admin_password(in))
        rc = cli_conn_open_login(&login, CLI_INIT_LOGIN_TIMEOUT_S, &in->admin[i], &e);
    /* libpq's own message repeats the refusal for each attempt, with TLS and without. */
    if (rc == ERR_AUTH && strcmp(e.sqlstate, "28P01") == 0)
        return cli_init_fail(
            "password authentication failed on %s. Check the user and the password. For a server "
            "of your own, name only its host: that needs no password",
            place);
    if (rc == ERR_AUTH)
        return cli_init_fail(
            "%s refuses the login: %s. Check the user, and the password in PGPASSWORD or ~/.pgpass",
            place, e.text);
    if (rc != 0)
        return cli_init_fail("%s cannot be reached: %s%s", place, e.text,
                             i == 0 ? ""
                                    : " (to make replicas of empty hosts, name the primary by its "
                                      "host, not by a connection string)");
    return true;
}

/* libpq knows where the connection string leads, also by a service file or the environment. */
static bool take_admin_options(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    char host[INIT_VALUE_MAX], port[INIT_NAME_MAX], place[INIT_PATH_MAX];
    cli_conn_option(in->admin[0], "host", host, sizeof host);
    cli_conn_option(in->admin[0], "port", port, sizeof port);
    cli_conn_option(in->admin[0], "sslmode", f->sslmode, sizeof f->sslmode);
    cli_conn_option(in->admin[0], "sslrootcert", f->sslrootcert, sizeof f->sslrootcert);
    char *absolute = *f->sslrootcert == '/' ? NULL : realpath(f->sslrootcert, NULL);
    if (absolute)
        (void)str_copy(f->sslrootcert, sizeof f->sslrootcert, absolute);
    free(absolute);
    if (slice_starts(slice_of(f->sslmode), "verify") && !*f->sslrootcert)
        return cli_init_fail("tanist needs the authority's certificate too. Name a file that it "
                             "can read as sslrootcert in the connection string");
    (void)snprintf(place, sizeof place, "[%s]%s%s", host, *port ? ":" : "", port);
    return init_host_parse(&f->hosts[0], place) ||
           cli_init_fail("the connection string must name one host, and no Unix socket. Name the "
                         "other hosts behind it");
}

static bool connect_admin(struct cli_init *in)
{
    for (int i = 0; i < in->facts.n_servers; i++)
        if (!log_in_as_admin(in, i))
            return false;
    return take_admin_options(in);
}

/* ---- The hosts ---- */

static bool look_here(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    if (!cli_init_action(in, &f->local, "look", "") || !cli_init_list_hosts(in))
        return false;
    f->local.machine.service &= strcmp(f->path, SYSTEM_CONF_FILE) == 0;
    f->daemon = in->conf ? cli_init_daemon_state(in) : INIT_DAEMON_NONE;
    if (f->command == INIT_PUSH && f->daemon != INIT_DAEMON_MEMBER)
        return cli_init_fail(
            "no member runs on this machine, so the others are not known. Start tanist");
    return !init_facts_grows(f) ||
           (cli_init_read_password(in) &&
            (f->daemon == INIT_DAEMON_NONE || cli_init_daemon_await_copies(in)));
}

static void look_at_machine(struct cli_init *in, struct init_host *h)
{
    cli_init_look_at(in, h);
    /* The tanist of that host could not reach its server by the name. */
    if (h->machine.loopback)
        (void)str_copy(h->host, sizeof h->host, h->address);
    if (in->facts.file != INIT_FILE_MEMBER && strcmp(h->machine.conf, "member") == 0)
        (void)str_copy(h->machine.conf, sizeof h->machine.conf, "other");
}

/* Each column of the query's one row becomes a fact, and so does that of `manager`. */
static bool query_facts(struct cli_init *in, struct init_host *h, const char *query,
                        const char *manager)
{
    char sql[INIT_FILES_TEXT_MAX];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof sql);
    strbuf_addf(&b,
                "SELECT 'tanist: ' || key || '=' || translate(value, chr(10), ' ')"
                " FROM (SELECT *, (%s) AS manager FROM (%s) q) r, json_each_text(to_json(r))"
                " WHERE value IS NOT NULL",
                manager, query);
    BUG_ON(b.truncated);
    return cli_init_sql(in, h, sql);
}

static void replace_text(struct init_host *h, enum init_text kind, const char *text)
{
    free(h->texts[kind]);
    h->texts[kind] = NULL;
    cli_init_append(h, kind, text);
}

static bool query_server(struct cli_init *in, struct init_host *h)
{
    if (!query_facts(in, h, cli_sql_init_server, OBSERVE_MANAGER_SQL))
        return false;
    if (init_facts_grows(&in->facts) && !init_facts_owns_machines(&in->facts) &&
        !query_facts(in, h, collation_versions_sql((int)h->server.major * 10000), "NULL"))
        return false;
    if (!h->server.superuser || !init_facts_grows(&in->facts))
        return true;
    if (!query_facts(in, h, cli_sql_init_superuser, "NULL") ||
        !cli_init_sql(in, h, cli_sql_init_rules))
        return false;
    replace_text(h, INIT_TEXT_RULES, in->answer);
    return true;
}

/* The stored verifier judges where pg_hba.conf admits no login yet. */
static enum init_password judge_password(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    struct scram_verifier stored;
    bool wrong = false;
    if (!*in->password)
        return INIT_PASSWORD_NONE;
    if (scram_verifier_parse(f->hosts[0].server.verifier, &stored) == 0)
        wrong = scram_verifier_check(&stored, slice_of(in->password), NULL) != 0;
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_servers && !wrong; h++) {
        struct err e = {0};
        h->admits = h->server.has_role && cli_init_try_login(in, h, &e) == 0;
        wrong = h == f->hosts && strcmp(e.sqlstate, "28P01") == 0;
    }
    return wrong ? INIT_PASSWORD_WRONG : INIT_PASSWORD_STORED;
}

/* ---- The new text of the files ---- */

static bool plan_rules(struct init_facts *f)
{
    char text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    for (int i = 0; i < f->n_servers && f->hosts[0].server.superuser; i++) {
        strbuf_init(&b, text, sizeof text);
        init_hba_missing(f, &f->hosts[i], &b);
        if (b.truncated)
            return cli_init_fail("pg_hba.conf has too many rules to copy them for tanist's hosts. "
                                 "Add a line for all roles from each of those hosts");
        replace_text(&f->hosts[i], INIT_TEXT_NEW_RULES, text);
    }
    return true;
}

static bool is_still_used(const struct init_facts *f, const char *address)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->fate != INIT_FATE_LEAVES &&
            (strcmp(h->address, address) == 0 ||
             (strcmp(h->source, address) == 0 && !init_facts_departs_here(f))))
            return true;
    return false;
}

static bool find_old_lines(struct cli_init *in, struct init_host *h)
{
    const struct init_facts *f = &in->facts;
    char addresses[INIT_HOSTS_MAX * INIT_NAME_MAX];
    struct strbuf b;
    strbuf_init(&b, addresses, sizeof addresses);
    for (const struct init_host *old = f->hosts; old < f->hosts + f->n_hosts; old++)
        if (old->fate == INIT_FATE_LEAVES && !is_still_used(f, old->address))
            strbuf_addf(&b, "%s ", old->address);
    if (f->command == INIT_UNDO)
        strbuf_adds(&b, "all");
    if (!b.n || h->fate == INIT_FATE_LEAVES || !init_facts_in_cluster(f, h))
        return true;
    if (!cli_init_action(in, h, "lines", addresses))
        return false;
    replace_text(h, INIT_TEXT_OLD_LINES, in->answer);
    return true;
}

static bool compose_conf(const struct init_facts *f, struct init_host *h)
{
    char text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    if (f->file == INIT_FILE_NONE)
        init_files_conf(f, &b);
    else if (f->command != INIT_PUSH)
        init_conf_edit(f, h, &b);
    else
        init_conf_share(f, h, init_host_text(&f->local, INIT_TEXT_CONF), &b);
    if (b.truncated)
        return cli_init_fail("%s is too long. Move a part of it into an included file", f->path);
    replace_text(h, INIT_TEXT_NEW_CONF, text);
    return true;
}

/* Each tanist judges its new file before any gets one. It judges the file without nodes-ca.crt, which
 * may not exist yet. */
static bool plan_conf(struct cli_init *in, struct init_host *h)
{
    struct init_facts *f = &in->facts;
    if (f->command == INIT_UNDO || f->file == INIT_FILE_FOREIGN || h->fate == INIT_FATE_LEAVES)
        return true;
    if (f->command == INIT_PUSH && h == &f->local)
        return cli_init_action(in, h, "try", init_host_text(h, INIT_TEXT_CONF));
    f->verifies = false;
    if (!compose_conf(f, h) ||
        (f->file != INIT_FILE_NONE && init_conf_changes(h) &&
         !cli_init_action(in, h, "try", init_host_text(h, INIT_TEXT_NEW_CONF))))
        return false;
    f->verifies = init_facts_grows(f) && init_links_verified(f);
    return compose_conf(f, h);
}

/* ---- What would fail later ---- */

static bool is_new(const struct init_facts *f, const struct init_host *h)
{
    return init_needs_etcd(f, h) || (h->fate == INIT_FATE_JOINS &&
                                     (!h->listed || (h->port && !init_facts_in_cluster(f, h))));
}

static void add_ports(const struct init_facts *f, const struct init_host *h, struct strbuf *b)
{
    for (const struct init_host *to = f->hosts; to < f->hosts + f->n_hosts; to++) {
        if (to == h || *to->failure || to->fate == INIT_FATE_LEAVES ||
            !(is_new(f, h) || is_new(f, to)))
            continue;
        if (to->port)
            strbuf_addf(b, "port %s %u\n", to->address, to->port);
        if (to->runs_etcd && h->runs_etcd)
            strbuf_addf(b, "port %s %d\n", to->address, INIT_ETCD_CLIENT_PORT);
        if (to->runs_etcd && init_sites_in_etcd(h, to->etcd_site))
            strbuf_addf(b, "port %s %d\n", to->address, INIT_ETCD_PEER_PORT);
    }
}

/* Lists what the host needs, in the words of hooks/setup.d/needs.sh, and lets that look for it. */
static bool check_host_needs(struct cli_init *in, struct init_host *h)
{
    const struct init_facts *f = &in->facts;
    struct init_host *primary = &in->facts.hosts[init_facts_primary(f) - f->hosts];
    char text[CLI_INIT_FILE_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    if (h->port && h != primary && (!h->listed || !init_facts_in_cluster(f, h))) {
        if (!primary->texts[INIT_TEXT_NEEDS]) {
            if (!cli_init_action(in, primary, "needs", ""))
                return false;
            replace_text(primary, INIT_TEXT_NEEDS, in->answer);
        }
        strbuf_adds(&b, primary->texts[INIT_TEXT_NEEDS]);
    }
    if (h->port && init_links_issues(f, h))
        strbuf_adds(&b, "issued certificate\n");
    if (h->port && h->server.running && (init_needs_hba(f, h) || init_needs_settings(f, h)))
        strbuf_adds(&b, "reload\n");
    /* init refuses a server that is not one of Debian's clusters, so sshd would not help there. */
    if (h->port && init_needs_ssh(f, h) && !init_facts_lists(h->machine.done, "access") &&
        (*h->machine.cluster || !init_facts_in_cluster(f, h)))
        strbuf_addf(&b, "sshd %s\n", h->source);
    if (is_new(f, h) && (h->runs_tanist || h->machine.here))
        strbuf_addf(&b, "tanist %u\n", f->listen_port);
    if (init_address_is_new(f) && init_address_concerns(f, h))
        strbuf_addf(&b, "unused %u\n", f->listen_port);
    add_ports(f, h, &b);
    return !b.n || cli_init_action(in, h, "check", text);
}

/* These facts depend on those of all other hosts, so the action look cannot report them. */
static bool inspect_hosts(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    if (f->sql_only || f->command == INIT_UNDO || f->command == INIT_PUSH)
        return true;
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (*h->failure || h->fate == INIT_FATE_LEAVES)
            continue;
        if (!cli_init_action(in, h, "inspect", ""))
            return false;
        replace_text(h, INIT_TEXT_NEW_FILES, in->answer);
    }
    return true;
}

static bool look_ahead(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    if (!inspect_hosts(in))
        return false;
    if (init_facts_grows(f)) {
        f->password = judge_password(in);
        if (!plan_rules(f))
            return false;
    }
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        const bool checked =
            init_facts_grows(f) && init_facts_owns_machines(f) && h->fate != INIT_FATE_LEAVES;
        if (*h->failure)
            continue;
        if ((checked && !check_host_needs(in, h)) || !find_old_lines(in, h) ||
            (init_facts_is_other_member(h) && !plan_conf(in, h)))
            return false;
    }
    return init_facts_departs_here(f) || plan_conf(in, &f->local);
}

bool cli_init_look(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    if ((f->sql_only && !connect_admin(in)) || !look_here(in))
        return false;
    for (int i = 0; i < f->n_hosts && !f->sql_only; i++)
        look_at_machine(in, &f->hosts[i]);
    init_roster_choose_first(f);
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        /* The primary has kept no WAL for it. */
        if (h != f->hosts && h->fate == INIT_FATE_JOINS && h->machine.former_replica &&
            init_facts_in_cluster(f, h)) {
            h->server.system_id = 0;
            (void)str_copy(h->machine.data, sizeof h->machine.data, "outdated");
        }
        const bool runs =
            f->sql_only || (!*h->failure && h->server.running && init_facts_in_cluster(f, h));
        if (h->port && runs && !query_server(in, h))
            return false;
    }
    /* Without a primary, the refusal follows. */
    return (f->command != INIT_PUSH && !init_facts_primary(f)) || look_ahead(in);
}

bool cli_init_look_again(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    for (int i = 0; i < f->n_servers; i++)
        if (!query_server(in, &f->hosts[i]))
            return false;
    return init_facts_primary(f) ? plan_rules(f)
                                 : cli_init_fail("there is no primary now. See tanist status");
}
