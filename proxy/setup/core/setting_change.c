#include "setting_change.h"

#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

/* ---- Statements ---- */

/* ALTER SYSTEM takes each string for one element of these lists. Source: GUC_LIST_QUOTE in guc_tables.c. */
static const char *const name_lists[] = {"search_path", "temp_tablespaces"};
static const char *const library_lists[] = {"shared_preload_libraries", "session_preload_libraries",
                                            "local_preload_libraries", "oauth_validator_libraries"};

struct list_form {
    bool folds_case;
    /* The text before each literal but the first, and before each element within its literal. */
    const char *separator, *prefix;
};

bool setting_change_name(struct setting_change *c, const char *name)
{
    if (!str_copy(c->name, sizeof c->name, name))
        return false;
    for (char *p = c->name; *p; p++) {
        if (!str_is_alnum(*p) && *p != '_' && *p != '.')
            return false;
        *p = str_lower(*p);
    }
    return str_is_letter(c->name[0]) || c->name[0] == '_';
}

/* Appends the element at p. Returns what follows it, or NULL if there is no element. */
static const char *read_list_element(const char *p, bool folds_case, struct strbuf *out)
{
    p += strspn(p, " \t");
    if (*p != '"') {
        const size_t n = strcspn(p, ", \t");
        for (size_t i = 0; i < n; i++)
            strbuf_addc(out, (char)(folds_case ? str_lower(p[i]) : p[i]));
        return n ? p + n : NULL;
    }
    for (p++; *p && (*p != '"' || p[1] == '"'); p++) {
        p += *p == '"';
        strbuf_addc(out, *p);
    }
    return *p ? p + 1 : NULL;
}

static int add_list(const char *p, const struct list_form *form, struct strbuf *out, struct err *e)
{
    char element[SETTING_CHANGE_VALUE_MAX];
    struct strbuf b;
    for (;; p++) {
        strbuf_init(&b, element, sizeof element);
        strbuf_adds(&b, form->prefix);
        p = read_list_element(p, form->folds_case, &b);
        if (p)
            p += strspn(p, " \t");
        if (!p || (*p && *p != ','))
            return err_set(e, ERR_INVALID, "the value is no list: write it as in 'a, \"b c\"'");
        const char *own = element + strlen(form->prefix);
        strbuf_add_sql_literal(out, strchr(own, '/') ? own : element);
        if (!*p)
            return 0;
        strbuf_adds(out, form->separator);
    }
}

static int add_value(const struct setting_change *c, struct strbuf *out, struct err *e)
{
    const bool of_names = slice_eq_any(slice_of(c->name), name_lists, ARRAY_LEN(name_lists));
    const bool of_libraries =
        slice_eq_any(slice_of(c->name), library_lists, ARRAY_LEN(library_lists));
    if (strpbrk(c->value, "\r\n"))
        return err_set(e, ERR_INVALID, "the value has several lines: write it on one");
    /* The server would look for a library with an empty name, and would not start. */
    if (of_libraries && !*c->value)
        return err_set(e, ERR_INVALID,
                       "ALTER SYSTEM cannot store an empty list: run `tanist postgres reset %s`, "
                       "and take it out of postgresql.conf",
                       c->name);
    if ((of_names || of_libraries) && *c->value)
        return add_list(
            c->value, &(struct list_form){.folds_case = of_names, .separator = ", ", .prefix = ""},
            out, e);
    strbuf_add_sql_literal(out, c->value);
    return 0;
}

int setting_change_sql(const struct setting_change *c, struct strbuf *out, struct err *e)
{
    BUG_ON(!c->name[0]);
    strbuf_adds(out, c->value ? "ALTER SYSTEM SET " : "ALTER SYSTEM RESET ");
    strbuf_add_sql_ident(out, c->name);
    if (!c->value)
        return 0;
    strbuf_adds(out, " = ");
    const int rc = add_value(c, out, e);
    if (out->truncated || strlen(c->value) >= SETTING_CHANGE_VALUE_MAX)
        return err_set(e, ERR_INVALID, "the value is too long: use at most %d bytes",
                       SETTING_CHANGE_VALUE_MAX - 1);
    return rc;
}

int setting_change_load_sql(const struct setting_change *c, struct strbuf *out, struct err *e)
{
    static const char *const loaded_later[] = {"session_preload_libraries",
                                               "local_preload_libraries", "archive_library",
                                               "oauth_validator_libraries"};
    BUG_ON(!c->value);
    if (!*c->value || !slice_eq_any(slice_of(c->name), loaded_later, ARRAY_LEN(loaded_later)))
        return 0;
    const bool plugins = strcmp(c->name, "local_preload_libraries") == 0;
    strbuf_adds(out, "LOAD ");
    return add_list(
        c->value,
        &(struct list_form){.separator = "; LOAD ", .prefix = plugins ? "$libdir/plugins/" : ""},
        out, e);
}

/* ---- Refusals ---- */

/* A tanist has its probe, its samples, its watches and its actions on a node. */
enum { CONNECTIONS_OF_MEMBER = 10, SENDERS_OF_REBUILD = 2 };

bool setting_change_is_limit(const char *name)
{
    static const char *const limits[] = {"max_connections", "max_worker_processes",
                                         "max_wal_senders", "max_prepared_transactions",
                                         "max_locks_per_transaction"};
    return slice_eq_any(slice_of(name), limits, ARRAY_LEN(limits));
}

static int check_word(const char *name, const struct setting_change_facts *f, struct err *e)
{
    const struct slice next = slice_of(f->next);
    const struct {
        const char *name;
        bool harmful;
        const char *effect;
    } rows[] = {
        {"wal_level", slice_eq(next, "minimal"), "no replica could stream: use replica or logical"},
        {"wal_level", !slice_eq(next, "logical") && f->logical_slots > 0,
         "a node with a logical slot would not start: drop those slots first"},
        {"hot_standby", slice_eq(next, "off"), "tanist could not log in to a replica: leave it on"},
        {"wal_log_hints", slice_eq(next, "off") && !f->checksums,
         "an old primary could not be rewound: leave it on"},
        {"dynamic_library_path", !strstr(f->next, "$libdir"),
         "no replica could stream: keep $libdir in the path"},
        {"db_user_namespace", slice_eq(next, "on"), "tanist could not log in: leave it off"},
        {"pre_auth_delay", !slice_eq(next, "0"), "tanist's logins would time out: leave it at 0"},
        {"post_auth_delay", !slice_eq(next, "0"), "tanist's logins would time out: leave it at 0"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].harmful && strcmp(name, rows[i].name) == 0)
            return err_set(e, ERR_REFUSED, "with %s = %s, %s", name, f->next, rows[i].effect);
    return 0;
}

static int check_lower_number(const char *name, int64_t next, const struct setting_change_facts *f,
                              struct err *e)
{
    const struct {
        const char *name;
        int64_t least;
        const char *purpose;
    } rows[] = {
        {"max_wal_senders", MAX(f->senders, f->nodes - 1 + f->members) + SENDERS_OF_REBUILD,
         "the replicas, the tanists and a rebuild"},
        {"max_replication_slots", MAX(f->slots, f->nodes), "the slots of the cluster"},
        {"max_prepared_transactions", f->prepared, "the transactions that are prepared now"},
        {"max_connections", (f->members + 1) * CONNECTIONS_OF_MEMBER,
         "tanist's own sessions and some clients"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (next < rows[i].least && strcmp(name, rows[i].name) == 0)
            return err_set(e, ERR_REFUSED, "%s = %s is too low for %s: set at least %lld", name,
                           f->next, rows[i].purpose, (long long)rows[i].least);
    return 0;
}

int setting_change_check(const char *name, const struct setting_change_facts *f, struct err *e)
{
    int64_t next, other;
    BUG_ON(!f->in_force || !f->next || !f->next_of_primary);
    BUG_ON(f->nodes < 1 || f->members < 1);
    const bool is_number = str_to_i64(f->next, &next);
    if (is_number && setting_change_is_limit(name) && str_to_i64(f->next_of_primary, &other) &&
        next < other)
        return err_set(e, ERR_REFUSED,
                       "a replica does not start with %s = %s while its primary has %s: use "
                       "`tanist postgres set`",
                       name, f->next, f->next_of_primary);
    /* What a node runs with, or more of it, makes nothing worse. */
    if (strcmp(f->next, f->in_force) == 0)
        return 0;
    if (check_word(name, f, e) != 0)
        return ERR_REFUSED;
    const bool falls = is_number && str_to_i64(f->in_force, &other) && next < other;
    return falls ? check_lower_number(name, next, f, e) : 0;
}

const char *setting_change_warning(const char *name, const struct setting_change_facts *f)
{
    static const char unconfirmed[] =
        "commits wait for no replica, so a failover can lose them, also in quorum mode";
    static const struct {
        const char *name, *value, *effect;
    } rows[] = {
        {"synchronous_commit", "off", unconfirmed},
        {"synchronous_commit", "local", unconfirmed},
        {"synchronous_commit", "remote_write",
         "a replica confirms commits before they are on its disk, so a power loss can lose them"},
        {"fsync", "off", "a power loss can lose commits and damage the data"},
        {"full_page_writes", "off",
         "an old primary cannot be rewound, and a power loss can damage the data"},
        {"archive_mode", "off",
         "the archive ends, so backups cannot be restored beyond this point"},
        {"archive_command", "",
         "WAL piles up until the disk is full, unless archive_library archives it"},
        {"hot_standby_feedback", "off", "vacuum cancels reads on the replicas"},
        {"max_slot_wal_keep_size", "-1",
         "the slot of a stopped replica can fill the primary's disk"},
    };
    BUG_ON(!f->in_force || !f->next);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (strcmp(name, rows[i].name) == 0 && strcmp(f->next, rows[i].value) == 0 &&
            strcmp(f->in_force, f->next) != 0)
            return rows[i].effect;
    return NULL;
}
