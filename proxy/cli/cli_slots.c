#include "cli_slots.h"

#include <string.h>

#include "cli.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_text.h"
#include "replication/base/embed_sql.h"
#include "replication/base/str.h"
#include "replication/base/table.h"
#include "replication/core/decide/slots_plan.h"

void cli_slots_print(const struct table *slots, const struct cli_style *style, FILE *out)
{
    static const char *const columns[] = {"node", "slot", "state", "keeps_mb", "note"};
    struct table *shown = table_new(columns, (int)ARRAY_LEN(columns));
    for (int row = 0; shown && row < table_n_rows(slots); row++) {
        const char *advice = table_value(slots, row, "advice");
        uint64_t bytes = 0;
        if (!advice && strcmp(table_value(slots, row, "purpose"), "other") != 0)
            continue;
        for (int i = 0; i < 3; i++)
            table_copy_value(shown, slots, row, columns[i]);
        (void)str_to_u64(table_value(slots, row, "kept_bytes"), &bytes);
        table_cell_u64(shown, bytes >> 20);
        table_cell(shown, advice ? advice : "");
    }
    if (shown && table_n_rows(shown) > 0) {
        fputc('\n', out);
        cli_print_people(shown, NULL, "note", style, out);
    }
    table_free(shown);
}

/* The command itself reports whatever goes wrong here. */
void cli_slots_warn_of_loss(const struct cli *cli, const char *command)
{
    char sql[CLI_SQL_MAX + sizeof(" DRY RUN")];
    struct cli quiet = *cli;
    struct cli_conn *conn = NULL;
    struct table *report = NULL;
    struct err e = {0};
    quiet.quiet = true;
    snprintf(sql, sizeof(sql), "%s DRY RUN", command);
    if (cli_ask_connect(&quiet, &conn) == CLI_OK &&
        cli_conn_query(conn, sql, CLI_CHANGE_TIMEOUT_S, &report, &e) == 0) {
        for (int row = 0; report && row < table_n_rows(report); row++) {
            const char *line = table_get(report, row, 0);
            if (line && slice_starts(slice_of(line), "slot "))
                cli_text_printf(stderr, "warning: %s\n", line);
            else if (line && slice_starts(slice_of(line), "warning: "))
                cli_text_printf(stderr, "%s\n", line);
        }
    }
    table_free(report);
    cli_conn_close(conn);
}

EMBED_SQL(cli_sql_slot_warnings, SQL_FILE("slot_warnings"));

void cli_slots_check(struct cli_conn *conn, const char *node, int n_nodes, int timeout_s)
{
    char slots[16];
    struct table *t = NULL;
    struct err e = {0};
    snprintf(slots, sizeof(slots), "%d", n_nodes + SLOTS_SPARE);
    if (cli_conn_query_with(conn, cli_sql_slot_warnings, slots, timeout_s, &t, &e) != 0)
        cli_text_printf(stderr, "warning: the slots of node %s cannot be read: %s\n", node, e.text);
    for (int col = 0; t && col < table_n_cols(t); col++)
        if (table_get(t, 0, col))
            cli_text_printf(stderr, "warning: node %s %s\n", node, table_get(t, 0, col));
    table_free(t);
}
