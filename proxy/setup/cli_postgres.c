#include "cli_postgres.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/cli/cli.h"
#include "proxy/cli/cli_ask.h"
#include "proxy/cli/cli_conn.h"
#include "proxy/cli/cli_text.h"
#include "proxy/cli/cli_user.h"

enum { STATEMENT_TIMEOUT_S = 30 };

/* A session may take its own lock again. */
static const char primary_lock_sql[] =
    "SELECT why FROM (SELECT CASE WHEN pg_is_in_recovery() THEN 'it is not the primary any more: "
    "run the command again'"
    " WHEN NOT pg_try_advisory_lock(hashtextextended('tanist postgres', 0))"
    " THEN 'another `tanist postgres` is running: wait for its end' END) w(why) WHERE why IS NOT "
    "NULL";

int cli_postgres_refuse(const struct cli_postgres_node *n, const struct err *e)
{
    (void)fflush(stdout);
    fprintf(stderr, "tanist: %s: %s\n", n->conf.name, e->text);
    return CLI_REFUSED;
}

/* ---- The cluster ---- */

static bool cluster_has(const struct cli_postgres *p, const char *column, const char *value)
{
    return slice_eq(slice_of(table_value(p->clusters, p->row, column)), value);
}

static int ask_daemon(struct cli_postgres *p, struct table **nodes)
{
    struct cli_conn *console = NULL;
    int rc = cli_ask_connect(p->cli, &console);
    if (rc == CLI_OK)
        rc = cli_ask(p->cli, console, "SHOW CLUSTERS", CLI_SHOW_TIMEOUT_S, &p->clusters);
    if (rc == CLI_OK)
        rc = cli_ask(p->cli, console, "SHOW MEMBERS", CLI_SHOW_TIMEOUT_S, &p->members);
    if (rc == CLI_OK)
        rc = cli_ask(p->cli, console, "SHOW NODES", CLI_SHOW_TIMEOUT_S, nodes);
    cli_conn_close(console);
    return rc;
}

static int load_conf(struct cli_postgres *p)
{
    static struct conf_diags diags;
    if (config_load(&p->cli->src, NULL, &p->conf, &diags) == 0)
        return CLI_OK;
    conf_diags_print(&diags, stderr);
    return CLI_USAGE;
}

static int refuse_to_follow(const struct cli_postgres *p)
{
    fprintf(stderr,
            "tanist: another program manages cluster %s, and tanist only follows: change "
            "PostgreSQL's configuration with that program\n",
            p->cluster);
    return CLI_REFUSED;
}

static int choose_cluster(struct cli_postgres *p)
{
    const char *name = p->cli->cluster;
    p->row = name ? table_find_row(p->clusters, name) : table_n_rows(p->clusters) == 1 ? 0 : -1;
    if (p->row < 0) {
        fputs("tanist: give --cluster one of the clusters that `tanist status` lists\n", stderr);
        return CLI_USAGE;
    }
    p->cluster = table_value(p->clusters, p->row, "cluster");
    if (cluster_has(p, "mode", "follow") || p->conf->repl.failover.mode == FAILOVER_FOLLOW)
        return refuse_to_follow(p);
    if (cluster_has(p, "writer", "") || cluster_has(p, "verdict", "failover")) {
        fprintf(stderr, "tanist: cluster %s has no primary now: see `tanist status`\n", p->cluster);
        return CLI_REFUSED;
    }
    return CLI_OK;
}

static int add_node(struct cli_postgres *p, const char *name)
{
    const struct repl_conf *repl = &p->conf->repl;
    const int section = repl_conf_section_of(repl, name);
    const char *found_at = strrchr(name, '@');
    struct err e = {0};
    if (section < 0 || p->n_nodes == TOPO_NODES_MAX) {
        fprintf(stderr, "tanist: the daemon's node %s is not in the file: run `tanist reload`\n",
                name);
        return CLI_USAGE;
    }
    struct cli_postgres_node n = {.repl = repl,
                                  .conf = repl->nodes[section],
                                  .timeout_s =
                                      p->cli->timeout_s ? p->cli->timeout_s : STATEMENT_TIMEOUT_S};
    if (n.conf.discover && found_at)
        repl_conf_found_node(&repl->nodes[section], found_at + 1, &n.conf);
    int rc = cli_postgres_node_open(&n, &e);
    if (rc == 0 && p->n_open > 0 &&
        strcmp(cli_postgres_node_fact(&n, "system_identifier"),
               cli_postgres_node_fact(p->nodes, "system_identifier")) != 0)
        rc = err_set(&e, ERR_STATE, "it has the data of another cluster");
    if (rc == 0) {
        p->nodes[p->n_nodes++] = p->nodes[p->n_open];
        p->nodes[p->n_open++] = n;
        return CLI_OK;
    }
    cli_postgres_node_close(&n);
    if (p->n_open == 0)
        return cli_postgres_refuse(&n, &e);
    fprintf(stderr, "warning: %s is left out: %s\n", name, e.text);
    p->nodes[p->n_nodes++] = n;
    return CLI_OK;
}

static int add_nodes(struct cli_postgres *p, const struct table *nodes)
{
    struct err e = {0};
    int rc = add_node(p, table_value(p->clusters, p->row, "writer"));
    if (rc != CLI_OK)
        return rc;
    /* During maintenance, the daemon does not show that it follows. */
    if (cli_postgres_node_is(p->nodes, "patroni") && !p->conf->repl.failover.ignore_manager)
        return refuse_to_follow(p);
    if (cli_postgres_node_check(p->nodes, primary_lock_sql, &e) != 0)
        return cli_postgres_refuse(p->nodes, &e);
    for (int row = 0; rc == CLI_OK && row < table_n_rows(nodes); row++) {
        const char *name = table_value(nodes, row, "node");
        if (cluster_has(p, "cluster", table_value(nodes, row, "cluster")) &&
            !cluster_has(p, "writer", name))
            rc = add_node(p, name);
    }
    return rc;
}

int cli_postgres_open(const struct cli *cli, struct cli_postgres **out)
{
    struct table *nodes = NULL;
    struct cli_postgres *p = *out = calloc(1, sizeof *p);
    if (!p) {
        fputs("tanist: out of memory\n", stderr);
        return CLI_REFUSED;
    }
    p->cli = cli;
    int rc = ask_daemon(p, &nodes);
    if (rc == CLI_OK)
        rc = load_conf(p);
    if (rc == CLI_OK)
        rc = choose_cluster(p);
    if (rc == CLI_OK)
        rc = cli_user_become_daemon(p->conf->repl.state_dir, NULL) ? CLI_OK : CLI_REFUSED;
    if (rc == CLI_OK)
        rc = add_nodes(p, nodes);
    table_free(nodes);
    return rc;
}

void cli_postgres_close(struct cli_postgres *p)
{
    if (!p)
        return;
    for (int i = 0; i < p->n_open; i++)
        cli_postgres_node_close(&p->nodes[i]);
    table_free(p->clusters);
    table_free(p->members);
    if (p->conf)
        config_unref(p->conf);
    free(p);
}

/* ---- The change ---- */

/* Tries a login for replication: that of a replica, or for index 0 that of tanist. */
static int try_replication(const struct cli_postgres *p, int from,
                           const struct cli_postgres_node *to, struct err *e)
{
    const int rc = from == 0 ? cli_postgres_node_try_login(to, true, e)
                             : cli_postgres_node_try_stream(&p->nodes[from], &to->conf, e);
    return rc == 0 ? 0
                   : err_wrap(e, "%s cannot log in for replication",
                              from == 0 ? "tanist" : p->nodes[from].conf.name);
}

/* A single replica tries its own server, so that a refusal shows before the primary is changed. */
static uint64_t working_replications(const struct cli_postgres *p, int node)
{
    struct err ignored = {0};
    uint64_t working = 0;
    for (int from = 0; from < p->n_open; from++)
        if ((from == 0 || from != node || p->n_open == 2) &&
            try_replication(p, from, &p->nodes[node], &ignored) == 0)
            working |= BIT(from);
    return working;
}

static int try_logins(const struct cli_postgres *p, int node, uint64_t working, struct err *e)
{
    if (cli_postgres_node_try_login(&p->nodes[node], false, e) != 0)
        return err_wrap(e, "tanist cannot log in");
    for (int from = 0; from < p->n_open; from++)
        if ((working & BIT(from)) && try_replication(p, from, &p->nodes[node], e) != 0)
            return e->code;
    return 0;
}

static void restore_node(const struct cli_postgres *p, const struct cli_postgres_change *c,
                         int node, uint64_t working, bool reloaded)
{
    struct err e = {0};
    const char *name = p->nodes[node].conf.name;
    if (c->restore(c->arg, node, &e) != 0 ||
        (reloaded && cli_postgres_node_reload(&p->nodes[node], &e) != 0) ||
        try_logins(p, node, working, &e) != 0)
        fprintf(stderr, "%s: NOT restored: %s\nCorrect the files of %s by hand, and reload it.\n",
                name, e.text, name);
    else
        fprintf(stderr, "%s: restored\n", name);
}

static int change_nodes(const struct cli_postgres *p, const struct cli_postgres_change *c)
{
    uint64_t working[TOPO_NODES_MAX];
    struct err e = {0};
    for (int node = p->n_open - 1; node >= 0; node--) {
        const struct cli_postgres_node *n = &p->nodes[node];
        working[node] = working_replications(p, node);
        const bool written = c->write(c->arg, node, &e) == 0;
        if (!written || cli_postgres_node_reload(n, &e) != 0 ||
            (c->verify && c->verify(c->arg, node, &e) != 0) ||
            try_logins(p, node, working[node], &e) != 0) {
            const int rc = cli_postgres_refuse(n, &e);
            for (int changed = node; changed < p->n_open; changed++)
                restore_node(p, c, changed, working[changed], written || changed != node);
            return rc;
        }
        cli_text_printf(stdout, "%s: reloaded\n", n->conf.name);
    }
    return CLI_OK;
}

int cli_postgres_apply(const struct cli_postgres *p, const struct cli_postgres_change *change)
{
    static const int interruptions[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    struct err e = {0};
    sigset_t held;
    BUG_ON(p->n_open < 1);
    for (int i = p->n_open; i < p->n_nodes; i++)
        cli_text_printf(stdout, "%s is left out. Run this command again when it is back.\n",
                        p->nodes[i].conf.name);
    if (p->cli->dry_run)
        return CLI_OK;
    (void)fflush(stdout);
    if (!cli_ask_user(p->cli, change->command, "Go on?"))
        return CLI_REFUSED;
    if (cli_postgres_node_check(p->nodes, primary_lock_sql, &e) != 0)
        return cli_postgres_refuse(p->nodes, &e);
    /* Only these sessions can undo a change that refuses logins. Each step has a time limit. */
    (void)sigemptyset(&held);
    for (size_t i = 0; i < ARRAY_LEN(interruptions); i++)
        (void)sigaddset(&held, interruptions[i]);
    (void)sigprocmask(SIG_BLOCK, &held, NULL);
    return change_nodes(p, change);
}
