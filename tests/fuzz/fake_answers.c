#include "fake_answers.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "replication/service/query.h"
#include "proxy/metadata/server_hba_sql.h"
#include "proxy/metadata/roles.h"
#include "proxy/core/raw_name.h"
#include "proxy/graph/catalog_sql.h"
#include "proxy/graph/graph.h"
#include "proxy/wire/md5auth.h"
#include "proxy/wire/scram.h"
#include "fake_node.h"
#include "fake_sql.h"

struct fake_answers fake_answers;

/* The cells behind the first n are NULL. */
static void add_row(struct table *t, const char *const *cells, int n)
{
    for (int i = 0; i < table_n_cols(t); i++)
        table_cell(t, i < n ? cells[i] : NULL);
}

/* Copies the next element of {"a","b"}, and returns the text behind it or NULL. */
static const char *next_element(const char *array, char out[RAW_NAME_HEX_ROOM])
{
    const char *begin = strchr(array, '"'), *end = begin ? strchr(begin + 1, '"') : NULL;
    if (!end)
        return NULL;
    snprintf(out, RAW_NAME_HEX_ROOM, "%.*s", (int)(end - begin - 1), begin + 1);
    return end + 1;
}

static void add_roles(struct table *t, const char *databases, const char *users)
{
    char seen[24], state[12], database[RAW_NAME_HEX_ROOM], user[RAW_NAME_HEX_ROOM];
    snprintf(seen, sizeof(seen), "0:%u", fake_answers.role_version);
    snprintf(state, sizeof(state), "%u", fake_answers.role_state % IDENTITY_STATE_NR);
    add_row(t, (const char *[]){seen}, 1);
    while ((databases = next_element(databases, database)) && (users = next_element(users, user)))
        add_row(t,
                (const char *[]){seen, database, user, "10", state, seen + 2, seen + 2, "-1", "-1"},
                IDENTITY_COLS);
}

/* Names that begin with "m" have an md5 hash, and those with "x" do not exist. */
static void add_verifier(struct table *t, const char *user)
{
    char text[SCRAM_VERIFIER_TEXT_MAX];
    scram_verifier_format(fake_node_verifier(), text);
    if (user[0] == 'm')
        BUG_ON(md5auth_hash(user, FAKE_PASSWORD, text) != 0);
    if (user[0] != 'x')
        add_row(t, (const char *[]){user, text, "t", "f", "10"}, 5);
}

static void add_catalog(struct table *t)
{
    static const char *const rows[][GRAPH_COLUMNS] = {
        {"function", "f20001", "safe", "s", "sql"},
        {"function", "f20002", "writes", "s", "sql volatile", "", "", "update u set a = 1"},
        {"function", "f20003", "sets", "s", "sql volatile", "", "", "set my.var = 1"},
        {"function", "f20004", "asks", "s", "sql", "", "", "select current_setting('my.var')"},
        {"function", "f20005", "pins", "s", "sql volatile", "", "", "select isn_weak(true)"},
        {"function", "f20006", "locks", "s", "sql volatile", "", "", "select pg_advisory_lock(1)"},
        {"relation", "r20007", "unlogged", "", "temporary"},
        {"relation", "r20008", "triggered"},
        {"relation", "r20009", "t"},
        {"relation", "r20010", "u"},
        {"edges", "w20009", [GRAPH_USES] = "w20010"},
        {"module", "", "lib"}};
    /* Each bit of fake_answers.facts adds one of these. */
    static const char *const more[][GRAPH_COLUMNS] = {
        {"edges", "w20008", [GRAPH_USES] = "f20003"},
        {"edges", "t23", [GRAPH_USES] = "f20003"},
        {"operator", "o20011", "==>", [GRAPH_USES] = "f20003"},
        {"edges", "t23", [GRAPH_USES] = "f20002"},
        {"operator", "o20012", "~~", [GRAPH_USES] = "f20002"},
        {"database", [GRAPH_TRAITS] = "rules"},
        {"database", [GRAPH_TRAITS] = "unlogged sequence"}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        add_row(t, rows[i], GRAPH_COLUMNS);
    for (size_t i = 0; i < ARRAY_LEN(more); i++)
        if (fake_answers.facts >> i & 1)
            add_row(t, more[i], GRAPH_COLUMNS);
}

/* No line admits a client without its password. */
static void add_rules(struct table *t)
{
    static const char *const lines[][SERVER_HBA_COLUMNS] = {
        {"server", NULL, "160000", FAKE_SERVER, "1", "1", "false", ""},
        {"rule", "f", "1", "local", "{all}", "{bob}", NULL, NULL, "reject"},
        {"rule", "f", "2", "local", "{replication}", "{all}", NULL, NULL, "md5"},
        {"rule", "f", "3", "local", "{all}", "{/^l}", NULL, NULL, "ldap"},
        {"rule", "f", "4", "local", "{sameuser}", "{all}", NULL, NULL, "password"},
        {"rule", "f", "5", "local", "{db}", "{+staff}", NULL, NULL, "scram-sha-256"}};
    char hex[RAW_NAME_HEX_ROOM];
    for (size_t row = 0; row < ARRAY_LEN(lines); row++) {
        for (int column = 0; column < SERVER_HBA_COLUMNS; column++) {
            if (lines[row][column])
                raw_name_encode(lines[row][column], hex);
            table_cell(t, lines[row][column] ? hex : NULL);
        }
    }
}

/* Every role is a member of "staff", but for those whose names begin with "x". */
static void add_memberships(struct table *t, const char *user)
{
    add_row(t, (const char *[]){"f", "t", "7374616666", "10"}, user[0] == 'x' ? 1 : 4);
}

struct table *fake_answers_rows(const struct query_spec *q)
{
    static const char *const columns[SERVER_HBA_COLUMNS] = {"", "", "", "", "", "", "", "", "", ""};
    const struct slice sql = slice_of(q->sql);
    const bool memberships = slice_starts(sql, "WITH RECURSIVE u AS (SELECT oid, rolcanlogin") ||
                             slice_starts(sql, "SELECT pg_is_in_recovery(), rolcanlogin");
    const bool rules = strstr(q->sql, "ORDER BY n, kind") != NULL;
    struct table *t = table_new(columns, memberships                   ? 4
                                         : q->sql == catalog_sql_graph ? GRAPH_COLUMNS
                                         : rules                       ? SERVER_HBA_COLUMNS
                                                                       : IDENTITY_COLS);
    char version[12];
    BUG_ON(!t);
    snprintf(version, sizeof(version), "%u", fake_answers.catalog_version);
    if (memberships)
        add_memberships(t, q->params[0]);
    else if (rules)
        add_rules(t);
    else if (q->sql == server_hba_state_sql)
        add_row(t, (const char *[]){FAKE_SERVER, "1", "1", "false", "160000", "true"}, 6);
    else if (q->sql == roles_sql || q->sql == roles_sql_public)
        add_roles(t, q->params[0], q->params[1]);
    else if (q->sql == roles_sql_fingerprint || q->sql == roles_sql_fingerprint_public)
        add_roles(t, "{}", "{}");
    else if (q->sql == catalog_sql_version)
        add_row(t, (const char *[]){version, "0/1000", version, version, "f", version, "700"}, 7);
    else if (q->sql == catalog_sql_moved)
        add_row(t, (const char *[]){"6462", version}, 2);
    else if (q->sql == catalog_sql_settings)
        add_row(t, q->params, 1);
    else if (q->sql == catalog_sql_graph)
        add_catalog(t);
    else if (slice_starts(sql, "SELECT rolname, rolpassword"))
        add_verifier(t, q->params[0]);
    else if (slice_starts(sql, "SELECT pg_catalog.bool_and("))
        add_row(t, (const char *[]){"t"}, 1);
    return t;
}
