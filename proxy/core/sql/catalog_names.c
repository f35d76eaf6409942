#include "catalog_names.h"

#include <string.h>

#include "replication/base/bug.h"

/* The effects of a call, besides EFFECT_PRIMARY. KNOWN: the classifier has an exact rule for the call
 * in a statement, so the effects count only within code. */
enum {
    QUIET = 0,
    LOUD = EFFECT_SESSION | EFFECT_STATEFUL,
    RUNS_SQL = EFFECTS_OF_OPAQUE,
    KNOWN = 1 << EFFECTS_NR,
    LOCKS = KNOWN | LOUD | EFFECT_LOCKS
};

/* The formatter would move the items of such lists at every run. */
/* clang-format off */

/* Functions that report on or change the node or session in which they run, even if pg_proc calls them stable. The functions that
 * create or copy a slot are listed because the slot may be temporary. tests/t/685_backend_state.t notices a function that a new
 * version adds. */
static const struct {
    const char *name;
    unsigned effects;
} node_functions[] = {
    {"binary_upgrade_set_next_pg_type_oid", LOUD},
    {"current_setting", QUIET},
    {"currval", KNOWN | EFFECT_SEQUENCE},
    {"cursor_to_xml", LOUD},
    {"cursor_to_xmlschema", LOUD},
    {"database_to_xml", RUNS_SQL},
    {"database_to_xml_and_xmlschema", RUNS_SQL},
    {"inet_client_addr", QUIET},
    {"inet_client_port", QUIET},
    {"inet_server_addr", QUIET},
    {"inet_server_port", QUIET},
    {"lastval", KNOWN | EFFECT_SEQUENCE},
    {"lo_creat", QUIET},
    {"lo_open", QUIET},
    {"nextval", EFFECT_STATEFUL},
    {"pg_advisory_lock", LOCKS},
    {"pg_advisory_lock_shared", LOCKS},
    {"pg_advisory_unlock", LOCKS},
    {"pg_advisory_unlock_all", LOCKS},
    {"pg_advisory_unlock_shared", LOCKS},
    {"pg_available_wal_summaries", QUIET},
    {"pg_backend_pid", QUIET},
    {"pg_backup_start", LOUD | EFFECT_PINS},
    {"pg_backup_stop", LOUD},
    {"pg_blocking_pids", QUIET},
    {"pg_conf_load_time", QUIET},
    {"pg_copy_logical_replication_slot", LOUD | EFFECT_PINS},
    {"pg_copy_physical_replication_slot", LOUD | EFFECT_PINS},
    {"pg_create_logical_replication_slot", LOUD | EFFECT_PINS},
    {"pg_create_physical_replication_slot", LOUD | EFFECT_PINS},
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
    {"pg_listening_channels", KNOWN | LOUD},
    {"pg_lock_status", QUIET},
    {"pg_notification_queue_usage", QUIET},
    {"pg_notify", QUIET},
    {"pg_numa_available", QUIET},
    {"pg_postmaster_start_time", QUIET},
    {"pg_reload_conf", EFFECT_DEFINES_DEFAULTS},
    {"pg_replication_origin_session_reset", LOUD},
    {"pg_replication_origin_session_setup", LOUD | EFFECT_PINS},
    {"pg_safe_snapshot_blocking_pids", QUIET},
    {"pg_sequence_last_value", QUIET},
    {"pg_show_all_file_settings", QUIET},
    {"pg_show_all_settings", QUIET},
    {"pg_start_backup", LOUD | EFFECT_PINS},
    {"pg_stop_backup", LOUD},
    {"pg_tablespace_databases", QUIET},
    {"pg_try_advisory_lock", LOCKS},
    {"pg_try_advisory_lock_shared", LOCKS},
    {"pg_walfile_name", QUIET},
    {"pg_walfile_name_offset", QUIET},
    {"pg_xact_status", QUIET},
    {"query_to_xml", RUNS_SQL},
    {"query_to_xml_and_xmlschema", RUNS_SQL},
    {"query_to_xmlschema", RUNS_SQL},
    {"schema_to_xml", RUNS_SQL},
    {"schema_to_xml_and_xmlschema", RUNS_SQL},
    {"set_config", KNOWN | LOUD},
    {"setseed", KNOWN | LOUD | EFFECT_SEED},
    {"setval", EFFECT_STATEFUL},
    {"table_to_xml", RUNS_SQL},
    {"table_to_xml_and_xmlschema", RUNS_SQL},
    {"ts_rewrite", RUNS_SQL},
    {"ts_stat", RUNS_SQL},
    {"txid_current", QUIET},
    {"txid_current_if_assigned", QUIET},
    {"txid_current_snapshot", QUIET},
    {"txid_status", QUIET},
};

/* The same by how they begin, for functions and relations alike: families that grow with every version. */
static const struct {
    const char *name;
    unsigned effects;
} node_prefixes[] = {
    {"dblink_connect", LOUD | EFFECT_PINS},
    {"dblink", LOUD},
    {"lo_", QUIET},
    {"pg_advisory", EFFECT_STATEFUL},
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
    {"pg_prepared_statement", KNOWN | EFFECT_PREPARED_NAMES},
    {"pg_prepared_", QUIET},
    {"pg_read_", QUIET},
    {"pg_replication_", QUIET},
    {"pg_show_repl", QUIET},
    {"pg_stat_", QUIET},
    {"pg_statio_", QUIET},
    {"pg_temp", KNOWN | LOUD},
    {"pg_toast_temp", QUIET},
    {"pg_try_advisory", EFFECT_STATEFUL},
};

/* Relations of pg_catalog that show the node. (pg_stat_* and the like go by prefix.) */
static const char *const node_relations[] = {
    "pg_aios", "pg_backend_memory_contexts", "pg_config", "pg_cursors", "pg_dsm_registry_allocations", "pg_file_settings",
    "pg_hba_file_rules", "pg_ident_file_mappings", "pg_locks", "pg_sequences", "pg_settings", "pg_shmem_allocations",
    "pg_shmem_allocations_numa",
};

/* What shows the moment at which the transaction or its statement began. */
static const char *const time_names[] = {
    "age", "current_date", "current_time", "current_timestamp", "localtime", "localtimestamp", "now", "transaction_timestamp",
    "statement_timestamp",
};

/* Volatile functions of pg_catalog that do no harm on a replica: they give a new answer at each call, and that is all.
 * current_query() would show a check that was put into the text (client/transaction/table_checks.h). */
static const char *const harmless_functions[] = {
    "random", "random_normal", "clock_timestamp", "timeofday", "pg_sleep", "pg_sleep_for", "pg_sleep_until",
    "gen_random_uuid", "uuidv4", "uuidv7", "pg_relation_size", "pg_table_size", "pg_indexes_size",
    "pg_total_relation_size", "pg_database_size", "pg_tablespace_size", "pg_client_encoding",
    "pg_partition_tree", "pg_partition_ancestors", "amvalidate",
};

/* Functions of extensions that keep state in the backend's memory for later statements: hypopg, isn, pg_variables, sepgsql. */
static const char *const pinning_functions[] = {
    "hypopg_create_index", "hypopg_hide_index", "isn_weak", "pgv_insert", "pgv_set", "pgv_set_date", "pgv_set_int", "pgv_set_jsonb",
    "pgv_set_numeric", "pgv_set_text", "pgv_set_timestamp", "pgv_set_timestamptz", "sepgsql_setcon",
};
/* clang-format on */

static bool is_listed(struct slice name, const char *const *names, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (name.p[0] == names[i][0] && slice_eq(name, names[i]))
            return true;
    return false;
}

static uint64_t bits_of_call(unsigned effects)
{
    return CATALOG_BIT_UNSAFE | (effects & KNOWN ? 0 : CATALOG_CALLED(effects));
}

int catalog_names_add(struct catalog *c)
{
    for (size_t i = 0; i < ARRAY_LEN(node_functions); i++) {
        int rc = catalog_add(c, slice_of(node_functions[i].name),
                             bits_of_call(node_functions[i].effects));
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(node_relations); i++) {
        int rc = catalog_add(c, slice_of(node_relations[i]), CATALOG_BIT_PRIMARY);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(time_names); i++) {
        int rc = catalog_add(c, slice_of(time_names[i]), CATALOG_NAMED(EFFECT_TIME));
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < ARRAY_LEN(pinning_functions); i++) {
        int rc = catalog_add(c, slice_of(pinning_functions[i]), bits_of_call(EFFECT_PINS));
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

/* Returns 0 if no prefix matches. */
static unsigned prefix_effects(struct slice name)
{
    for (size_t i = 0; catalog_names_may_prefix(name) && i < ARRAY_LEN(node_prefixes); i++)
        if (slice_starts(name, node_prefixes[i].name))
            return EFFECT_PRIMARY | node_prefixes[i].effects;
    return 0;
}

uint64_t catalog_names_prefix(struct slice name)
{
    const unsigned effects = prefix_effects(name);
    return effects ? bits_of_call(effects) | (name.p[0] == 'p' ? CATALOG_BIT_PRIMARY : 0) : 0;
}

unsigned catalog_names_call(struct slice name)
{
    BUG_ON(name.n == 0);
    unsigned effects = prefix_effects(name);
    for (size_t i = 0; i < ARRAY_LEN(node_functions); i++)
        if (name.p[0] == node_functions[i].name[0] && slice_eq(name, node_functions[i].name))
            effects |= EFFECT_PRIMARY | node_functions[i].effects;
    if (is_listed(name, pinning_functions, ARRAY_LEN(pinning_functions)))
        effects |= EFFECT_PRIMARY | EFFECT_PINS;
    effects |= effects && catalog_names_nodal(name) ? EFFECT_NODAL : 0U;
    effects |= is_listed(name, time_names, ARRAY_LEN(time_names)) ? EFFECT_TIME : 0U;
    return effects & EFFECTS_ALL;
}

unsigned catalog_names_use(struct slice name)
{
    BUG_ON(name.n == 0);
    /* Many tables have a column "age". */
    if (name.p[0] != 'p')
        return is_listed(name, time_names, ARRAY_LEN(time_names)) && !slice_eq(name, "age")
                   ? EFFECT_TIME
                   : 0U;
    const unsigned effects = prefix_effects(name) & EFFECTS_ALL;
    return effects || is_listed(name, node_relations, ARRAY_LEN(node_relations))
               ? effects | EFFECT_PRIMARY | EFFECT_NODAL
               : 0U;
}

bool catalog_names_uses_session(struct slice name, uint64_t bits)
{
    const unsigned effects =
        catalog_names_call(name) | catalog_if_called(bits) | catalog_if_named(bits);
    return (effects & EFFECTS_OF_STATE) ||
           (effects & (EFFECT_SESSION | EFFECT_OPAQUE)) == EFFECT_SESSION;
}

bool catalog_names_harmless(struct slice name)
{
    BUG_ON(name.n == 0);
    return is_listed(name, harmless_functions, ARRAY_LEN(harmless_functions));
}

bool catalog_names_time_literal(struct slice value)
{
    enum { TIME_TEXT_MAX = 80 };
    bool found = false;
    for (size_t i = 0; value.n <= TIME_TEXT_MAX && i < value.n; i++) {
        struct slice word = {value.p + i, 0};
        for (; i < value.n && str_is_letter(value.p[i]); i++)
            word.n++;
        if (slice_ieq(word, "now") || slice_ieq(word, "today") || slice_ieq(word, "tomorrow") ||
            slice_ieq(word, "yesterday"))
            found = true;
        else if (word.n > 1 && !slice_ieq(word, "infinity") && !slice_ieq(word, "utc"))
            return false;
    }
    return found;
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
