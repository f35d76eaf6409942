/* `tanist postgres copy-hba`: the primary's pg_hba.conf and pg_ident.conf for all nodes. */
#include <string.h>

#include "replication/base/table.h"
#include "proxy/core/hba/hba.h"
#include "proxy/cli/cli.h"
#include "cli_postgres.h"
#include "cli_postgres_logins.h"
#include "cli_postgres_rules.h"
#include "proxy/cli/cli_text.h"

#define BACKUP_SUFFIX ".before-copy-hba"

enum { COL_PATH, COL_BEFORE, COL_AFTER };

struct hba_copy {
    struct cli_postgres *p;
    struct cli_postgres_rules source;
    /* For each open node: every file that the new rules read there, in the order of writing, and how
     * many of these rows were begun. Contents are as in struct cli_postgres_rules. */
    struct table *files[TOPO_NODES_MAX];
    int begun[TOPO_NODES_MAX];
};

static bool same_content(const char *a, const char *b)
{
    return a && b ? strcmp(a, b) == 0 : a == b;
}

static bool file_changes(const struct table *files, int row)
{
    return !same_content(table_get(files, row, COL_BEFORE), table_get(files, row, COL_AFTER));
}

/* ---- The plan ---- */

static int plan_file(const struct hba_copy *c, int node, const char *path, const char *content,
                     struct err *e)
{
    const struct cli_postgres_node *n = &c->p->nodes[node];
    struct table *files = c->files[node], *before = NULL;
    if (table_find_row(files, path) >= 0)
        return 0;
    if (cli_postgres_rules_content(n, path, &before, e) != 0)
        return e->code;
    table_cell(files, path);
    table_copy(files, before, 0, 0);
    table_cell(files, content);
    table_free(before);
    if (table_truncated(files))
        return err_set(e, ERR_LIMIT, "the files are too large: copy them by hand");
    const char *const words[] = {"check_file", path, NULL};
    return file_changes(files, table_n_rows(files) - 1) ? cli_postgres_node_run(n, words, NULL, e)
                                                        : 0;
}

/* The primary's files of this folder are planned already. Others would add rules, so they are removed. */
static int plan_folder(const struct hba_copy *c, int node, const char *folder, struct err *e)
{
    char path[2 * CLI_POSTGRES_PATH_MAX];
    struct table *names = NULL;
    int rc = cli_postgres_rules_list(&c->p->nodes[node], folder, &names, e);
    for (int row = 0; rc == 0 && row < table_n_rows(names); row++) {
        (void)snprintf(path, sizeof path, "%s%s", folder, table_get(names, row, 0));
        rc = plan_file(c, node, path, NULL, e);
    }
    table_free(names);
    return rc;
}

/* A file is written after those that it names, so the server could start at any moment. */
static int plan_node_files(struct hba_copy *c, int node, struct err *e)
{
    static const char *const columns[] = {"path", "before", "after"};
    char path[CLI_POSTGRES_PATH_MAX];
    c->files[node] = table_new(columns, (int)ARRAY_LEN(columns));
    int rc = c->files[node] ? 0 : err_set(e, ERR_NOMEM, "out of memory");
    for (int row = table_n_rows(c->source.files) - 1; rc == 0 && row >= 0; row--) {
        cli_postgres_rules_path(&c->p->nodes[node], c->source.files, row, path);
        rc = plan_file(c, node, path, table_value(c->source.files, row, "content"), e);
        if (rc == 0 && path[strlen(path) - 1] == '/')
            rc = plan_folder(c, node, path, e);
    }
    return rc;
}

static int plan_copy(struct hba_copy *c)
{
    const struct cli_postgres_node *nodes = c->p->nodes;
    struct err e = {0};
    if (cli_postgres_rules_check(nodes, &e) != 0 ||
        cli_postgres_rules_read(nodes, &c->source, &e) != 0)
        return cli_postgres_refuse(nodes, &e);
    int rc = cli_postgres_logins_check(c->p, c->source.hba);
    for (int i = 1; i < c->p->n_open; i++)
        if (plan_node_files(c, i, &e) != 0)
            rc = cli_postgres_refuse(&nodes[i], &e);
    return rc;
}

/* The text of a rule has no option that could be a password. */
static void print_rules_only_in(const struct hba *h, char sign, const struct hba *other)
{
    const struct hba_rule *rule, *twin;
    for (int i = 0; (rule = hba_rule_at(h, i)) != NULL; i++) {
        int k = 0;
        while ((twin = hba_rule_at(other, k)) != NULL && strcmp(twin->text, rule->text) != 0)
            k++;
        if (!twin)
            cli_text_printf(stdout, "    %c %s\n", sign, rule->text);
    }
}

static void print_node_files(const struct hba_copy *c, int node)
{
    const struct cli_postgres_node *n = &c->p->nodes[node];
    const struct table *files = c->files[node];
    struct cli_postgres_rules own;
    struct err ignored = {0};
    int changes = 0;
    for (int row = 0; row < table_n_rows(files); row++) {
        if (!file_changes(files, row))
            continue;
        const char *verb = !table_get(files, row, COL_AFTER)   ? "remove"
                           : table_get(files, row, COL_BEFORE) ? "replace"
                                                               : "create";
        cli_text_printf(stdout, "  %s: %s %s\n", n->conf.name, verb,
                        table_get(files, row, COL_PATH));
        changes++;
    }
    if (changes == 0) {
        cli_text_printf(stdout, "  %s: has these files already\n", n->conf.name);
    } else if (cli_postgres_rules_read(n, &own, &ignored) == 0) {
        print_rules_only_in(own.hba, '-', c->source.hba);
        print_rules_only_in(c->source.hba, '+', own.hba);
        cli_postgres_rules_fini(&own);
    }
}

/* ---- The change ---- */

/* The question may have waited for long, and the primary must not load rules that were not checked. */
static int check_source_unchanged(const struct hba_copy *c, struct err *e)
{
    struct cli_postgres_rules now;
    if (cli_postgres_rules_read(c->p->nodes, &now, e) != 0)
        return e->code;
    bool same = table_n_rows(now.files) == table_n_rows(c->source.files);
    for (int row = 0; same && row < table_n_rows(now.files); row++)
        same = same_content(table_value(now.files, row, "content"),
                            table_value(c->source.files, row, "content"));
    cli_postgres_rules_fini(&now);
    return same ? 0
                : err_set(e, ERR_STATE,
                          "its files were edited after the plan: run the command again");
}

static int put_file(const struct hba_copy *c, int node, int row, int column, struct err *e)
{
    const struct table *files = c->files[node];
    const char *const words[] = {"put_file", table_get(files, row, COL_PATH),
                                 column == COL_AFTER ? BACKUP_SUFFIX : "",
                                 table_get(files, row, column), NULL};
    return file_changes(files, row) ? cli_postgres_node_run(&c->p->nodes[node], words, NULL, e) : 0;
}

static int on_write_files(void *arg, int node, struct err *e)
{
    struct hba_copy *c = arg;
    if (node == 0)
        return check_source_unchanged(c, e);
    while (c->begun[node] < table_n_rows(c->files[node]))
        if (put_file(c, node, c->begun[node]++, COL_AFTER, e) != 0)
            return e->code;
    return cli_postgres_rules_check(&c->p->nodes[node], e);
}

static int on_restore_files(void *arg, int node, struct err *e)
{
    const struct hba_copy *c = arg;
    int rc = 0;
    for (int row = c->begun[node] - 1; row >= 0; row--)
        if (put_file(c, node, row, COL_BEFORE, e) != 0)
            rc = e->code;
    return rc;
}

int cli_postgres_copy_hba(const struct cli *cli)
{
    struct hba_copy c = {0};
    const struct cli_postgres_change change = {.command = "postgres copy-hba",
                                               .write = on_write_files,
                                               .restore = on_restore_files,
                                               .arg = &c};
    int rc = cli_postgres_open(cli, &c.p);
    if (rc == CLI_OK)
        rc = plan_copy(&c);
    if (rc == CLI_OK) {
        cli_text_printf(stdout,
                        "Plan: copy pg_hba.conf and pg_ident.conf from %s, and reload each node.\n",
                        c.p->nodes[0].conf.name);
        for (int i = 1; i < c.p->n_open; i++)
            print_node_files(&c, i);
        rc = cli_postgres_apply(c.p, &change);
    }
    if (rc == CLI_OK && !cli->dry_run)
        printf("Done on %d of %d nodes. An old file stays as FILE" BACKUP_SUFFIX ".\n", c.p->n_open,
               c.p->n_nodes);
    for (int i = 0; i < TOPO_NODES_MAX; i++)
        table_free(c.files[i]);
    cli_postgres_rules_fini(&c.source);
    cli_postgres_close(c.p);
    return rc;
}
