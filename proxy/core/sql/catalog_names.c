#include "catalog_names.h"

#include <string.h>

#include "replication/base/bug.h"

/* What a call does to the session: nothing, anything, or what the classifier knows exactly (but not within a body). */
enum { QUIET, LOUD, KNOWN };

/* The formatter would move the items of such lists at every run. */
/* clang-format off */

/* Functions that answer for the node or the session they run in, or act on them, though pg_proc may call them stable. */
static const struct {
    const char *name;
    uint8_t loud;
} node_functions[] = {
    {"binary_upgrade_set_next_pg_type_oid", LOUD},
    {"current_setting", QUIET},
    {"currval", QUIET},
    {"cursor_to_xml", LOUD},
    {"cursor_to_xmlschema", LOUD},
    {"inet_client_addr", QUIET},
    {"inet_client_port", QUIET},
    {"inet_server_addr", QUIET},
    {"inet_server_port", QUIET},
    {"lastval", QUIET},
    {"lo_creat", QUIET},
    {"lo_open", QUIET},
    {"nextval", QUIET},
    {"pg_advisory_lock", KNOWN},
    {"pg_advisory_lock_shared", KNOWN},
    {"pg_advisory_unlock", KNOWN},
    {"pg_advisory_unlock_all", KNOWN},
    {"pg_advisory_unlock_shared", KNOWN},
    {"pg_available_wal_summaries", QUIET},
    {"pg_backend_pid", QUIET},
    {"pg_backup_start", LOUD},
    {"pg_backup_stop", LOUD},
    {"pg_blocking_pids", QUIET},
    {"pg_conf_load_time", QUIET},
    {"pg_copy_logical_replication_slot", LOUD},
    {"pg_copy_physical_replication_slot", LOUD},
    {"pg_create_logical_replication_slot", LOUD},
    {"pg_create_physical_replication_slot", LOUD},
    {"pg_current_logfile", QUIET},
    {"pg_current_snapshot", QUIET},
    {"pg_current_xact_id", QUIET},
    {"pg_current_xact_id_if_assigned", QUIET},
    {"pg_cursor", QUIET},
    {"pg_export_snapshot", QUIET},
    {"pg_hba_file_rules", QUIET},
    {"pg_ident_file_mappings", QUIET},
    {"pg_is_in_backup", QUIET},
    {"pg_is_in_recovery", QUIET},
    {"pg_is_wal_replay_paused", QUIET},
    {"pg_jit_available", QUIET},
    {"pg_listening_channels", QUIET},
    {"pg_lock_status", QUIET},
    {"pg_notification_queue_usage", QUIET},
    {"pg_notify", QUIET},
    {"pg_numa_available", QUIET},
    {"pg_postmaster_start_time", QUIET},
    {"pg_replication_origin_session_reset", LOUD},
    {"pg_replication_origin_session_setup", LOUD},
    {"pg_safe_snapshot_blocking_pids", QUIET},
    {"pg_sequence_last_value", QUIET},
    {"pg_show_all_file_settings", QUIET},
    {"pg_show_all_settings", QUIET},
    {"pg_start_backup", LOUD},
    {"pg_stop_backup", LOUD},
    {"pg_tablespace_databases", QUIET},
    {"pg_try_advisory_lock", KNOWN},
    {"pg_try_advisory_lock_shared", KNOWN},
    {"pg_walfile_name", QUIET},
    {"pg_walfile_name_offset", QUIET},
    {"pg_xact_status", QUIET},
    {"query_to_xml", LOUD},
    {"query_to_xml_and_xmlschema", LOUD},
    {"query_to_xmlschema", LOUD},
    {"set_config", KNOWN},
    {"setseed", KNOWN},
    {"setval", QUIET},
    {"ts_rewrite", LOUD},
    {"ts_stat", LOUD},
    {"txid_current", QUIET},
    {"txid_current_if_assigned", QUIET},
    {"txid_current_snapshot", QUIET},
    {"txid_status", QUIET},
};

/* The same by how they begin, for functions and relations alike: families that grow with every version. */
static const struct {
    const char *name;
    uint8_t loud;
} node_prefixes[] = {
    {"dblink", LOUD},
    {"lo_", QUIET},
    {"pg_advisory", QUIET},
    {"pg_control_", QUIET},
    {"pg_current_wal", QUIET},
    {"pg_get_backend_", QUIET},
    {"pg_get_repl", QUIET},
    {"pg_get_shmem", QUIET},
    {"pg_get_wal_", QUIET},
    {"pg_last_", QUIET},
    {"pg_log_", QUIET},
    {"pg_logical_", QUIET},
    {"pg_ls_", QUIET},
    {"pg_prepared_", QUIET},
    {"pg_read_", QUIET},
    {"pg_replication_", QUIET},
    {"pg_show_repl", QUIET},
    {"pg_stat_", QUIET},
    {"pg_statio_", QUIET},
    {"pg_temp", QUIET},
    {"pg_toast_temp", QUIET},
    {"pg_try_advisory", QUIET},
};

/* Relations of pg_catalog that show the node. (pg_stat_* and the like go by prefix.) */
static const char *const node_relations[] = {
    "pg_aios", "pg_backend_memory_contexts", "pg_config", "pg_cursors", "pg_dsm_registry_allocations", "pg_file_settings",
    "pg_hba_file_rules", "pg_ident_file_mappings", "pg_locks", "pg_sequences", "pg_settings", "pg_shmem_allocations",
    "pg_shmem_allocations_numa",
};

/* What shows the moment at which the transaction began. */
static const char *const time_names[] = {
    "age", "current_date", "current_time", "current_timestamp", "localtime", "localtimestamp", "now", "transaction_timestamp",
};

/* Volatile functions of pg_catalog that do no harm on a replica: they give a new answer at each call, and that is all. */
static const char *const harmless_functions[] = {
    "random", "random_normal", "clock_timestamp", "timeofday", "pg_sleep", "pg_sleep_for", "pg_sleep_until",
    "gen_random_uuid", "uuidv4", "uuidv7", "pg_relation_size", "pg_table_size", "pg_indexes_size",
    "pg_total_relation_size", "pg_database_size", "pg_tablespace_size", "pg_client_encoding", "current_query",
    "pg_partition_tree", "pg_partition_ancestors", "amvalidate",
};

/* Functions of extensions that keep state in the backend's memory for later statements: hypopg, isn, pg_variables. */
static const char *const pinning_functions[] = {
    "hypopg_create_index", "hypopg_hide_index", "isn_weak", "pgv_insert", "pgv_set", "pgv_set_date", "pgv_set_int", "pgv_set_jsonb",
    "pgv_set_numeric", "pgv_set_text", "pgv_set_timestamp", "pgv_set_timestamptz",
};
/* clang-format on */

/* Closes the previous member of the WITH clause, and leaves this one open. */
static void write_list(struct strbuf *b, const char *member, const char *const *names, size_t n)
{
    strbuf_addf(b, "), %s(name) AS MATERIALIZED (VALUES ", member);
    for (size_t i = 0; i < n; i++)
        strbuf_addf(b, "%s('%s')", i ? "," : "", names[i]);
}

/* The names of our own lists hold letters, digits and underscores only. */
void catalog_names_write_lists(struct strbuf *b)
{
    strbuf_adds(b, "node(name, loud) AS MATERIALIZED (VALUES ");
    for (size_t i = 0; i < ARRAY_LEN(node_functions); i++)
        strbuf_addf(b, "%s('%s', %s)", i ? "," : "", node_functions[i].name,
                    node_functions[i].loud ? "true" : "false");
    write_list(b, "harmless", harmless_functions, ARRAY_LEN(harmless_functions));
    write_list(b, "shows", node_relations, ARRAY_LEN(node_relations));
    write_list(b, "times", time_names, ARRAY_LEN(time_names));
    write_list(b, "pinning", pinning_functions, ARRAY_LEN(pinning_functions));
    strbuf_adds(b, "), prefixes(names) AS (SELECT '^(");
    for (size_t i = 0; i < ARRAY_LEN(node_prefixes); i++)
        strbuf_addf(b, "%s%s", i ? "|" : "", node_prefixes[i].name);
    strbuf_adds(b, ")'::text), ");
}

int catalog_names_add(struct catalog *c)
{
    for (size_t i = 0; i < ARRAY_LEN(node_functions); i++) {
        const unsigned loud = node_functions[i].loud == LOUD ? CATALOG_BIT_LOUD : 0;
        int rc = catalog_add(c, slice_of(node_functions[i].name), CATALOG_BIT_UNSAFE | loud);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(node_relations); i++) {
        int rc = catalog_add(c, slice_of(node_relations[i]), CATALOG_BIT_PRIMARY);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(time_names); i++) {
        int rc = catalog_add(c, slice_of(time_names[i]), CATALOG_BIT_TIME);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(pinning_functions); i++) {
        int rc =
            catalog_add(c, slice_of(pinning_functions[i]), CATALOG_BIT_UNSAFE | CATALOG_BIT_PINS);
        if (rc < 0)
            return rc;
    }
    return 0;
}

size_t catalog_names_count(void)
{
    return ARRAY_LEN(node_functions) + ARRAY_LEN(node_relations) + ARRAY_LEN(time_names) +
           ARRAY_LEN(pinning_functions);
}

bool catalog_names_pins(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(pinning_functions); i++) {
        if (slice_eq(name, pinning_functions[i]))
            return true;
    }
    return false;
}

unsigned catalog_names_prefix(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(node_prefixes); i++) {
        size_t n = strlen(node_prefixes[i].name);
        if (name.n < n || memcmp(name.p, node_prefixes[i].name, n) != 0)
            continue;
        const unsigned loud = node_prefixes[i].loud == LOUD ? CATALOG_BIT_LOUD : 0;
        return CATALOG_BIT_UNSAFE | loud | (name.p[0] == 'p' ? CATALOG_BIT_PRIMARY : 0U);
    }
    return 0;
}

/* A volatile function of a user is believed to write or to read; nextval() and the like fail on a replica. */
bool catalog_names_nodal(struct slice name)
{
    static const char *const families[] = {"pg_", "txid_", "inet_", "dblink"};
    for (size_t i = 0; i < ARRAY_LEN(families); i++) {
        const size_t n = strlen(families[i]);
        if (name.n >= n && memcmp(name.p, families[i], n) == 0)
            return true;
    }
    return false;
}
