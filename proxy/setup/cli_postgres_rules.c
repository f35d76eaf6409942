#include "cli_postgres_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/base64.h"
#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "proxy/core/hba/hba_file.h"
#include "proxy/core/hba/hba_rows.h"
#include "cli_postgres_node.h"

struct rules_reader {
    const struct cli_postgres_node *node;
    struct table *files;
    /* The setting that names the first file, and that file's name without its folder. */
    const char *setting, *first;
};

static const char *without_folder(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static void path_beside(const char *first, const char *name, char out[CLI_POSTGRES_PATH_MAX])
{
    const size_t kept = !*name         ? strlen(first)
                        : *name == '/' ? 0
                                       : (size_t)(without_folder(first) - first);
    (void)snprintf(out, CLI_POSTGRES_PATH_MAX, "%.*s%s", (int)kept, first, name);
}

void cli_postgres_rules_path(const struct cli_postgres_node *n, const struct table *files, int row,
                             char out[CLI_POSTGRES_PATH_MAX])
{
    path_beside(cli_postgres_node_fact(n, table_value(files, row, "setting")),
                table_value(files, row, "name"), out);
}

int cli_postgres_rules_content(const struct cli_postgres_node *n, const char *path,
                               struct table **out, struct err *e)
{
    static const char sql[] = "SELECT CASE WHEN isdir THEN '' WHEN NOT isdir THEN "
                              "translate(encode(pg_read_binary_file($1), 'base64'), chr(10), '') "
                              "END FROM pg_stat_file($1, true)";
    BUG_ON(!*path);
    return cli_postgres_node_query(n, sql, path, out, e);
}

int cli_postgres_rules_list(const struct cli_postgres_node *n, const char *path, struct table **out,
                            struct err *e)
{
    static const char sql[] =
        "SELECT f FROM pg_ls_dir($1, true, false) f WHERE f ~ '^[^.].*[.]conf$' AND NOT "
        "(pg_stat_file($1 || '/' || f, true)).isdir ORDER BY f COLLATE \"C\"";
    BUG_ON(!*path);
    return cli_postgres_node_query(n, sql, path, out, e);
}

static int decode_content(struct slice content, struct hba_bytes *out, struct err *e)
{
    out->p = malloc(content.n + 1);
    if (!out->p)
        return err_set(e, ERR_NOMEM, "out of memory");
    if (!content.n || base64_decode(content, (uint8_t *)out->p, content.n, &out->n) == 0)
        return 0;
    free(out->p);
    return err_set(e, ERR_PROTO, "the server has sent no base64");
}

static int on_read_file(void *arg, const char *name, struct hba_bytes *out, struct err *e)
{
    const struct rules_reader *r = arg;
    const bool is_first = strcmp(name, r->first) == 0;
    char path[CLI_POSTGRES_PATH_MAX];
    struct table *t = NULL;
    path_beside(cli_postgres_node_fact(r->node, r->setting), name, path);
    if (cli_postgres_rules_content(r->node, path, &t, e) != 0)
        return e->code;
    const char *content = table_get(t, 0, 0);
    /* A server runs without pg_ident.conf, as with an empty one. */
    if (!content && is_first && strcmp(r->setting, "ident_file") == 0)
        content = "";
    table_cell(r->files, r->setting);
    table_cell(r->files, is_first ? "" : name);
    table_cell(r->files, content);
    const int rc = content ? decode_content(slice_of(content), out, e)
                           : err_set(e, ERR_NOTFOUND, "%s does not exist", path);
    table_free(t);
    return rc;
}

static int on_list_directory(void *arg, const char *name, struct hba_bytes *out, struct err *e)
{
    const struct rules_reader *r = arg;
    char path[CLI_POSTGRES_PATH_MAX];
    struct table *t = NULL;
    path_beside(cli_postgres_node_fact(r->node, r->setting), name, path);
    if (cli_postgres_rules_list(r->node, path, &t, e) != 0)
        return e->code;
    table_cell(r->files, r->setting);
    table_cellf(r->files, "%s/", name);
    table_cell(r->files, "");
    FILE *names = open_memstream(&out->p, &out->n);
    for (int row = 0; names && row < table_n_rows(t); row++)
        fprintf(names, "%s%c", table_get(t, row, 0), '\0');
    table_free(t);
    return names && fclose(names) == 0 ? 0 : err_set(e, ERR_NOMEM, "out of memory");
}

/* The parser gets no folder, so the names that it asks for fit every node. */
static int read_kind(const struct cli_postgres_node *n, enum hba_file_kind kind,
                     const struct cli_postgres_rules *out, struct err *e)
{
    struct rules_reader r = {.node = n,
                             .files = out->files,
                             .setting = kind == HBA_FILE_RULES ? "hba_file" : "ident_file"};
    const struct hba_reader reader = {on_read_file, on_list_directory, &r};
    r.first = without_folder(cli_postgres_node_fact(n, r.setting));
    return hba_add_file(out->hba, kind, r.first, &reader, e);
}

int cli_postgres_rules_read(const struct cli_postgres_node *n, struct cli_postgres_rules *out,
                            struct err *e)
{
    static const char *const columns[] = {"setting", "name", "content"};
    *out = (struct cli_postgres_rules){hba_new(), table_new(columns, (int)ARRAY_LEN(columns))};
    int rc = out->hba && out->files ? read_kind(n, HBA_FILE_RULES, out, e)
                                    : err_set(e, ERR_NOMEM, "out of memory");
    if (rc == 0)
        rc = read_kind(n, HBA_FILE_MAPS, out, e);
    if (rc == 0 && table_truncated(out->files))
        rc = err_set(e, ERR_LIMIT, "the files are too large: copy them by hand");
    if (rc != 0)
        cli_postgres_rules_fini(out);
    return rc;
}

void cli_postgres_rules_fini(struct cli_postgres_rules *r)
{
    hba_unref(r->hba);
    table_free(r->files);
    *r = (struct cli_postgres_rules){0};
}

/* The column error is also set for a line that is loaded, such as hostssl without ssl. */
#define UNLOADED_LINES(file, view)                                                         \
    "SELECT format('PostgreSQL would not load %s, line %s: %s', coalesce(to_jsonb(v) ->> " \
    "'file_name', '" file "'), line_number, coalesce(error, 'see its log')) FROM " view    \
    " v WHERE "

int cli_postgres_rules_check(const struct cli_postgres_node *n, struct err *e)
{
    static const char rules_sql[] =
        UNLOADED_LINES("pg_hba.conf", "pg_hba_file_rules") "type IS NULL";
    static const char maps_sql[] = UNLOADED_LINES(
        "pg_ident.conf",
        "pg_ident_file_mappings") "map_name IS NULL AND (SELECT size FROM "
                                  "pg_stat_file(current_setting('ident_file'), true)) > 0";
    const int rc = cli_postgres_node_check(n, rules_sql, e);
    if (rc != 0 || table_sum(n->facts, "version") < HBA_VERSION_WITH_MAPS)
        return rc;
    return cli_postgres_node_check(n, maps_sql, e);
}
