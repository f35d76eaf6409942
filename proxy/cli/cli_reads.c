#include "cli_reads.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "cli_print.h"
#include "cli_text.h"

enum { REASONS_SHOWN = 3 };

static int64_t recent_reads(const struct table *t, int row)
{
    return table_number(t, row, table_find(t, "recent_reads"));
}

static void print_reason(const struct table *reasons, int row, int64_t all, FILE *out)
{
    const char *database = table_value(reasons, row, "database");
    const char *object = table_value(reasons, row, "object");
    /* The two tables are not of the same moment. */
    const int64_t n = recent_reads(reasons, row) < all ? recent_reads(reasons, row) : all;
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    strbuf_addf(&b, "%.1f %% on the primary: %s", 100.0 * (double)n / (double)all,
                table_value(reasons, row, "reason"));
    if (object)
        strbuf_addf(&b, " (%s)", object);
    if (database)
        strbuf_addf(&b, " in %s", database);
    strbuf_addf(&b, ". %s", table_value(reasons, row, "advice"));
    /* A name must not begin a line of its own. */
    for (char *at = strchr(text, '\n'); at; at = strchr(at, '\n'))
        *at = ' ';
    cli_print_note(text, out);
}

static void print_reasons(const struct table *reasons, const char *cluster, int64_t all, FILE *out)
{
    int shown = 0;
    for (int row = 0; row < table_n_rows(reasons) && recent_reads(reasons, row) > 0; row++) {
        if (strcmp(table_value(reasons, row, "cluster"), cluster) != 0)
            continue;
        if (shown++ == REASONS_SHOWN) {
            cli_print_note("SHOW PRIMARY_READS on the console lists the other reasons.", out);
            return;
        }
        print_reason(reasons, row, all, out);
    }
}

void cli_reads_print(const struct table *shares, const struct table *reasons, FILE *out)
{
    BUG_ON(!shares || !reasons);
    for (int row = 0; row < table_n_rows(shares); row++) {
        const char *cluster = table_value(shares, row, "cluster");
        const char *total = table_value(shares, row, "total_replica_percent");
        if (!total)
            continue;
        fputc('\n', out);
        if (table_n_rows(shares) > 1)
            cli_text_printf(out, "cluster %s:\n", cluster);
        if (recent_reads(shares, row) == 0) {
            cli_text_printf(
                out, "reads on replicas: %s %% since the start, no read in the last minute\n",
                total);
            continue;
        }
        cli_text_printf(out, "reads on replicas: %s %% in the last minute, %s %% since the start\n",
                        table_value(shares, row, "recent_replica_percent"), total);
        print_reasons(reasons, cluster, recent_reads(shares, row), out);
    }
}
