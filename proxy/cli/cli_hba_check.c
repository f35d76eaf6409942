#include "cli_hba_check.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/conf/repl_conf_discover.h"
#include "replication/pg/resolver.h"
#include "proxy/conf/hba_files.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/hba/hba.h"
#include "proxy/metadata/server_hba_sql.h"
#include "proxy/net/tls.h"
#include "cli_conn.h"
#include "cli_find.h"
#include "cli_lockout.h"

struct hba_check {
    const struct config *conf;
    const struct table *nodes;
    /* The console of the daemon that runs; NULL: there is none. */
    struct cli_conn *daemon;
    int timeout_s;
};

static bool node_has(const struct hba_check *k, int row, const char *column, const char *value)
{
    return slice_eq(slice_of(table_value(k->nodes, row, column)), value);
}

static int connect_to_row(const struct hba_check *k, int row, struct cli_conn **out, struct err *e)
{
    const struct repl_conf *repl = &k->conf->repl;
    const char *name = table_value(k->nodes, row, "node");
    const int section = repl_conf_section_of(repl, name);
    if (section < 0)
        return err_set(e, ERR_NOTFOUND, "the node is not configured");
    struct node_conf node = repl->nodes[section];
    const char *found_at = strrchr(name, '@');
    if (node.discover && found_at)
        repl_conf_found_node(&repl->nodes[section], found_at + 1, &node);
    return cli_conn_open_node(repl, &node, k->timeout_s, out, e);
}

/* ---- Without rules ------------------------------------------------------------------------------------------------ */

EMBED_SQL(cli_sql_address_lines, SQL_FILE("address_lines"));

static bool serves_own_host_only(const struct config *c)
{
    for (int i = 0; i < c->n_listens; i++)
        if (!hba_files_serves_only_this_host(&c->listens[i]))
            return false;
    return true;
}

/* Rules that cannot be read get no warning: managed services hide them. */
static void warn_of_address_rules(const struct hba_check *k, int primary)
{
    struct cli_conn *conn = NULL;
    struct table *t = NULL;
    struct err e = {0};
    const char *local = serves_own_host_only(k->conf) ? "true" : "false";
    if (connect_to_row(k, primary, &conn, &e) == 0 &&
        cli_conn_query_with(conn, cli_sql_address_lines, local, k->timeout_s, &t, &e) == 0 &&
        table_get(t, 0, 0))
        fprintf(stderr,
                "warning: node %s has rules by address that tanist does not apply to its clients "
                "(pg_hba.conf, line %s): set auth_hba = server in [auth]\n",
                table_value(k->nodes, primary, "node"), table_get(t, 0, 0));
    table_free(t);
    cli_conn_close(conn);
}

/* ---- With the primary's rules ------------------------------------------------------------------------------------- */

/* Returns the rows of server_hba_files_sql (owned), or NULL and e. *conn may be open in both cases. */
static struct table *read_files(const struct hba_check *k, int row, struct cli_conn **conn,
                                struct err *e)
{
    char sql[SERVER_HBA_SQL_MAX];
    struct table *facts = NULL, *rows = NULL;
    struct server_hba_state state;
    if (connect_to_row(k, row, conn, e) != 0 ||
        cli_conn_query(*conn, server_hba_state_sql, k->timeout_s, &facts, e) != 0)
        return NULL;
    const bool understood = server_hba_state_parse(facts, &state);
    table_free(facts);
    if (!understood) {
        err_set(e, ERR_INVALID, "its answer about the rules is incomplete");
        return NULL;
    }
    *e = state.denied;
    if (e->code != 0)
        return NULL;
    server_hba_files_sql(&state, true, sql);
    return cli_conn_query(*conn, sql, k->timeout_s, &rows, e) == 0 ? rows : NULL;
}

/* A primary's rules as the daemon would read them. */
struct primary_rules {
    struct cli_conn *conn;
    struct table *rows;
    struct server_hba_files files;
    /* NULL: the error says why. */
    struct hba *rules;
    struct err error;
};

static void primary_rules_read(struct primary_rules *p, const struct hba_check *k, int row)
{
    char host[TOPO_HOST_MAX];
    struct resolver_answer answer = {0};
    *p = (struct primary_rules){0};
    p->rows = read_files(k, row, &p->conn, &p->error);
    if (!p->rows)
        return;
    if (!server_hba_files_parse(p->rows, &p->files))
        err_set(&p->error, ERR_INVALID, "the rules were not read completely");
    else
        p->error = p->files.rules;
    if (p->error.code != 0)
        return;
    cli_conn_option(p->conn, "host", host, sizeof(host));
    if (host[0] != '/')
        resolver_lookup(host, &answer);
    p->rules = server_hba_build(p->rows, p->files.maps.code ? NULL : p->rows,
                                server_hba_place_of(&p->files, host, answer.addrs[0]), &p->error);
}

static void primary_rules_fini(struct primary_rules *p)
{
    hba_unref(p->rules);
    table_free(p->rows);
    cli_conn_close(p->conn);
    *p = (struct primary_rules){0};
}

static int check_clients(const struct hba_check *k, int cluster, const struct primary_rules *p)
{
    return cli_lockout_check(&(struct cli_lockout){.conf = k->conf,
                                                   .daemon = k->daemon,
                                                   .cluster = cluster,
                                                   .primary = p->conn,
                                                   .rules = p->rules,
                                                   .timeout_s = k->timeout_s});
}

static void warn_of_unsupported(const char *node, const char *file, int line, const char *reason)
{
    if (reason)
        fprintf(stderr, "warning: node %s, %s:%d refuses the logins that reach it: %s\n", node,
                file, line, reason);
}

static int print_hba_error(const struct hba_check *k, const char *node, const struct err *e)
{
    if (e->code != 0)
        fprintf(stderr, "error: node %s, auth_hba = %s: %s\n", node,
                k->conf->auth.auth_hba == AUTH_HBA_SERVER ? "server" : "remote", e->text);
    return e->code != 0;
}

static void warn_of_lines(const char *node, const struct primary_rules *p)
{
    const struct hba_rule *rule;
    const struct hba_mapping *mapping;
    if (p->files.edited)
        fprintf(stderr,
                "warning: node %s: %s. Until then, a tanist that starts may have no rules\n", node,
                server_hba_edited.text);
    for (int i = 0; (rule = hba_rule_at(p->rules, i)) != NULL; i++)
        warn_of_unsupported(node, rule->file, rule->line, rule->unsupported);
    for (int i = 0; (mapping = hba_mapping_at(p->rules, i)) != NULL; i++)
        warn_of_unsupported(node, mapping->file, mapping->line, mapping->unsupported);
}

EMBED_SQL(cli_sql_remote_addresses, SQL_FILE("remote_addresses"));

/* This concerns the clients that are not connected now, too. */
static void name_admitted_networks(const struct hba_check *k, const char *node,
                                   struct cli_conn *conn)
{
    struct table *t = NULL;
    struct err e = {0};
    if (cli_conn_query(conn, cli_sql_remote_addresses, k->timeout_s, &t, &e) != 0)
        return;
    if (table_n_rows(t) > 0 && table_get(t, 0, 0))
        fprintf(stderr,
                "note: by pg_hba.conf of node %s, tanist admits clients on other hosts only from "
                "%s\n",
                node, table_get(t, 0, 0));
    else if (table_n_rows(t) > 0)
        fprintf(stderr,
                "warning: by pg_hba.conf of node %s, tanist refuses all clients on other hosts: "
                "add lines for their addresses, or set auth_hba = off in section [auth]\n",
                node);
    table_free(t);
}

static void compare_replica(const struct hba_check *k, int row, const struct table *of_primary)
{
    const char *node = table_value(k->nodes, row, "node");
    struct err e = {0};
    struct cli_conn *conn = NULL;
    struct table *rows = read_files(k, row, &conn, &e);
    cli_conn_close(conn);
    if (!rows)
        fprintf(stderr, "warning: the rules of node %s cannot be read: %s\n", node, e.text);
    else if (!server_hba_same_lines(rows, of_primary))
        fprintf(stderr,
                "warning: node %s has other rules than the primary, and they apply to clients once "
                "it is promoted: give all nodes the same pg_hba.conf and pg_ident.conf\n",
                node);
    table_free(rows);
}

static int check_server_rules(const struct hba_check *k, int primary)
{
    const char *node = table_value(k->nodes, primary, "node");
    const char *cluster = table_value(k->nodes, primary, "cluster");
    struct primary_rules p;
    primary_rules_read(&p, k, primary);
    int errors = print_hba_error(k, node, &p.error) + print_hba_error(k, node, &p.files.maps);
    if (p.rules) {
        warn_of_lines(node, &p);
        if (k->conf->auth.auth_hba == AUTH_HBA_REMOTE)
            name_admitted_networks(k, node, p.conn);
    }
    if (k->daemon)
        errors += check_clients(k, repl_conf_cluster_index(&k->conf->repl, cluster), &p);
    for (int row = 0; p.rows && row < table_n_rows(k->nodes); row++)
        if (node_has(k, row, "role", "replica") && node_has(k, row, "cluster", cluster))
            compare_replica(k, row, p.rows);
    primary_rules_fini(&p);
    return errors;
}

int cli_hba_check_clients(const struct config *c, struct cli_conn *daemon, int timeout_s)
{
    struct table *nodes = NULL;
    struct err e = {0};
    if (!c->reads_server_rules)
        return 0;
    if (cli_conn_query(daemon, "SHOW NODES", timeout_s, &nodes, &e) != 0) {
        fprintf(stderr, "error: the daemon does not name its primary: %s\n", e.text);
        return 1;
    }
    const struct hba_check k = {c, nodes, daemon, timeout_s};
    int errors = 0;
    for (int cluster = 0; cluster < c->repl.n_clusters; cluster++) {
        struct primary_rules p = {0};
        for (int row = 0; !p.rules && row < table_n_rows(nodes); row++) {
            if (!node_has(&k, row, "cluster", c->repl.clusters[cluster].name) ||
                !node_has(&k, row, "role", "primary") || node_has(&k, row, "state", "down"))
                continue;
            primary_rules_fini(&p);
            primary_rules_read(&p, &k, row);
            (void)print_hba_error(&k, table_value(nodes, row, "node"), &p.error);
        }
        errors += check_clients(&k, cluster, &p);
        primary_rules_fini(&p);
    }
    table_free(nodes);
    return errors;
}

/* ---- What the primary checks besides ------------------------------------------------------------------------------ */

#define CERT_RULES_SQL \
    "EXISTS (SELECT FROM pg_hba_file_rules() WHERE options::text ~ 'clientcert=')"

/* A condition that the monitoring role may not evaluate counts as false. */
static bool holds(const struct hba_check *k, struct cli_conn *conn, const char *condition)
{
    char sql[512];
    struct table *t = NULL;
    struct err e = {0};
    snprintf(sql, sizeof(sql), "SELECT 1 WHERE %s", condition);
    const bool yes = cli_conn_query(conn, sql, k->timeout_s, &t, &e) == 0 && table_n_rows(t) > 0;
    table_free(t);
    return yes;
}

static int check_listeners(const struct hba_check *k, struct cli_conn *conn, const char *node)
{
    const bool has_crl = holds(k, conn, SERVER_HBA_HAS_CRL_SQL);
    const bool refuses = has_crl && k->conf->reads_server_rules && holds(k, conn, CERT_RULES_SQL);
    const bool only_tls13 =
        holds(k, conn, "current_setting('ssl_min_protocol_version') = 'TLSv1.3'");
    int errors = 0;
    for (int i = 0; i < k->conf->n_listens; i++) {
        const struct listen_conf *l = &k->conf->listens[i];
        if (has_crl && tls_listen_lacks_lists(l)) {
            fprintf(stderr,
                    "%s: node %s has a revocation list, but [listen %s] has none, so it %s "
                    "certificates: set tls_crl_file or tls_crl_dir\n",
                    refuses ? "error" : "warning", node, l->name,
                    refuses ? "refuses all" : "admits revoked");
            errors += refuses;
        }
        if (only_tls13 && l->tls != TLS_OFF && l->tls_min_version != TLS_V1_3)
            fprintf(
                stderr,
                "warning: node %s demands TLSv1.3, but [listen %s] does not: set tls_min_version\n",
                node, l->name);
    }
    return errors;
}

static bool demands_certificates(const struct config *c)
{
    for (int i = 0; i < c->n_listens; i++)
        if (c->listens[i].tls < TLS_VERIFY_CA)
            return false;
    return true;
}

static int check_other_demands(const struct hba_check *k, int primary)
{
    const char *node = table_value(k->nodes, primary, "node");
    const bool by_server = k->conf->reads_server_rules;
    const struct {
        bool applies;
        const char *condition, *text;
    } warnings[] = {
        {!by_server && !*k->conf->auth.auth_hba_file && !demands_certificates(k->conf),
         CERT_RULES_SQL,
         "demands client certificates, but tanist does not: set auth_hba = server in [auth]"},
        {true, "EXISTS (SELECT FROM pg_database d WHERE to_jsonb(d) ->> 'dathasloginevt' = 'true')",
         "has login triggers, which fire for server connections and not for each client: do not "
         "rely on them to refuse clients"}};
    struct cli_conn *conn = NULL;
    struct err e = {0};
    int errors = 0;
    if (connect_to_row(k, primary, &conn, &e) == 0) {
        errors = check_listeners(k, conn, node);
        for (size_t i = 0; i < ARRAY_LEN(warnings); i++)
            if (warnings[i].applies && holds(k, conn, warnings[i].condition))
                fprintf(stderr, "warning: node %s %s\n", node, warnings[i].text);
    }
    cli_conn_close(conn);
    return errors;
}

int cli_hba_check(const struct config *c, const struct table *nodes, int timeout_s)
{
    struct hba_check k = {.conf = c, .nodes = nodes, .timeout_s = timeout_s};
    struct err e = {0};
    int errors = 0;
    if (c->reads_server_rules && cli_find_daemon(c, timeout_s, &k.daemon, &e) != 0 &&
        e.code != ERR_NOTFOUND)
        fprintf(stderr, "warning: the daemon's clients cannot be compared with pg_hba.conf: %s\n",
                e.text);
    for (int row = 0; row < table_n_rows(nodes); row++) {
        if (!node_has(&k, row, "role", "primary"))
            continue;
        if (c->reads_server_rules)
            errors += check_server_rules(&k, row);
        else if (!*c->auth.auth_hba_file)
            warn_of_address_rules(&k, row);
        errors += check_other_demands(&k, row);
    }
    cli_conn_close(k.daemon);
    return errors;
}
