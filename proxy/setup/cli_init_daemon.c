/* What `tanist init` asks of the daemon on this machine. */
#include "cli_init.h"

#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "replication/base/bug.h"
#include "replication/base/clock.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_quorum.h"
#include "replication/service/etcd_check.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_roster.h"
#include "proxy/setup/core/init_sites.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/cli/cli_find.h"
#include "proxy/cli/cli_text.h"

enum { POLL_MS = 100, COPY_POLL_MS = 500, ETCD_TIMEOUT_S = 30 };

/* The configuration, and the daemon's answers. A table is NULL if the daemon has not answered. */
struct daemon_view {
    const struct init_facts *facts;
    struct config *conf;
    struct table *clusters, *nodes, *members, *sites;
};

/* Returns the configuration (owned). Its errors are left to the final check. */
static struct config *load_own_conf(const struct cli_init *in)
{
    static struct conf_diags diags;
    struct config *c = NULL;
    memset(&diags, 0, sizeof diags);
    const int rc = config_load_local(&in->cli.src, &c, &diags);
    BUG_ON(rc != 0 && !c);
    return c;
}

static struct table *show_table(struct cli_conn *conn, const char *sql)
{
    struct table *t = NULL;
    struct err ignored = {0};
    return cli_conn_query(conn, sql, CLI_SHOW_TIMEOUT_S, &t, &ignored) == 0 ? t : NULL;
}

static struct daemon_view view_daemon(const struct cli_init *in)
{
    struct daemon_view v = {.facts = &in->facts, .conf = load_own_conf(in)};
    struct cli_conn *conn = NULL;
    struct err ignored = {0};
    if (cli_find_daemon(v.conf, CLI_SHOW_TIMEOUT_S, &conn, &ignored) == 0) {
        v.clusters = show_table(conn, "SHOW CLUSTERS");
        v.nodes = show_table(conn, "SHOW NODES");
        v.members = show_table(conn, "SHOW MEMBERS");
        v.sites = init_sites_exist(v.facts) ? show_table(conn, "SHOW SITES") : NULL;
    }
    cli_conn_close(conn);
    return v;
}

static void release_view(struct daemon_view *v)
{
    table_free(v->clusters);
    table_free(v->nodes);
    table_free(v->members);
    table_free(v->sites);
    config_unref(v->conf);
}

static int count_rows(const struct table *t, const char *column, const char *value)
{
    int n = 0;
    for (int row = 0; t && row < table_n_rows(t); row++)
        n += strcmp(table_text(t, row, column), value) == 0;
    return n;
}

static int count_known_servers(const struct daemon_view *v)
{
    const struct table *t = v->nodes;
    int n = 0;
    for (const struct init_host *h = v->facts->hosts; h < v->facts->hosts + v->facts->n_servers;
         h++)
        for (int row = 0; t && row < table_n_rows(t); row++)
            n += strcmp(table_text(t, row, "node"), h->node) == 0 &&
                 (h->machine.loopback || strcmp(table_text(t, row, "host"), h->host) == 0) &&
                 table_number(t, row, table_find(t, "port")) == h->port;
    return n;
}

/* After an interruption the daemon may still run with the package's example. */
static bool runs_example(const struct daemon_view *v)
{
    return table_n_rows(v->nodes) == 1 && count_rows(v->nodes, "host", "127.0.0.1") &&
           count_rows(v->clusters, "mode", "manual") &&
           v->conf->repl.failover.mode != FAILOVER_MANUAL;
}

enum init_daemon cli_init_daemon_state(const struct cli_init *in)
{
    struct daemon_view v = view_daemon(in);
    const int known = count_known_servers(&v);
    enum init_daemon state = INIT_DAEMON_HAS_NODES;
    if (!v.nodes || (known == 0 && in->facts.n_servers > 0) || runs_example(&v))
        state = INIT_DAEMON_NONE;
    else if (known < in->facts.n_servers)
        state = INIT_DAEMON_RUNS;
    else if (v.members && table_n_rows(v.members) > 0)
        state = INIT_DAEMON_MEMBER;
    release_view(&v);
    return state;
}

static bool take_member(struct cli_init *in, const struct table *members, int row)
{
    struct init_host *h = cli_init_host_at(in, table_text(members, row, "address"));
    if (!h)
        return false;
    if (in->facts.command != INIT_SET_UP && *h->member &&
        strcmp(h->member, table_text(members, row, "member")) != 0)
        return cli_init_fail("the members %s and %s are both on %s. Forget the one that is gone, "
                             "or make the change by hand",
                             h->member, table_text(members, row, "member"), h->host);
    h->runs_tanist = true;
    h->listed |= !h->port;
    h->answers |= !init_facts_lists("silent left", table_text(members, row, "state"));
    (void)str_copy(h->member, sizeof h->member, table_text(members, row, "member"));
    return true;
}

static void take_site_row(struct init_facts *f, const struct table *sites, int row)
{
    if (strcmp(table_text(sites, row, "etcd"), "active") == 0)
        (void)str_copy(f->active_etcd, sizeof f->active_etcd, table_text(sites, row, "site"));
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        h->protected |= init_facts_lists(table_text(sites, row, "protected"), h->node);
}

bool cli_init_daemon_hosts(struct cli_init *in)
{
    struct daemon_view v = view_daemon(in);
    bool taken = true;
    for (int row = 0; v.nodes && row < table_n_rows(v.nodes); row++) {
        struct init_host *h = init_roster_find_name(&in->facts, table_text(v.nodes, row, "node"));
        if (h)
            h->answers =
                !init_facts_lists("unknown suspect down", table_text(v.nodes, row, "state"));
    }
    for (int row = 0; v.sites && row < table_n_rows(v.sites); row++)
        take_site_row(&in->facts, v.sites, row);
    for (int row = 0; taken && v.members && row < table_n_rows(v.members); row++)
        taken = take_member(in, v.members, row);
    release_view(&v);
    return taken;
}

/* ---- Waiting. Each of these returns what is not ready yet, or NULL. ---- */

static const char *lacks_primary(const struct daemon_view *v)
{
    if (count_known_servers(v) < v->facts->n_servers)
        return "no daemon runs with these nodes";
    return count_rows(v->clusters, "can_write", "t") ? NULL
                                                     : table_text(v->clusters, 0, "write_because");
}

static const char *lacks_leader(const struct daemon_view *v)
{
    return count_rows(v->members, "decides", "t") ? lacks_primary(v) : "there is no leader";
}

static const char *lacks_agreement(const struct daemon_view *v)
{
    if (count_rows(v->members, "state", "differs"))
        return "the members have different settings";
    if (init_facts_grows(v->facts) && count_rows(v->sites, "etcd", "down"))
        return "the etcd of a site does not answer";
    return v->members && table_n_rows(v->members) > 0 ? lacks_leader(v) : lacks_primary(v);
}

static const char *lacks_safety(const struct daemon_view *v)
{
    const struct init_facts *f = v->facts;
    int members = 0;
    if (lacks_agreement(v) || !init_facts_grows(f) || !repl_conf_any_quorum(&v->conf->repl) ||
        init_facts_manager(f))
        return lacks_agreement(v);
    /* The plan has said that this may happen, and the status that follows says what to do. */
    if (strcmp(table_text(v->clusters, 0, "safe_because"), quorum_reason_text(QUORUM_OWN_LIST)) ==
        0)
        return NULL;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        members += h->runs_tanist && h->fate != INIT_FATE_LEAVES;
        if (h->port && h->fate == INIT_FATE_JOINS && !init_facts_in_cluster(f, h) && !h->listed &&
            init_sites_is_active(f, h) &&
            !init_facts_lists(table_text(v->clusters, 0, "quorum"), h->node))
            return "a new replica has not joined the quorum";
    }
    if (count_rows(v->members, "state", "following") < members)
        return "not all tanists have joined";
    return count_rows(v->clusters, "failover_safe", "t")
               ? NULL
               : table_text(v->clusters, 0, "safe_because");
}

static bool await_daemon(const struct cli_init *in,
                         const char *(*lacks)(const struct daemon_view *))
{
    const usec_t deadline = clock_now(clock_real()) + CLI_CHANGE_TIMEOUT_S * USEC_PER_SEC;
    for (;;) {
        struct daemon_view v = view_daemon(in);
        const char *missing = lacks(&v);
        const bool ready = !missing, late = clock_now(clock_real()) >= deadline;
        if (missing && late)
            cli_init_fail("the cluster is not ready: %s. See tanist status", missing);
        release_view(&v);
        if (ready || late)
            return ready;
        uv_sleep(POLL_MS);
    }
}

bool cli_init_daemon_await_ready(const struct cli_init *in)
{
    return await_daemon(in, lacks_safety);
}

static const char *lacks_started_replica(const struct daemon_view *v)
{
    return count_rows(v->nodes, "repair", "catching-up") ? "a replica does not stream yet" : NULL;
}

/* Describes the first copy that the daemon is making. Returns false if there is none. */
static bool describe_copy(const struct cli_init *in, char text[INIT_VALUE_MAX])
{
    struct daemon_view v = view_daemon(in);
    const struct table *t = v.nodes;
    text[0] = '\0';
    for (int row = 0; t && row < table_n_rows(t) && !*text; row++)
        if (init_facts_lists("rebuild-due stopping cloning", table_text(t, row, "repair")))
            (void)snprintf(text, INIT_VALUE_MAX, "%s is still getting its copy: %d %%",
                           table_text(t, row, "node"),
                           (int)table_number(t, row, table_find(t, "repair_percent")));
    release_view(&v);
    return *text;
}

/* A copy may take hours. The daemon ends one that makes no progress. */
bool cli_init_daemon_await_copies(const struct cli_init *in)
{
    char text[INIT_VALUE_MAX], shown[INIT_VALUE_MAX] = "";
    while (describe_copy(in, text)) {
        if (strcmp(text, shown) != 0)
            cli_text_printf(stdout, "%s\n", text);
        (void)str_copy(shown, sizeof shown, text);
        uv_sleep(COPY_POLL_MS);
    }
    return await_daemon(in, lacks_started_replica);
}

/* ---- Changes ---- */

bool cli_init_daemon_command(const struct cli_init *in, const char *command, const char *node)
{
    char sql[CLI_SQL_MAX];
    struct strbuf b;
    struct cli_conn *conn = NULL;
    struct table *t = NULL;
    const bool reloads = strcmp(command, "RELOAD") == 0;
    strbuf_init(&b, sql, sizeof sql);
    strbuf_addf(&b, "%s ", command);
    if (node)
        strbuf_add_sql_ident(&b, node);
    const bool done = cli_ask_connect(&in->cli, &conn) == CLI_OK &&
                      cli_ask(&in->cli, conn, sql, CLI_CHANGE_TIMEOUT_S, &t) == CLI_OK;
    if (t && reloads)
        fprintf(stderr, "warning: this machine: %s\n", table_text(t, 0, "report"));
    table_free(t);
    cli_conn_close(conn);
    return done;
}

/* Prints the warnings of node_command whose ids are above `after`. Returns the last event's id. */
static int64_t print_node_warnings(const struct cli_init *in, int64_t after)
{
    struct cli_conn *conn = NULL;
    struct table *t =
        cli_ask_connect(&in->cli, &conn) == CLI_OK ? show_table(conn, "SHOW EVENTS") : NULL;
    int64_t id = 0;
    for (int row = 0; t && row < table_n_rows(t); row++) {
        id = table_number(t, row, table_find(t, "id"));
        if (id > after && strcmp(table_text(t, row, "event"), "node.warning") == 0)
            fprintf(stderr, "warning: %s\n", table_text(t, row, "message"));
    }
    table_free(t);
    cli_conn_close(conn);
    return id;
}

bool cli_init_daemon_copy(const struct cli_init *in, const struct init_host *h)
{
    BUG_ON(init_facts_in_cluster(&in->facts, h));
    if (!await_daemon(in, lacks_agreement))
        return false;
    const int64_t before = print_node_warnings(in, INT64_MAX);
    const int rc = cli_rebuild_node(&in->cli, h->node, "      ");
    (void)print_node_warnings(in, before);
    return rc == CLI_OK;
}

/* A daemon that starts without its etcd would refuse logins. */
static bool await_etcd(const struct cli_init *in)
{
    char *report = NULL;
    size_t size = 0;
    struct config *c = load_own_conf(in);
    FILE *out = open_memstream(&report, &size);
    BUG_ON(!out);
    const int errors = etcd_check(&c->repl, ETCD_TIMEOUT_S, out);
    if (fclose(out) == 0 && errors)
        fputs(report, stderr);
    free(report);
    config_unref(c);
    return !errors || cli_init_fail("etcd takes no writes. Check that the hosts reach each other "
                                    "on the ports 2379 and 2380");
}

bool cli_init_daemon_join(const struct cli_init *in)
{
    return await_etcd(in) && await_daemon(in, lacks_primary) &&
           cli_init_daemon_command(in, "RESTART", NULL) && await_daemon(in, lacks_leader);
}
