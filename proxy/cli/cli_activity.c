#include "cli_activity.h"

#include "replication/base/str.h"
#include "replication/base/table.h"

static int64_t activity_number(const struct table *t, int row, const char *column)
{
    return table_number(t, row, table_find(t, column));
}

static void add_origin(struct strbuf *b, const struct table *t, int row)
{
    static const char *const parts[][2] = {{"user", "user"},
                                           {"database", "database"},
                                           {"application", "application_name"},
                                           {"from", "addr"}};
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (*table_text(t, row, parts[i][1]))
            strbuf_addf(b, "%s%s %s", b->n ? ", " : "", parts[i][0],
                        table_text(t, row, parts[i][1]));
}

static void details_cell(struct table *out, const struct table *t, int row)
{
    char text[4 * TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof text);
    add_origin(&b, t, row);
    if (activity_number(t, row, "blocks") > 0)
        strbuf_addf(&b, "\nBLOCKS %s, for up to %lld s", table_text(t, row, "blocks"),
                    (long long)(activity_number(t, row, "blocks_ms") / 1000));
    if (*table_text(t, row, "blocked_by"))
        strbuf_addf(&b, "\nblocked by %s", table_text(t, row, "blocked_by"));
    if (*table_text(t, row, "statement"))
        strbuf_addf(&b, "\n%s", table_text(t, row, "statement"));
    table_cell(out, text);
}

void cli_activity_print(const struct table *t, const struct cli_style *style, FILE *out)
{
    static const char *const columns[] = {"client", "node",      "state",
                                          "age_ms", "waits_for", "details"};
    struct table *shown = table_new(columns, (int)ARRAY_LEN(columns));
    for (int row = 0; shown && row < table_n_rows(t); row++) {
        for (size_t col = 0; col < ARRAY_LEN(columns) - 1; col++)
            table_copy_value(shown, t, row, columns[col]);
        details_cell(shown, t, row);
    }
    if (!shown || table_truncated(shown))
        cli_print_people(t, NULL, "statement", style, out);
    else if (table_n_rows(t) > 0)
        cli_print_people(shown, NULL, "details", style, out);
    else
        fputs("no statement runs, and no transaction is open\n", out);
    table_free(shown);
}
