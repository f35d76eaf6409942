#include "cli_slots.h"

#include <string.h>

#include "cli.h"
#include "cli_ask.h"
#include "cli_conn.h"
#include "cli_text.h"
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
            table_cell(shown, table_value(slots, row, columns[i]));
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
        cli_conn_query(conn, sql, CLI_LOOK_TIMEOUT_S, &report, &e) == 0) {
        for (int row = 0; report && row < table_n_rows(report); row++) {
            const char *line = table_get(report, row, 0);
            if (line && slice_starts(slice_of(line), "slot "))
                cli_text_printf(stderr, "warning: %s\n", line);
        }
    }
    table_free(report);
    cli_conn_close(conn);
}

/* Each column is a warning or NULL. The numbers are the nodes of the cluster and the spare slots. Another program's slot may
 * need a marker beside it. */
#define CHECK_SQL                                                                                  \
    "SELECT CASE WHEN NOT (SELECT rolsuper OR rolreplication FROM pg_catalog.pg_roles"             \
    " WHERE rolname = current_user)"                                                               \
    " THEN 'does not let the monitoring role create slots: give that role REPLICATION' END,"       \
    " CASE WHEN pg_catalog.current_setting('max_replication_slots')::int < needed"                 \
    " THEN 'has too few slots: raise max_replication_slots to at least ' || needed END,"           \
    " CASE WHEN (failover OR pg_catalog.current_setting('synchronized_standby_slots', true) <> "   \
    "'')"                                                                                          \
    " AND NOT (pg_catalog.current_setting('hot_standby_feedback')::boolean"                        \
    " AND pg_catalog.current_setting('sync_replication_slots', true)::boolean)"                    \
    " THEN 'would not keep failover slots as a replica: turn on sync_replication_slots and"        \
    " hot_standby_feedback on every node' END,"                                                    \
    " CASE WHEN pg_catalog.current_setting('max_slot_wal_keep_size') = '-1'"                       \
    " THEN 'keeps WAL for slots without a limit while no tanist runs: set max_slot_wal_keep_size," \
    " well above slot_keep_size' END,"                                                             \
    " 'has logical slots that a change of the primary loses (' || lost || '): use PostgreSQL 17"   \
    " or later and failover = true'"                                                               \
    " FROM (SELECT %d + %d + pg_catalog.count(*) FILTER (WHERE NOT ours AND NOT streams)"          \
    " + least(1, pg_catalog.count(*) FILTER (WHERE NOT ours)) AS needed,"                          \
    " pg_catalog.bool_or(failover) AS failover, pg_catalog.string_agg(slot_name, ', ')"            \
    " FILTER (WHERE logical AND NOT failover AND NOT pg_catalog.pg_is_in_recovery()) AS lost"      \
    " FROM (SELECT slot_name, slot_type = 'logical' AS logical,"                                   \
    " pg_catalog.starts_with(slot_name, '" SLOTS_PREFIX "') AS ours,"                              \
    " coalesce(pg_catalog.to_jsonb(s) ->> 'failover' = 'true', false) AS failover,"                \
    " slot_type = 'physical' AND EXISTS (SELECT FROM pg_catalog.pg_stat_replication"               \
    " WHERE pid = active_pid AND replay_lsn IS NOT NULL) AS streams"                               \
    " FROM pg_catalog.pg_replication_slots s WHERE NOT temporary) s) c"

void cli_slots_check(struct cli_conn *conn, const char *node, int n_nodes, int timeout_s)
{
    char sql[sizeof(CHECK_SQL) + 32];
    struct table *t = NULL;
    struct err e = {0};
    snprintf(sql, sizeof(sql), CHECK_SQL, n_nodes, SLOTS_SPARE);
    if (cli_conn_query(conn, sql, timeout_s, &t, &e) != 0)
        cli_text_printf(stderr, "warning: the slots of node %s cannot be read: %s\n", node, e.text);
    for (int col = 0; t && col < table_n_cols(t); col++)
        if (table_get(t, 0, col))
            cli_text_printf(stderr, "warning: node %s %s\n", node, table_get(t, 0, col));
    table_free(t);
}
