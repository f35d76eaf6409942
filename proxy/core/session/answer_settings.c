#include "answer_settings.h"

#include <string.h>

#include "replication/base/bug.h"

/* These built-in settings of PostgreSQL 13 to 19 change no answer of a statement that succeeds. */
static const char BUILT_IN_HARMLESS[] =
    /* They choose a plan. */
    "enable_*, geqo*, jit*, min_parallel_*, max_parallel_*, parallel_*, *_cost, *_collapse_limit, "
    "constraint_exclusion, cursor_tuple_fraction, effective_cache_size, force_parallel_mode, "
    "min_eager_agg_group_size, plan_cache_mode, recursive_worktable_factor, synchronize_seqscans, "
    /* They share out a host's resources, or limit a wait. */
    "*work_mem, hash_mem_multiplier, max_stack_depth, temp_*, io_*, *_io_concurrency, "
    "backend_flush_after, deadlock_timeout, idle_*, transaction_timeout, tcp_*, "
    "client_connection_check_interval, "
    /* They concern logs and statistics. */
    "log_*, debug_*, trace_*, track_*, application_name, backtrace_functions, compute_query_id, "
    "post_auth_delay, stats_fetch_consistency, timing_clock_source, update_process_title, "
    /* They name a host's files. */
    "*_preload_libraries, dynamic_library_path, extension_control_path, extension_destdir, "
    "output_plugin_libraries, "
    /* They pace writes and maintenance. */
    "commit_*, vacuum_*, wal_*, file_copy_method, gin_pending_list_limit, "
    /* They belong to the present transaction. */
    "transaction_read_only, transaction_deferrable, transaction_isolation";

/* These concern only statements that run on the primary, or follow from the node's role. */
static const char BUILT_IN_OF_WRITES[] =
    "allow_in_place_tablespaces, allow_system_table_mods, check_function_bodies, "
    "createrole_self_grant, default_statistics_target, default_table_access_method, "
    "default_tablespace, default_toast_compression, default_transaction_deferrable, "
    "default_transaction_read_only, event_triggers, icu_validation_level, lock_timeout, "
    "md5_password_warnings, password_encryption, scram_iterations, session_replication_role, "
    "synchronous_commit";

/* These modules only observe, or belong to a managed service. */
static const char MODULES_MAY_DIFFER[] =
    "auto_explain.*, pg_qualstats.*, pg_stat_*, pg_store_plans.*, pg_wait_sampling.*, pgaudit.*, "
    "azure.*, cloudsql.*, pg_qs.*, pgms_wait_sampling.*, rds.*";

static bool matches(struct slice name, struct slice pattern)
{
    const bool is_suffix = pattern.n > 0 && pattern.p[0] == '*';
    const bool is_prefix = !is_suffix && pattern.n > 0 && pattern.p[pattern.n - 1] == '*';
    const size_t n = pattern.n - (is_suffix || is_prefix);
    if (name.n < n || (name.n > n && !is_suffix && !is_prefix))
        return false;
    const char *const part = is_suffix ? name.p + name.n - n : name.p;
    for (size_t i = 0; i < n; i++)
        if (str_lower(part[i]) != str_lower(pattern.p[i + is_suffix]))
            return false;
    return true;
}

static bool is_listed(struct slice name, const char *list)
{
    while (*list)
        if (matches(name, str_list_next(&list)))
            return true;
    return false;
}

bool answer_settings_matter(struct slice name, const char *may_differ)
{
    BUG_ON(name.n == 0);
    return !is_listed(name, memchr(name.p, '.', name.n) ? MODULES_MAY_DIFFER : BUILT_IN_HARMLESS) &&
           !is_listed(name, may_differ);
}

bool answer_settings_include(struct slice name, const char *may_differ)
{
    if (slice_eq(name, ANSWER_DATABASE) || slice_eq(name, ANSWER_ALL_SETTINGS))
        return true;
    return answer_settings_matter(name, may_differ) && !is_listed(name, BUILT_IN_OF_WRITES);
}

static bool can_see(struct answer_request request, const char *name)
{
    return !params_get(request.own, name) &&
           (request.lent || strcmp(name, "statement_timeout") != 0);
}

const char *answer_settings_difference(const struct params *a, const struct params *b,
                                       struct answer_request request)
{
    const char *a_name = "", *a_value = "", *b_name = "", *b_value = "";
    uint32_t a_at = 0, b_at = 0;
    BUG_ON(!request.own);
    if (LIKELY(params_equal(a, b)))
        return NULL;
    bool has_a = params_next(a, &a_at, &a_name, &a_value);
    bool has_b = params_next(b, &b_at, &b_name, &b_value);
    while (has_a || has_b) {
        const int order = !has_a ? 1 : !has_b ? -1 : strcmp(a_name, b_name);
        const char *name = order <= 0 ? a_name : b_name;
        if ((order != 0 || strcmp(a_value, b_value) != 0) && can_see(request, name))
            return name;
        if (order <= 0)
            has_a = params_next(a, &a_at, &a_name, &a_value);
        if (order >= 0)
            has_b = params_next(b, &b_at, &b_name, &b_value);
    }
    return NULL;
}
