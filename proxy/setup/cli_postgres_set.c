/* `tanist postgres set` and `reset`: ALTER SYSTEM on all nodes. */
#include <string.h>

#include "replication/base/embed_sql.h"
#include "replication/base/table.h"
#include "replication/core/setting_owner.h"
#include "proxy/setup/core/setting_change.h"
#include "proxy/cli/cli.h"
#include "cli_postgres.h"
#include "cli_postgres_logins.h"
#include "proxy/cli/cli_text.h"

EMBED_SQL(cli_sql_postgres_setting, SQL_FILE("postgres_setting"));

struct setting_run {
    struct cli_postgres *p;
    struct setting_change change;
    char next_of_primary[SETTING_CHANGE_VALUE_MAX];
    /* For each open node: the row of postgres_setting.sql before the change. */
    struct table *before[TOPO_NODES_MAX];
    /* The nodes that were altered, and those that need a restart. */
    uint64_t altered, restarts;
    /* The promise that the value ends, or NULL. */
    const char *warning;
};

static bool row_has(const struct table *t, const char *column, const char *value)
{
    return slice_eq(slice_of(table_value(t, 0, column)), value);
}

static int read_arguments(const struct cli *cli, struct setting_change *c)
{
    char sql[SETTING_CHANGE_SQL_MAX];
    struct strbuf b;
    struct err e = {0};
    strbuf_init(&b, sql, sizeof sql);
    c->value = cli->n_args > 1 ? cli->args[1] : NULL;
    if (!setting_change_name(c, cli->args[0])) {
        fprintf(stderr, "tanist: \"%s\" is not the name of a setting\n", cli->args[0]);
        return CLI_USAGE;
    }
    const char *why = setting_owner(c->name);
    if (why) {
        fprintf(stderr, "tanist: %s %s\n", c->name, why);
        return CLI_REFUSED;
    }
    if (setting_change_sql(c, &b, &e) == 0)
        return CLI_OK;
    fprintf(stderr, "tanist: %s\n", e.text);
    return CLI_USAGE;
}

/* ---- The plan ---- */

static int check_alterable(const struct setting_run *r, int node, struct err *e)
{
    const struct table *t = r->before[node];
    const char *name = r->change.name;
    if (cli_postgres_node_is(&r->p->nodes[node], "unalterable"))
        return err_set(e, ERR_REFUSED, "allow_alter_system is off: turn it on in postgresql.conf");
    if (row_has(t, "context", "") && !strchr(name, '.'))
        return err_set(e, ERR_REFUSED, "PostgreSQL has no setting %s: see pg_settings", name);
    if (row_has(t, "context", "internal") || strcmp(name, "allow_alter_system") == 0)
        return err_set(e, ERR_REFUSED, "ALTER SYSTEM cannot change %s", name);
    if (row_has(t, "source", "command line"))
        return err_set(e, ERR_REFUSED, "the server's command line sets %s: remove it there", name);
    return 0;
}

/* Some values can be checked only in a database. Before version 17, ALTER SYSTEM also knows a custom
 * setting only after the session has set it. */
static int try_in_session(const struct setting_run *r, int node, const char *next, struct err *e)
{
    static const char *const in_catalog[] = {"default_table_access_method", "default_tablespace",
                                             "temp_tablespaces"};
    char sql[SETTING_CHANGE_SQL_MAX];
    struct strbuf b;
    struct setting_change c = r->change;
    c.value = next;
    strbuf_init(&b, sql, sizeof sql);
    if (row_has(r->before[node], "context", "") ||
        slice_eq_any(slice_of(c.name), in_catalog, ARRAY_LEN(in_catalog))) {
        strbuf_addf(&b, "SELECT set_config('%s', $1, true)", c.name);
        return cli_postgres_node_query(&r->p->nodes[node], sql, next, NULL, e);
    }
    const int rc = setting_change_load_sql(&c, &b, e);
    return rc != 0 || b.n == 0 ? rc
                               : cli_postgres_node_query(&r->p->nodes[node], sql, NULL, NULL, e);
}

static int64_t highest_fact(const struct cli_postgres *p, const char *column)
{
    int64_t highest = 0;
    for (int i = 0; i < p->n_open; i++)
        if (table_sum(p->nodes[i].facts, column) > highest)
            highest = table_sum(p->nodes[i].facts, column);
    return highest;
}

static int64_t count_tanists(const struct cli_postgres *p)
{
    const int64_t running = 1 + table_number(p->clusters, p->row, table_find(p->clusters, "peers"));
    int64_t members = 0;
    for (int row = 0; row < table_n_rows(p->members); row++)
        members += strcmp(table_value(p->members, row, "cluster"), p->cluster) == 0;
    return members > running ? members : running;
}

static int plan_node_setting(struct setting_run *r, int node, struct err *e)
{
    const struct cli_postgres_node *n = &r->p->nodes[node];
    char next[SETTING_CHANGE_VALUE_MAX];
    struct strbuf b;
    strbuf_init(&b, next, sizeof next);
    if (cli_postgres_node_query(n, cli_sql_postgres_setting, r->change.name, &r->before[node], e) !=
            0 ||
        check_alterable(r, node, e) != 0)
        return e->code;
    const bool at_start = row_has(r->before[node], "context", "postmaster");
    const char *const words[] = {"try_setting",
                                 cli_postgres_node_fact(n, "bindir"),
                                 cli_postgres_node_fact(n, "config_file"),
                                 r->change.name,
                                 at_start ? "postmaster" : "",
                                 r->change.value,
                                 NULL};
    if (cli_postgres_node_run(n, words, &b, e) != 0 ||
        try_in_session(r, node, r->change.value ? r->change.value : next, e) != 0)
        return e->code;
    if (node == 0)
        (void)str_copy(r->next_of_primary, sizeof r->next_of_primary, next);
    if (at_start && !row_has(r->before[node], "in_force", next))
        r->restarts |= BIT(node);
    const struct setting_change_facts facts = {
        .in_force = table_value(r->before[node], 0, "in_force"),
        .next = next,
        .next_of_primary = r->next_of_primary,
        .nodes = r->p->n_nodes,
        .members = count_tanists(r->p),
        .senders = highest_fact(r->p, "senders"),
        .slots = highest_fact(r->p, "slots"),
        .logical_slots = highest_fact(r->p, "logical_slots"),
        .prepared = highest_fact(r->p, "prepared"),
        .checksums = cli_postgres_node_is(n, "checksums"),
    };
    if (!r->warning)
        r->warning = setting_change_warning(r->change.name, &facts);
    return setting_change_check(r->change.name, &facts, e);
}

static int plan_setting(struct setting_run *r)
{
    struct err e = {0};
    int rc = cli_postgres_logins_check(r->p, NULL);
    for (int i = 0; i < r->p->n_open; i++)
        if (plan_node_setting(r, i, &e) != 0)
            rc = cli_postgres_refuse(&r->p->nodes[i], &e);
    return rc;
}

/* Returns the value that applies with this value of ALTER SYSTEM, which may be NULL. */
static const char *shown_value(const struct table *t, const char *altered)
{
    const char *value = altered ? altered : table_value(t, 0, "configured");
    if (!value)
        value = table_value(t, 0, "by_default");
    return !value ? "the default" : *value ? value : "''";
}

static void print_setting_warnings(const struct setting_run *r)
{
    const char *const words[] = {"check_command", r->change.value, NULL};
    struct err e = {0};
    if (r->warning)
        printf("Warning: with this value, %s.\n", r->warning);
    for (int i = 0;
         i < r->p->n_open && r->change.value && strcmp(r->change.name, "archive_command") == 0; i++)
        if (cli_postgres_node_run(&r->p->nodes[i], words, NULL, &e) != 0)
            cli_text_printf(stdout, "Warning: %s could not archive: %s.\n",
                            r->p->nodes[i].conf.name, e.text);
}

static void print_setting_plan(const struct setting_run *r)
{
    const struct setting_change *c = &r->change;
    cli_text_printf(stdout, "Plan: %s %s with ALTER SYSTEM, and reload each node.\n",
                    c->value ? "set" : "reset", c->name);
    for (int i = 0; i < r->p->n_open; i++) {
        const struct table *t = r->before[i];
        const char *from = shown_value(t, table_value(t, 0, "altered")),
                   *to = shown_value(t, c->value);
        cli_text_printf(stdout, "  %s: ", r->p->nodes[i].conf.name);
        if (strcmp(from, to) == 0)
            cli_text_printf(stdout, "keeps %s", to);
        else
            cli_text_printf(stdout, "from %s to %s", from, to);
        printf("%s%s\n", !c->value && table_value(t, 0, "configured") ? " (postgresql.conf)" : "",
               r->restarts & BIT(i) ? ", after a restart" : "");
    }
    if (c->value && row_has(r->before[0], "context", ""))
        puts("No loaded library knows this setting, so its name and value are not checked.");
    if (row_has(r->before[0], "overridden", "t"))
        puts("Some roles or databases keep a value of their own: see \\drds in psql.");
}

/* ---- The change ---- */

static int alter_system(const struct setting_run *r, int node, const char *value, struct err *e)
{
    char sql[SETTING_CHANGE_SQL_MAX];
    struct strbuf b;
    struct setting_change c = r->change;
    c.value = value;
    strbuf_init(&b, sql, sizeof sql);
    const int rc = setting_change_sql(&c, &b, e);
    return rc != 0 ? rc : cli_postgres_node_query(&r->p->nodes[node], sql, NULL, NULL, e);
}

static int on_write_setting(void *arg, int node, struct err *e)
{
    struct setting_run *r = arg;
    const int rc = alter_system(r, node, r->change.value, e);
    /* Without an answer, the statement may have run. */
    if (rc != ERR_SERVER)
        r->altered |= BIT(node);
    return rc;
}

static int on_verify_setting(void *arg, int node, struct err *e)
{
    struct setting_run *r = arg;
    struct table *t = NULL;
    int rc = cli_postgres_node_query(&r->p->nodes[node], cli_sql_postgres_setting, r->change.name,
                                     &t, e);
    if (rc != 0)
        return rc;
    const bool pending = row_has(t, "pending_restart", "t");
    if (!table_value(t, 0, "altered") != !r->change.value ||
        (row_has(t, "unapplied", "t") && !pending))
        rc = err_set(e, ERR_STATE, "the server has not taken the value: see its log");
    /* The server computes some values, such as wal_buffers = -1, so it knows better than the plan. */
    if (!pending && r->change.value)
        r->restarts &= ~BIT(node);
    table_free(t);
    return rc;
}

static int on_restore_setting(void *arg, int node, struct err *e)
{
    const struct setting_run *r = arg;
    return r->altered & BIT(node)
               ? alter_system(r, node, table_value(r->before[node], 0, "altered"), e)
               : 0;
}

static void print_setting_result(const struct setting_run *r)
{
    printf("Done on %d of %d nodes. %s\n", r->p->n_open, r->p->n_nodes,
           r->restarts ? "The value needs a restart: run `tanist roll`." : "No restart is needed.");
    if (r->restarts && r->p->n_open < r->p->n_nodes)
        puts("Bring the other nodes up to date before the roll.");
    if (r->restarts && setting_change_is_limit(r->change.name))
        puts("Roll soon, and restart no node by hand: a replica cannot run with a lower value "
             "than its primary.");
}

int cli_postgres_set(const struct cli *cli)
{
    struct setting_run r = {0};
    const struct cli_postgres_change change = {
        .command = cli->n_args > 1 ? "postgres set" : "postgres reset",
        .write = on_write_setting,
        .verify = on_verify_setting,
        .restore = on_restore_setting,
        .arg = &r,
    };
    int rc = read_arguments(cli, &r.change);
    if (rc == CLI_OK)
        rc = cli_postgres_open(cli, &r.p);
    if (rc == CLI_OK)
        rc = plan_setting(&r);
    if (rc == CLI_OK) {
        print_setting_plan(&r);
        print_setting_warnings(&r);
        rc = cli_postgres_apply(r.p, &change);
    }
    if (rc == CLI_OK && !cli->dry_run)
        print_setting_result(&r);
    for (int i = 0; i < TOPO_NODES_MAX; i++)
        table_free(r.before[i]);
    cli_postgres_close(r.p);
    return rc;
}
