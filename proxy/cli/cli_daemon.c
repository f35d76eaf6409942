#include "cli.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/base/embed_sql.h"
#include "replication/base/file_stamps.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/conf/repl_conf_quorum.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "replication/pg/resolver.h"
#include "replication/service/node_check.h"
#include "replication/service/etcd_check.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_hba_check.h"
#include "cli_links.h"
#include "cli_pins_check.h"
#include "cli_replication_check.h"
#include "cli_slots.h"
#include "cli_text.h"
#include "cli_user.h"
#include "proxy/conf/hba_files.h"
#include "proxy/conf/system_paths.h"
#include "proxy/daemon/resources.h"
#include "proxy/daemon/proxy.h"
#include "proxy/daemon/service.h"
#include "proxy/daemon/successor.h"
#include "proxy/daemon/takeover.h"
#include "proxy/net/certificates.h"
#include "proxy/net/inherited.h"
#include "proxy/net/node_tls.h"
#include "proxy/net/tls.h"

/* Commands that need no running daemon: serve, check, config. */

/* Diagnostics are large, hence static: one thread, one load at a time. */
static struct conf_diags *daemon_diags(void)
{
    static struct conf_diags diags;
    return &diags;
}

static struct config *load_config(const struct cli *cli, const char *conninfo, bool to_run)
{
    struct config *c = NULL;
    struct conf_diags *diags = daemon_diags();
    if (!cli->src.file && !conninfo && cli->src.n_sets == 0) {
        fputs("tanist: no configuration: give -c FILE, set TANIST_CONF, write " SYSTEM_CONF_FILE
              ", or name the nodes:\n"
              "  tanist serve 'postgresql://postgres@host1,host2,host3/postgres'\n",
              stderr);
        return NULL;
    }
    int rc = to_run ? config_load(&cli->src, conninfo, &c, diags)
                    : config_load_check(&cli->src, &c, diags);
    conf_diags_print(diags, stderr);
    return rc == 0 ? c : NULL;
}

/* ---- serve -------------------------------------------------------------------------------------------------------- */

/* Like mkdir -p; only the last folder is private, as it holds the journal and the control socket. */
static int make_dir(const char *path, struct err *e)
{
    char part[CONF_PATH_MAX];
    (void)str_copy(part, sizeof part, path);
    for (char *p = part + 1; *p; p++) {
        if (*p != '/')
            continue;
        *p = '\0';
        if (mkdir(part, 0755) != 0 && errno != EEXIST)
            return err_errno(e, errno, "cannot make the folder %.150s", part);
        *p = '/';
    }
    if (mkdir(part, 0700) != 0 && errno != EEXIST)
        return err_errno(e, errno, "cannot make the state folder %.150s", part);
    return 0;
}

/* Each client and each server is a descriptor. */
static void raise_limits(const struct config *c)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    rlim_t want = limit.rlim_max;
    if (limit.rlim_cur < want) {
        limit.rlim_cur = want;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
    /* Roughly one server for two clients, and some for ourselves. */
    rlim_t need = (rlim_t)c->tanist.max_client_conn * 3 / 2 + 100;
    if (want != RLIM_INFINITY && want < need)
        log_warning("serve.few_descriptors",
                    "the limit of %llu open files is low for max_client_conn = %lld; %llu would be "
                    "comfortable",
                    (unsigned long long)want, (long long)c->tanist.max_client_conn,
                    (unsigned long long)need);
}

/* How a successor of this process is started: as this one was, from the file that is at our program's place then. */
struct again {
    char program[CONF_PATH_MAX];
    char *args[2 * CONF_SETS_MAX + 8];
};

static void successor_command(const struct cli *cli, struct again *a)
{
    static const char *const words[] = {"serve", "--takeover"};
    const char *own[ARRAY_LEN(a->args)] = {a->program};
    int n = 1;
    successor_program(a->program, sizeof(a->program));
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        own[n++] = words[i];
    if (cli->src.file) {
        own[n++] = "-c";
        own[n++] = cli->src.file;
    }
    for (int i = 0; i < cli->src.n_sets; i++) {
        own[n++] = "--set";
        own[n++] = cli->src.sets[i];
    }
    if (cli->n_args)
        own[n++] = cli->args[0];
    for (int i = 0; i < n; i++)
        a->args[i] = (char *)(uintptr_t)own[i]; /* uv's interface lacks const */
}

/* The daemon that runs gives us its sockets. */
static int meet_daemon(const struct cli *cli, const struct config *c, struct proxy_inherited *h)
{
    struct cli_conn *conn = NULL;
    struct table *t = NULL;
    struct err e = {0};
    int rc = cli_ask_connect(cli, &conn);
    if (rc == CLI_OK && cli_hba_check_clients(c, conn, CLI_SHOW_TIMEOUT_S) > 0) {
        log_error("daemon.failed", "cannot take over, because connected clients could not log in "
                                   "again: \"tanist check --live\" names them");
        rc = CLI_REFUSED;
    }
    if (rc == CLI_OK && takeover_new(c, &h->takeover, &e) != 0)
        rc = cli_ask_complain(&e, NULL);
    if (rc == CLI_OK)
        rc = cli_ask(cli, conn, "TAKEOVER", CLI_SHOW_TIMEOUT_S, &t);
    if (rc == CLI_OK && takeover_meet(h->takeover, h->sockets, &e) != 0)
        rc = cli_ask_complain(&e, NULL);
    table_free(t);
    cli_conn_close(conn);
    return rc;
}

static int serve(const struct cli *cli)
{
    const char *conninfo = cli->n_args ? cli->args[0] : NULL;
    /* The configuration already holds secrets. */
    resources_allow_core_dumps(false);
    struct config *c = load_config(cli, conninfo, true);
    if (!c)
        return CLI_USAGE;
    resources_allow_core_dumps(c->tanist.core_dumps);
    struct err e = {0};
    if (make_dir(c->tanist.state_dir, &e) != 0) {
        fprintf(stderr, "tanist: %s (setting tanist.state_dir)\n", e.text);
        config_unref(c);
        return CLI_USAGE;
    }
    log_set_level((enum log_level)c->tanist.log_level);
    log_set_format((enum log_format)c->tanist.log_format);
    signal(SIGPIPE, SIG_IGN);
    raise_limits(c);
    struct again again = {.args = {NULL}};
    successor_command(cli, &again);
    struct proxy_inherited h = {.sockets = calloc(1, sizeof(*h.sockets)), .successor = again.args};
    int rc = h.sockets ? CLI_OK : CLI_NO_ANSWER;
    if (rc == CLI_OK)
        service_sockets(h.sockets);
    if (rc == CLI_OK && cli->takeover)
        rc = meet_daemon(cli, c, &h);
    if (rc == CLI_OK)
        return proxy_run(c, &cli->src, conninfo, &h);
    takeover_free(h.takeover);
    free(h.sockets);
    config_unref(c);
    return rc;
}

int cli_serve(const struct cli *cli)
{
    struct file_stamps read = {0}, checked = {0};
    struct cli stamping = *cli;
    stamping.src.read = &read;
    stamping.src.checked = &checked;
    const int rc = serve(&stamping);
    file_stamps_clear(&read);
    file_stamps_clear(&checked);
    return rc;
}

/* ---- check -------------------------------------------------------------------------------------------------------- */

/* What only shows when the files are read. */
static int check_tls(const struct config *c)
{
    int bad = 0;
    struct tls_ctx *ctx;
    for (int i = 0; i < c->n_listens; i++) {
        struct err e = {0};
        if (tls_ctx_listen(&c->listens[i], &ctx, &e) != 0) {
            fprintf(stderr, "error: [listen %s]: %s\n", c->listens[i].name, e.text);
            bad++;
        }
        tls_ctx_unref(ctx);
    }
    struct err e = {0};
    struct node_tls *nodes;
    if (node_tls_new(c, &nodes, &e) != 0) {
        fprintf(stderr, "error: %s\n", e.text);
        bad++;
    }
    node_tls_unref(nodes);
    return bad;
}

static void check_certificates(const struct config *c)
{
    struct certificates *list = calloc(1, sizeof(*list));
    const usec_t wall = clock_wall();
    if (!list)
        return;
    certificates_update(list, c, &(struct certificate_contexts){0}, wall);
    for (int i = 0; i < list->n; i++) {
        char text[TABLE_CELL_MAX];
        struct strbuf b;
        strbuf_init(&b, text, sizeof(text));
        if (certificates_warn(&list->files[i], wall, &b))
            cli_text_printf(stderr, "warning: %s\n", text);
    }
    free(list);
}

/* clang-format off */
EMBED_SQL(cli_sql_node_facts, SQL_FILE("node_facts"));
EMBED_SQL(cli_sql_lacks_13,
          SQL_TEXT("SELECT pg_catalog.concat_ws(', ', (") SQL_FILE("missing_rights")
          SQL_TEXT("), (SELECT 'superuser (for ALTER SYSTEM before PostgreSQL 15)'"
                   " FROM pg_catalog.pg_roles WHERE rolname = current_user AND NOT rolsuper))"));
EMBED_SQL(cli_sql_lacks_15,
          SQL_TEXT("SELECT pg_catalog.concat_ws(', ', (") SQL_FILE("missing_rights")
          SQL_TEXT("), (") SQL_FILE("missing_rights_15") SQL_TEXT("))"));
/* clang-format on */

static bool may_change(const struct config *c, const struct node_conf *n)
{
    return c->repl.failover.mode != FAILOVER_FOLLOW && !n->discover;
}

/* Other methods read no verifiers, or let a node judge the password. */
static bool lacks_verifiers(const struct config *c, const struct table *facts)
{
    return (c->auth.method == METHOD_SCRAM || c->auth.method == METHOD_MD5) &&
           strstr(c->auth.auth_query, "pg_authid") && strcmp(table_get(facts, 0, 7), "t") != 0;
}

/* Asks one node; *facts (owned) has its row, and e the reason if it does not do. */
static int ask_node(const struct config *c, const struct node_conf *n, int timeout_s,
                    struct table **facts, struct err *e)
{
    struct cli_conn *conn = NULL;
    struct table *lacks = NULL;
    int rc = cli_conn_open_node(&c->repl, n, timeout_s, &conn, e);
    if (rc == 0)
        rc = cli_conn_query(conn, cli_sql_node_facts, timeout_s, facts, e);
    const char *quorum = repl_conf_quorum(&c->repl, n->cluster) > 0 ? "t" : "f";
    if (rc == 0 && strcmp(table_get(*facts, 0, 3), "t") == 0)
        rc = cli_conn_query_with(conn, cli_sql_lacks_15, quorum, timeout_s, &lacks, e);
    else if (rc == 0)
        rc = cli_conn_query(conn, cli_sql_lacks_13, timeout_s, &lacks, e);
    const char *rights = rc == 0 ? table_get(lacks, 0, 0) : "";
    const bool no_verifiers = rc == 0 && lacks_verifiers(c, *facts);
    if (may_change(c, n) && (*rights || no_verifiers))
        rc = err_set(e, ERR_AUTH, "the monitor's role lacks %s%s%s",
                     no_verifiers ? "select on pg_authid (auth_query)" : "",
                     no_verifiers && *rights ? ", " : "", rights);
    else if (no_verifiers)
        fprintf(stderr,
                "warning: auth_query cannot read pg_authid on node %s: set method = server in "
                "section [auth]\n",
                n->name);
    int peers = 0;
    for (int i = 0; i < c->repl.n_nodes; i++)
        peers += strcmp(c->repl.nodes[i].cluster, n->cluster) == 0;
    if (lacks && peers > 1 && c->repl.failover.mode != FAILOVER_FOLLOW &&
        c->repl.failover.manage_slots)
        cli_slots_check(conn, n->name, peers, timeout_s);
    table_free(lacks);
    cli_conn_close(conn);
    return rc;
}

static int check_node(const struct config *c, const struct node_conf *n, int timeout_s,
                      struct table *out, bool *any_tls)
{
    struct err e = {0};
    struct table *facts = NULL;
    int rc = ask_node(c, n, timeout_s, &facts, &e);
    table_cell(out, n->cluster);
    table_cell(out, n->name);
    for (int col = 0; col < 3; col++)
        table_cell(out, facts ? table_get(facts, 0, col) : NULL);
    table_cell(out, rc == 0 ? "ok" : e.text);
    if (facts && may_change(c, n) && strcmp(table_get(facts, 0, 4), "t") == 0)
        fprintf(stderr,
                "warning: node %s has a password in primary_conninfo, which PostgreSQL logs when a "
                "failover changes the setting: put it into a passfile\n",
                n->name);
    if (facts && c->repl.failover.mode != FAILOVER_FOLLOW && c->repl.n_nodes > 1 &&
        strcmp(table_get(facts, 0, 5), "t") != 0)
        fprintf(stderr,
                "warning: pg_rewind cannot work on node %s, so it will need a new copy after a "
                "failover: set wal_log_hints = on, and restart it\n",
                n->name);
    if (facts && c->repl.n_nodes > 1 && c->routing.read_write_split &&
        strcmp(table_get(facts, 0, 8), "on") != 0)
        fprintf(stderr,
                "warning: as a replica, node %s cancels long reads (40001) when vacuum removes "
                "rows that they need: set hot_standby_feedback = on, and reload it. The cost: the "
                "primary keeps dead rows until those reads end\n",
                n->name);
    if (facts && may_change(c, n) && strcmp(table_get(facts, 0, 9), "t") == 0 &&
        strcmp(table_get(facts, 0, 0), "replica") == 0)
        fprintf(stderr,
                "warning: node %s has a recovery target or timeline, so it may stop replaying or "
                "promote itself: restart it without the recovery_target settings\n",
                n->name);
    if (facts && strcmp(table_get(facts, 0, 0), "primary") == 0)
        cli_pins_check(c, n, timeout_s);
    *any_tls |= facts && strcmp(table_get(facts, 0, 6), "on") == 0;
    table_free(facts);
    return rc != 0;
}

/* A name without an address gets the row of its section, with libpq's reason. */
static int check_section(const struct config *c, const struct node_conf *section, int timeout_s,
                         struct table *out, bool *any_tls)
{
    struct resolver_answer answer = {0};
    int bad = 0;
    if (section->discover)
        resolver_lookup(section->host, &answer);
    for (int i = 0; i < answer.n; i++) {
        struct node_conf found;
        repl_conf_found_node(section, answer.addrs[i], &found);
        bad += check_node(c, &found, timeout_s, out, any_tls);
    }
    return answer.n > 0 ? bad : check_node(c, section, timeout_s, out, any_tls);
}

/* Warns of listeners without TLS. Call it only if a node has ssl = on. */
static void check_plain_listeners(const struct config *c)
{
    int local = 0;
    for (int i = 0; i < c->n_listens; i++) {
        const struct listen_conf *l = &c->listens[i];
        if (l->tls != TLS_OFF)
            continue;
        if (hba_files_serves_only_this_host(l))
            local++;
        else
            fprintf(stderr,
                    "warning: the nodes offer TLS, but [listen %s] does not, so clients with "
                    "sslmode=prefer connect unencrypted: set tls, tls_cert_file and tls_key_file\n",
                    l->name);
    }
    /* Debian's default cluster has ssl = on, and our default listener is on loopback, where nothing is exposed. */
    if (local == c->n_listens)
        fprintf(stderr,
                "note: the nodes offer TLS, but tanist, which listens only on loopback, does "
                "not: set tls in [listen] for clients with sslmode=require\n");
}

/* Returns true if two values of server_version differ in their major version. */
static bool has_other_major(const char *a, const char *b)
{
    return strtol(a, NULL, 10) != strtol(b, NULL, 10);
}

/* Nodes of one cluster are copies of one system. */
static int check_same_system(const struct table *t)
{
    int bad = 0;
    for (int row = 0; row < table_n_rows(t); row++)
        for (int other = 0; other < row; other++) {
            const char *a = table_get(t, row, 3), *b = table_get(t, other, 3);
            if (!a || !b || strcmp(table_get(t, row, 0), table_get(t, other, 0)) != 0 ||
                strcmp(a, b) == 0)
                continue;
            fprintf(
                stderr,
                "error: nodes %s and %s of cluster %s are not copies of one system (%s, %s)%s\n",
                table_get(t, other, 1), table_get(t, row, 1), table_get(t, row, 0), b, a,
                has_other_major(table_get(t, row, 4), table_get(t, other, 4))
                    ? ". The one with the older version is the way back of a major upgrade, until "
                      "you finish that"
                    : "");
            bad++;
        }
    return bad;
}

static int check_live(const struct cli *cli, const struct config *c)
{
    static const char *const columns[] = {"cluster",           "node",           "role",
                                          "system_identifier", "server_version", "result"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    if (!t)
        return 1;
    int bad = 0;
    bool any_tls = false;
    for (int i = 0; i < c->repl.n_nodes; i++)
        bad +=
            check_section(c, &c->repl.nodes[i], cli->timeout_s ? cli->timeout_s : 5, t, &any_tls);
    if (any_tls)
        check_plain_listeners(c);
    bad += check_same_system(t);
    cli_print_rows(t, NULL, CLI_TABLE, stdout);
    (void)fflush(stdout);
    bad += cli_hba_check(c, t, cli->timeout_s ? cli->timeout_s : 5);
    bad += cli_passfile_check(c, t, cli->timeout_s ? cli->timeout_s : 5);
    cli_stream_check(c, t, cli->timeout_s ? cli->timeout_s : 5);
    struct node_reach reach = {0};
    bad += node_check(&c->repl, t, &reach, stderr);
    cli_links_check(c, &reach, cli->timeout_s ? cli->timeout_s : 5);
    table_free(t);
    return bad;
}

int cli_check(const struct cli *cli)
{
    struct config *c = load_config(cli, NULL, false);
    if (!c)
        return CLI_USAGE;
    /* With another file, root may be the one who will run the daemon. */
    const bool as_service = cli->live && slice_eq(slice_of(cli->src.file), SYSTEM_CONF_FILE);
    int bad = as_service && !cli_user_become_daemon(c->tanist.state_dir, cli->src.file);
    bad += check_tls(c);
    check_certificates(c);
    if (cli->live)
        bad +=
            check_live(cli, c) + etcd_check(&c->repl, cli->timeout_s ? cli->timeout_s : 5, stderr);
    config_unref(c);
    if (bad == 0)
        fprintf(stderr, "%s: no errors\n", cli->src.file ? cli->src.file : "configuration");
    return bad ? CLI_USAGE : CLI_OK;
}

/* ---- config ------------------------------------------------------------------------------------------------------- */

int cli_config_dump(const struct cli *cli)
{
    struct config *c = load_config(cli, NULL, false);
    if (!c)
        return CLI_USAGE;
    int n;
    const struct conf_section *sections = config_sections(&n);
    conf_print_dump(c, sections, n, stdout);
    config_unref(c);
    return CLI_OK;
}

int cli_config_sample(const struct cli *cli)
{
    (void)cli;
    int n;
    const struct conf_section *sections = config_sections(&n);
    conf_print_sample(sections, n, stdout);
    return CLI_OK;
}

int cli_config_man(const struct cli *cli)
{
    (void)cli;
    int n;
    const struct conf_section *sections = config_sections(&n);
    conf_print_scdoc(sections, n, stdout);
    return CLI_OK;
}
