/* tanist status: what fits 80 columns, and an exit code that a monitoring check can use. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "proxy/cli/cli.h"
#include "proxy/cli/cli_kinds.h"
#include "proxy/cli/cli_status.h"
#include "replication/base/attrs.h"
#include "replication/base/table.h"

static void add_cell(struct table *t, const char *text)
{
    table_cell_as(t, text, cli_kinds_cell(TABLE_BOOL, text));
}

static struct table *clusters(const char *writer, const char *advice)
{
    static const char *const columns[] = {
        "cluster", "epoch",         "writer",       "mode",  "failover_possible",
        "because", "failover_safe", "safe_because", "advice"};
    const char *const cells[] = {"prod",
                                 "1234",
                                 writer,
                                 "maintenance",
                                 "t",
                                 "pg2 can take over (2 candidates; by command only: maintenance)",
                                 "f",
                                 "clients commit with synchronous_commit below on: the quorum may "
                                 "not have the last of these commits",
                                 advice};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, cells[i]);
    return t;
}

static struct table *nodes(void)
{
    static const char *const columns[] = {"cluster", "node",   "host",  "role",   "state",
                                          "reason",  "lag_ms", "reads", "writes", "readable"};
    static const char *const cells[] = {
        "prod",      "database-east-1",
        "h1",        "primary",
        "ok",        "is the primary",
        "0",         "1234567890",
        "123456789", "t",
        "prod",      "database-west-1",
        "h2",        "replica",
        "suspect",   "is alive but has no free connection for the probe",
        "86400000",  "1234567890",
        "0",         "f"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, cells[i]);
    return t;
}

static struct table *pauses(const char *database, const char *state)
{
    static const char *const columns[] = {"database", "state", "since", "since_ms"};
    struct table *t = table_new(columns, 4);
    if (!database)
        return t;
    table_cell(t, database);
    table_cell(t, state);
    table_cell(t, "2026-11-21 22:00:00 UTC");
    table_cell(t, "5000");
    return t;
}

static struct table *members(const char *state)
{
    static const char *const columns[] = {"cluster", "member", "address",  "here",
                                          "decides", "since",  "state",    "permit_ms",
                                          "if_lost", "writer", "may_write"};
    const char *const cells[] = {"prod",
                                 "tanist-east-1",
                                 "tanist-east-1.example.com:6432",
                                 "t",
                                 "t",
                                 "2026-11-21 22:00:00 UTC",
                                 state,
                                 "430",
                                 "tanist-east-2 or tanist-west-1 decides within 4 s",
                                 "database-east-1",
                                 strcmp(state, "silent") == 0 ? "f" : "t",
                                 "prod",
                                 "tanist-east-2",
                                 "tanist-east-2.example.com:6432",
                                 "f",
                                 "f",
                                 NULL,
                                 "silent",
                                 "7430",
                                 NULL,
                                 NULL,
                                 "f"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (size_t i = 0; i < ARRAY_LEN(cells); i++)
        add_cell(t, cells[i]);
    return t;
}

static void several(void **state)
{
    (void)state;
    char *text = NULL;
    size_t n = 0;
    struct table *c = clusters("pg1", NULL), *k = nodes(), *m = members("following");
    const struct cli_status s = {.clusters = c, .nodes = k, .members = m};
    FILE *f = open_memstream(&text, &n);
    cli_status_print(&s, &(struct cli_style){.width = 80}, f);
    fclose(f);
    static const char *const said[] = {
        "\nmember         decides  state      writer           permit_ms\n",
        "\ntanist-east-1  yes      following  database-east-1        430\n"
        "  decides since: 2026-11-21 22:00:00 UTC\n"
        "  if it is lost: tanist-east-2 or tanist-west-1 decides within 4 s\n"
        "tanist-east-2  no       silent ",
    };
    for (size_t i = 0; i < ARRAY_LEN(said); i++)
        if (!strstr(text, said[i]))
            fail_msg("\"%s\" is not in\n%s", said[i], text);
    free(text);
    assert_int_equal(cli_status_exit(&s), CLI_OK);
    table_free(m);
    /* Writes of its clients wait. */
    m = members("silent");
    assert_int_equal(cli_status_exit(&(struct cli_status){.clusters = c, .nodes = k, .members = m}),
                     CLI_WAITING);
    table_free(c);
    table_free(k);
    table_free(m);
}

static struct table *one_row(const char *const *columns, const char *const *cells, int n)
{
    struct table *t = table_new(columns, n);
    for (int i = 0; i < n; i++)
        add_cell(t, cells[i]);
    return t;
}

static void names_the_local_scope(void **state)
{
    static const char *const of_clusters[] = {"cluster", "writer", "promise", "wal_stream"};
    static const char *const of_reads[] = {"cluster", "recent_reads", "total_replica_percent",
                                           "recent_replica_percent"};
    static const char *const of_reasons[] = {"cluster", "recent_reads", "reason", "advice"};
    /* The cluster has had 100 reads. */
    static const struct {
        const char *promise, *stream, *reason, *on_primary;
        bool named;
    } rows[] = {
        {"every-commit", "off", "recent-write", "51", true},
        {"every-commit", "no-privilege", "position", "90", true},
        {"every-commit", "off", "recent-write", "50", false},
        {"every-commit", "off", "in-transaction", "90", false},
        {"every-commit", "streaming", "recent-write", "90", false},
        {"this-tanist", "off", "recent-write", "90", false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *text = NULL;
        size_t n = 0;
        struct table *t[] = {
            one_row(of_clusters, (const char *[]){"prod", "pg1", rows[i].promise, rows[i].stream},
                    4),
            nodes(), one_row(of_reads, (const char *[]){"prod", "100", "10.0", "10.0"}, 4),
            one_row(of_reasons, (const char *[]){"prod", rows[i].on_primary, rows[i].reason, "-"},
                    4)};
        const struct cli_status s = {
            .clusters = t[0], .nodes = t[1], .reads = t[2], .primary_reads = t[3]};
        FILE *f = open_memstream(&text, &n);
        cli_status_print(&s, &(struct cli_style){.width = 80}, f);
        fclose(f);
        if ((strstr(text, "consistency_scope") != NULL) != rows[i].named)
            fail_msg("row %zu gives\n%s", i, text);
        free(text);
        for (size_t k = 0; k < ARRAY_LEN(t); k++)
            table_free(t[k]);
    }
}

static void exit_codes(void **state)
{
    static const struct {
        const char *writer, *database, *state;
        int code;
    } rows[] = {
        {"pg1", NULL, NULL, CLI_OK},
        {"pg1", "old", "disabled", CLI_OK}, /* nobody waits there */
        {"pg1", "app", "paused", CLI_WAITING},
        {"pg1", "*", "paused", CLI_WAITING},
        {NULL, NULL, NULL, CLI_WAITING},
        {"", NULL, NULL, CLI_WAITING},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct table *c = clusters(rows[i].writer, NULL), *n = nodes(),
                     *p = pauses(rows[i].database, rows[i].state);
        struct cli_status s = {.clusters = c, .nodes = n, .pauses = p};
        assert_int_equal(cli_status_exit(&s), rows[i].code);
        s.pauses = NULL; /* an older daemon */
        assert_int_equal(cli_status_exit(&s),
                         rows[i].writer && *rows[i].writer ? CLI_OK : CLI_WAITING);
        table_free(c);
        table_free(n);
        table_free(p);
    }
}

static void fits(void **state)
{
    char *text = NULL;
    size_t n = 0;
    struct table
        *c = clusters(
            NULL,
            "pg1 does not answer and may be the primary: start it, or correct its host and port"),
        *k = nodes(), *p = pauses("*", "paused");
    const struct cli_status s = {.clusters = c, .nodes = k, .pauses = p};
    (void)state;
    FILE *f = open_memstream(&text, &n);
    cli_status_print(&s, &(struct cli_style){0}, f);
    fclose(f);
    for (const char *line = text; *line; line += strcspn(line, "\n") + 1)
        if (strcspn(line, "\n") > 80)
            fail_msg("longer than 80: %.*s", (int)strcspn(line, "\n"), line);
    static const char *const said[] = {
        "paused: everything, since 2026-11-21 22:00:00 UTC\n\n",
        "prod     none     1234  maintenance  yes                no\n"
        "  pg1 does not answer and may be the primary: start it, or correct its host and\n"
        "    port\n",
        "\n  failover_possible: pg2 can take over",
        "\n  failover_safe: clients commit",
        "\nnode             role",
        "\n  is alive but has no free connection for the probe\n",
    };
    for (size_t i = 0; i < ARRAY_LEN(said); i++)
        if (!strstr(text, said[i]))
            fail_msg("\"%s\" is not in\n%s", said[i], text);
    assert_null(strstr(text, "is the primary")); /* nothing to explain */
    free(text);
    table_free(c);
    table_free(k);
    table_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(names_the_local_scope),
                                       cmocka_unit_test(exit_codes), cmocka_unit_test(fits),
                                       cmocka_unit_test(several)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
