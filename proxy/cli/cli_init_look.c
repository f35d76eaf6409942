/* The first stage of `tanist init`, which gathers the facts. */
#include "cli_init.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "replication/core/observe/observe.h"
#include "replication/pg/resolver.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/conf/system_paths.h"
#include "proxy/core/init/init_files.h"
#include "proxy/wire/scram.h"
#include "cli_conn.h"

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
    return init_facts_parse_host(&f->hosts[0], place) ||
           cli_init_fail("the connection string must name one host, and no Unix socket. Name the "
                         "other hosts behind it");
}

static bool connect_admin(struct cli_init *in)
{
    for (int i = 0; i < in->facts.n_hosts; i++)
        if (!log_in_as_admin(in, i))
            return false;
    return take_admin_options(in);
}

/* ---- Addresses ---- */

/* Connecting a UDP socket chooses the route, and sends nothing. */
static bool find_source_address(struct init_host *h)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST};
    struct addrinfo *to = NULL;
    struct sockaddr_storage own;
    socklen_t size = sizeof own;
    if (getaddrinfo(h->address, "5432", &hints, &to) != 0)
        return false;
    const int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool found = fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
                       getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
                       getnameinfo((struct sockaddr *)&own, size, h->source, sizeof h->source, NULL,
                                   0, NI_NUMERICHOST) == 0;
    if (fd >= 0)
        (void)close(fd);
    freeaddrinfo(to);
    return found;
}

static bool find_addresses(struct init_facts *f)
{
    const struct init_host *remote = NULL;
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        struct resolver_answer answer = {0};
        resolver_lookup(h->host, &answer);
        if (answer.error)
            return cli_init_fail("%s cannot be reached: %s. Check its name", h->host, answer.error);
        (void)str_copy(h->address, sizeof h->address, answer.addrs[0]);
        if (!find_source_address(h))
            return cli_init_fail("%s cannot be reached: there is no route to it. Check its address",
                                 h->host);
        if (!remote && !init_facts_is_loopback(h->address))
            remote = h;
    }
    /* The other hosts cannot use the loopback, to which Debian also maps a machine's own name. */
    for (struct init_host *h = f->hosts; remote && h < f->hosts + f->n_hosts; h++) {
        if (!init_facts_is_loopback(h->address))
            continue;
        (void)str_copy(h->host, sizeof h->host, remote->source);
        (void)str_copy(h->address, sizeof h->address, remote->source);
        (void)str_copy(h->source, sizeof h->source, remote->source);
    }
    return true;
}

/* ---- This machine ---- */

static bool match_node(struct init_facts *f, const struct node_conf *n)
{
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (h->listed || h->port != n->port ||
            (strcmp(h->host, n->host) != 0 && strcmp(h->address, n->host) != 0))
            continue;
        h->listed = true;
        (void)str_copy(h->node, sizeof h->node, n->name);
        (void)str_copy(h->host, sizeof h->host, n->host);
        return true;
    }
    if (strcmp(n->host, "localhost") == 0 || init_facts_is_loopback(n->host))
        if (!init_facts_is_loopback(f->hosts[0].address))
            return cli_init_fail("other hosts cannot reach node %s as %s. Set its host to %s in %s",
                                 n->name, n->host, f->hosts[0].source, f->path);
    return cli_init_fail("%s has node %s (%s port %d). Name its host too, or a new file with -c",
                         f->path, n->name, n->host, (int)n->port);
}

static bool take_own_conf(struct cli_init *in)
{
    static struct conf_diags diags;
    struct init_facts *f = &in->facts;
    struct config *c = NULL;
    if (config_load(&in->cli.src, NULL, &c, &diags) != 0) {
        conf_diags_print(&diags, stderr);
        return cli_init_fail("%s has the errors above. Correct them, or move it away", f->path);
    }
    bool fits = c->repl.n_clusters == 1 &&
                (!in->cli.cluster || strcmp(in->cli.cluster, c->repl.clusters[0].name) == 0);
    if (!fits)
        cli_init_fail("%s has another cluster. Name a new file with -c", f->path);
    for (int i = 0; fits && i < c->repl.n_nodes; i++)
        fits = match_node(f, &c->repl.nodes[i]);
    f->file = *c->repl.coordination.etcd ? INIT_FILE_MEMBER : INIT_FILE_OURS;
    f->listen_port = (unsigned)c->listens[0].port;
    config_unref(c);
    return fits;
}

static bool look_here(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    char text[CLI_INIT_FILE_MAX];
    if (!cli_init_action(in, &f->local, "look", "") || !cli_init_read(f->path, text))
        return false;
    const bool ours = strstr(text, INIT_FILES_MARK) != NULL;
    if (ours && !take_own_conf(in))
        return false;
    if (!ours && *text && strcmp(f->local.machine.conf, "packaged") != 0)
        f->file = INIT_FILE_FOREIGN;
    init_facts_name_nodes(f);
    f->local.machine.service &= strcmp(f->path, SYSTEM_CONF_FILE) == 0;
    f->daemon = ours ? cli_init_daemon_state(in) : INIT_DAEMON_NONE;
    return cli_init_read_password(in) &&
           (f->daemon == INIT_DAEMON_NONE || cli_init_daemon_await_copies(in));
}

/* ---- The hosts ---- */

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

static bool look_at_machine(struct cli_init *in, struct init_host *h)
{
    h->machine = (struct init_machine){0};
    return in->facts.sql_only || cli_init_action(in, h, "look", "");
}

static bool look_at_host(struct cli_init *in, struct init_host *h)
{
    const struct init_facts *f = &in->facts;
    if (!look_at_machine(in, h))
        return false;
    if (!f->sql_only && !(h->server.running && init_facts_in_cluster(f, h)))
        return true;
    if (!query_facts(in, h, cli_sql_init_server, OBSERVE_MANAGER_SQL) ||
        (h->server.superuser && !query_facts(in, h, cli_sql_init_superuser, "NULL")))
        return false;
    /* The lines of pg_hba.conf depend on the first server's answers, so they are judged again. */
    return h != f->hosts || !init_facts_owns_machines(f) || look_at_machine(in, h);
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
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts && !wrong; h++) {
        struct err e = {0};
        h->admits = h->server.has_role && cli_init_try_login(in, h, &e) == 0;
        wrong = h == f->hosts && strcmp(e.sqlstate, "28P01") == 0;
    }
    return wrong ? INIT_PASSWORD_WRONG : INIT_PASSWORD_STORED;
}

bool cli_init_look(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    BUG_ON(f->n_hosts < 1);
    if ((f->sql_only && !connect_admin(in)) || !find_addresses(f) || !look_here(in))
        return false;
    for (int i = 0; i < f->n_hosts; i++)
        if (!look_at_host(in, &f->hosts[i]))
            return false;
    f->password = judge_password(in);
    return true;
}
