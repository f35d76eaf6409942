#include "look.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"
#include "proxy/wire/decode.h"
#include "proxy/core/sql/classify.h"
#include "params_sql.h"
#include "settings.h"
#include "proxy/core/sql/sqllex.h"

static const char *const pins[PIN_NR] = {
    [PIN_NONE] = "none",
    [PIN_TEMP] = "temporary-object",
    [PIN_ADVISORY] = "advisory-lock",
    [PIN_CURSOR_HOLD] = "cursor-with-hold",
    [PIN_LISTEN] = "listen",
    [PIN_PREPARE] = "sql-prepare",
    [PIN_LOAD] = "load",
    [PIN_SEED] = "setseed",
    [PIN_FUNCTION] = "function",
    [PIN_SEQUENCE] = "sequence",
    [PIN_STATE] = "unknown-state",
    [PIN_ROLE] = "role",
    [PIN_SETTING] = "custom-setting",
    [PIN_PRIVILEGE] = "privileged-setting",
    [PIN_NEW_CODE] = "new-code",
};

const char *pin_name(enum pin p)
{
    BUG_ON((unsigned)p >= PIN_NR);
    return pins[p];
}

enum pin look_pin(unsigned found)
{
    static const struct {
        unsigned bit;
        enum pin pin;
    } rows[] = {
        {TOUCH_TEMP, PIN_TEMP},
        {TOUCH_LOCKS, PIN_ADVISORY},
        {TOUCH_CURSORS, PIN_CURSOR_HOLD},
        {TOUCH_LISTEN, PIN_LISTEN},
        {TOUCH_PREPARED, PIN_PREPARE},
        {TOUCH_LOAD, PIN_LOAD},
        {TOUCH_SEED, PIN_SEED},
        {TOUCH_FUNCTION, PIN_FUNCTION},
        {LOOK_SETTING, PIN_SETTING},
        {LOOK_NEW_CODE, PIN_NEW_CODE},
        {TOUCH_SEQUENCE, PIN_SEQUENCE},
        {LOOK_STATE, PIN_STATE},
        {LOOK_ROLE, PIN_ROLE},
        {LOOK_PRIVILEGE, PIN_PRIVILEGE},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        if (found & rows[i].bit)
            return rows[i].pin;
    return PIN_NONE;
}

bool look_name_next(const struct look_names *l, uint16_t *at, const char **name)
{
    if (*at >= l->len)
        return false;
    *name = l->text + *at;
    *at = (uint16_t)(*at + strlen(*name) + 1);
    return true;
}

bool look_names_have(const struct look_names *l, const char *name)
{
    uint16_t at = 0;
    const char *n;
    while (l && look_name_next(l, &at, &n))
        if (strcmp(n, name) == 0)
            return true;
    return false;
}

enum look_name look_name_kind(struct slice name)
{
    static const char *const never[] = {"transaction_isolation", "transaction_read_only",
                                        "transaction_deferrable", "seed"};
    static const char *const plain[] = {"application_name",
                                        "bytea_output",
                                        "client_encoding",
                                        "client_min_messages",
                                        "datestyle",
                                        "default_transaction_deferrable",
                                        "default_transaction_isolation",
                                        "default_transaction_read_only",
                                        "extra_float_digits",
                                        "idle_in_transaction_session_timeout",
                                        "intervalstyle",
                                        "jit",
                                        "lock_timeout",
                                        "maintenance_work_mem",
                                        "plan_cache_mode",
                                        "role",
                                        "row_security",
                                        "search_path",
                                        "session_authorization",
                                        "standard_conforming_strings",
                                        "statement_timeout",
                                        "synchronous_commit",
                                        "timezone",
                                        "work_mem"};
    if (memchr(name.p, '.', name.n))
        return LOOK_NAME_PLAIN;
    if (slice_ieq_any(name, plain, ARRAY_LEN(plain)))
        return LOOK_NAME_PLAIN;
    if (slice_ieq_any(name, never, ARRAY_LEN(never)))
        return LOOK_NAME_NEVER;
    return LOOK_NAME_OTHER;
}

bool look_name_is_custom(struct slice name)
{
    bool dot = false, word = false;
    for (size_t i = 0; i < name.n; i++) {
        const char ch = name.p[i];
        if (ch == '.' && !word)
            return false;
        dot |= ch == '.';
        word = ch != '.';
        if (word && !str_is_alnum(ch) && ch != '_' && ch != '$')
            return false;
    }
    return dot && word;
}

void look_name_add(struct look_names *l, struct slice name)
{
    uint16_t at = 0;
    const char *n;
    while (look_name_next(l, &at, &n))
        if (strlen(n) == name.n && slice_ieq(name, n))
            return;
    if (l->len + name.n + 1 > sizeof(l->text) || memchr(name.p, 0, name.n)) {
        l->full = true;
        return;
    }
    for (size_t i = 0; i < name.n; i++)
        l->text[l->len++] = str_lower(name.p[i]);
    l->text[l->len++] = 0;
}

bool look_channel_next(const struct look_channels *l, uint32_t *at, const char **name)
{
    if (*at >= l->len)
        return false;
    *name = l->text + *at;
    *at += (uint32_t)strlen(*name) + 1;
    return true;
}

static void add_channel(struct look_channels *l, struct slice name)
{
    if (!name.p || l->len + name.n + 1 > l->cap) {
        l->full = true;
        return;
    }
    memcpy(l->text + l->len, name.p, name.n);
    l->len += (uint32_t)name.n;
    l->text[l->len++] = 0;
}

static void next_part(struct strbuf *out)
{
    if (out->n && out->p[out->n - 1] != ';')
        strbuf_adds(out, " UNION ALL ");
}

static void add_name(struct strbuf *out, const char *name, bool *first)
{
    strbuf_adds(out, *first ? "" : ",");
    *first = false;
    strbuf_add_sql_literal(out, name);
}

static bool is_custom(const char *name)
{
    return strchr(name, '.') != NULL;
}

/* Names that any session has used: '' is what a local setting leaves behind, and what an extension defined is among the settings. */
static void add_custom(struct strbuf *out, const struct look_names *custom)
{
    uint16_t at = 0;
    bool first = true;
    const char *n;
    next_part(out);
    strbuf_adds(out,
                "SELECT CASE WHEN pg_catalog.current_setting(n,true) OPERATOR(pg_catalog.=) '' "
                "THEN '" LOOK_EMPTY "' OPERATOR(pg_catalog.||) n ELSE n END,"
                "CASE WHEN pg_catalog.current_setting(n,true) "
                "OPERATOR(pg_catalog.<>) '' THEN pg_catalog.current_setting(n) END "
                "FROM pg_catalog.unnest(ARRAY[");
    while (look_name_next(custom, &at, &n))
        add_name(out, n, &first);
    strbuf_adds(out, "]::pg_catalog.text[]) n WHERE n OPERATOR(pg_catalog.<>) "
                     "ALL(ARRAY(SELECT name FROM pg_catalog.pg_settings))");
}

static void add_names(struct strbuf *out, const struct look_ask *ask)
{
    uint16_t at = 0;
    uint32_t kv = 0;
    bool first = true;
    const char *n, *v;
    next_part(out);
    strbuf_adds(out, "SELECT n,pg_catalog.current_setting(n,true) FROM pg_catalog.unnest(ARRAY[");
    while (ask->names && look_name_next(ask->names, &at, &n))
        if (!ask->all || is_custom(n)) /* what is at its default shall not be told with its value */
            add_name(out, n, &first);
    while (ask->all && ask->known && params_next(ask->known, &kv, &n, &v))
        if (is_custom(n))
            add_name(out, n, &first);
    /* What the session has set to the server's own default is not listed as set, if it was so on this server anyhow. Without a
     * RESET it is no start-up parameter that came back. */
    for (kv = 0; ask->all && !ask->reset && ask->base && params_next(ask->base, &kv, &n, &v);)
        add_name(out, n, &first);
    if (ask->all) {
        add_name(out, "role", &first);
        add_name(out, "session_authorization", &first);
    }
    strbuf_adds(out, "]::pg_catalog.text[]) n");
}

EMBED_SQL(look_sql_role, SQL_FILE("role"));
EMBED_SQL(look_sql_statements, SQL_FILE("statements"));

/* What binds a session to its server: the row that tells it, named in the query and in the answer. */
static const struct {
    unsigned bit;
    const char *name, *sql;
} objects[] = {
    {TOUCH_TEMP, "?temp",
     "SELECT '?temp','' WHERE EXISTS(SELECT FROM pg_catalog.pg_depend WHERE refclassid "
     "OPERATOR(pg_catalog.=) '2615'::pg_catalog.oid AND refobjid OPERATOR(pg_catalog.=) "
     "pg_catalog.pg_my_temp_schema())"},
    {TOUCH_LOCKS, "?locks",
     "SELECT '?locks','' WHERE EXISTS(SELECT FROM pg_catalog.pg_locks WHERE locktype "
     "OPERATOR(pg_catalog.=) 'advisory' AND pid OPERATOR(pg_catalog.=) "
     "pg_catalog.pg_backend_pid())"},
    {TOUCH_CURSORS, "?cursor",
     "SELECT '?cursor','' WHERE EXISTS(SELECT FROM pg_catalog.pg_cursors WHERE "
     "is_holdable)"},
    {TOUCH_LISTEN, "?listen", "SELECT '?listen',c FROM pg_catalog.pg_listening_channels() c"},
    /* An extension (set_user) can change the role without the settings, so that no other connection can be given it. */
    {LOOK_ROLE, "?role", look_sql_role},
    /* Those that Parse made have no text there. Each name follows LOOK_STATEMENT. */
    {TOUCH_PREPARED, NULL, look_sql_statements},
};

static void add_objects(struct strbuf *out, unsigned asked)
{
    for (size_t i = 0; i < sizeof(objects) / sizeof(*objects); i++)
        if (asked & objects[i].bit) {
            next_part(out);
            strbuf_adds(out, objects[i].sql);
        }
}

#define PRIVILEGED_ROW "?privileged "

/* Another connection gets the settings before it gets the role, so the rights of the login count. */
static void add_all(struct strbuf *out, bool has_grants)
{
    strbuf_adds(out, "SELECT CASE WHEN context OPERATOR(pg_catalog.=) 'user' THEN name WHEN ");
    strbuf_adds(out, has_grants ? "pg_catalog.has_parameter_privilege(session_user,name,'SET')"
                                : "pg_catalog.current_setting('is_superuser')::pg_catalog.bool AND "
                                  "current_user OPERATOR(pg_catalog.=) session_user");
    strbuf_adds(out, " THEN name ELSE '" PRIVILEGED_ROW "' OPERATOR(pg_catalog.||) name END,"
                     "pg_catalog.current_setting(name) FROM pg_catalog.pg_settings "
                     "WHERE source OPERATOR(pg_catalog.=) 'session' AND name "
                     "OPERATOR(pg_catalog.<>) ALL('{transaction_isolation,transaction_read_only,"
                     "transaction_deferrable,seed}') UNION ALL " SETTINGS_SQL);
}

bool look_sql(const struct look_ask *ask, struct strbuf *out)
{
    if (ask->all)
        add_all(out, ask->has_grants);
    if (ask->all && ask->custom && ask->custom->len)
        add_custom(out, ask->custom);
    if (ask->all || (ask->names && ask->names->len))
        add_names(out, ask);
    add_objects(out, ask->objects);
    if (ask->all && ask->reset && ask->base &&
        params_add_reset_check(ask->base, " UNION ALL SELECT n,NULL", out))
        strbuf_adds(out, " WHERE is_reset");
    return !out->truncated;
}

void look_begin(struct look_seen *seen, const struct look_ask *ask, const struct params *before)
{
    seen->found = 0;
    seen->all = ask->all;
    seen->base = ask->base;
    seen->reset = ask->reset;
    seen->reset_role = ask->reset_role;
    params_init(&seen->settings);
    seen->privileged.len = 0;
    seen->privileged.full = seen->privileged.unnamed = false;
    seen->channels = (struct look_channels){0};
    if (!ask->all && before)
        params_copy(&seen->settings, before);
}

static void found_object(struct look_seen *seen, struct slice name)
{
    for (size_t i = 0; i < sizeof(objects) / sizeof(*objects); i++)
        if (objects[i].name && slice_eq(name, objects[i].name))
            seen->found |= objects[i].bit;
}

/* Is this value the one that a session begins with? With another one among the start-up parameters, only a RESET leads to what
 * others begin with. */
static bool is_initial(const struct look_seen *seen, const char *name, struct slice value,
                       const char *user)
{
    if (!seen->reset_role && seen->base && params_get(seen->base, name))
        return false;
    return (strcmp(name, "role") == 0 && slice_eq(value, "none")) ||
           (strcmp(name, "session_authorization") == 0 && slice_eq(value, user));
}

bool look_read_row(struct look_seen *seen, const uint8_t *body, size_t n, struct slice *name,
                   struct slice *value)
{
    struct msg_row row;
    if (decode_data_row(body, n, &row) == 0 && row.n_columns == 2 &&
        decode_value_next(&row.values, name) && name->p && decode_value_next(&row.values, value))
        return true;
    seen->found |= LOOK_STATE;
    return false;
}

bool look_named(struct slice row, const char *what, struct slice *name)
{
    const size_t n = strlen(what);
    if (!slice_starts(row, what))
        return false;
    *name = (struct slice){row.p + n, row.n - n};
    return true;
}

void look_row(struct look_seen *seen, struct slice name, struct slice value, const char *user)
{
    char n[128], v[PARAMS_BYTES_MAX];
    struct err e;
    struct slice setting;
    if (look_named(name, PRIVILEGED_ROW, &setting)) {
        seen->found |= LOOK_PRIVILEGE;
        look_name_add(&seen->privileged, setting);
        return;
    }
    if (name.n && name.p[0] == '?') {
        found_object(seen, name);
        if (slice_eq(name, "?listen"))
            add_channel(&seen->channels, value);
        return;
    }
    if (!slice_copy(n, sizeof(n), name) || !slice_copy(v, sizeof(v), value)) {
        seen->found |= LOOK_STATE;
        return;
    }
    /* A custom setting has no source that one could ask for, but a RESET leaves it empty. */
    if (seen->reset && value.n == 0 && is_custom(n) && seen->base && params_get(seen->base, n))
        value.p = NULL;
    if (!value.p || is_initial(seen, n, value, user) || look_names_have(&seen->privileged, n)) {
        params_remove(&seen->settings, n);
        return;
    }
    if (params_set(&seen->settings, n, v, &e) < 0)
        seen->found |= LOOK_STATE;
}

void look_restore_base(struct look_seen *seen, const struct params *base)
{
    uint32_t at = 0;
    const char *n, *v;
    struct err e;
    while (params_next(base, &at, &n, &v))
        if (!params_get(&seen->settings, n) && params_set(&seen->settings, n, v, &e) < 0)
            seen->found |= LOOK_STATE;
}

bool look_prepare_text(struct slice text, struct slice name, enum lex_syntax syntax,
                       struct slice *out)
{
    struct lexer lx;
    struct slice plain;
    char buf[LEX_NAME_MAX + 1];
    bool found = false;
    int statements = 0;
    lex_init(&lx, text, syntax);
    for (struct lex_token t = lex_next(&lx); t.kind != LEX_END && t.kind != LEX_ERROR;) {
        statements++;
        const char *begin = t.text.p;
        const bool prepares = t.kind == LEX_IDENT && lex_is(&t, "prepare");
        if (prepares)
            t = lex_next(&lx);
        const bool it = prepares &&
                        ((syntax & LEX_PAIRS) ? lex_name_written(t.text, buf, &plain)
                                              : lex_name(&t, buf, &plain)) &&
                        plain.n == name.n && memcmp(plain.p, name.p, name.n) == 0;
        while (t.kind != LEX_SEMI && t.kind != LEX_END && t.kind != LEX_ERROR)
            t = lex_next(&lx);
        if (it) { /* the last one counts: it was dropped in between */
            const char *end = t.kind == LEX_SEMI ? t.text.p : text.p + text.n;
            *out = (struct slice){begin, (size_t)(end - begin)};
            found = true;
        }
        while (t.kind == LEX_SEMI)
            t = lex_next(&lx);
    }
    if (found && statements == 1)
        *out = text; /* as pg_prepared_statements shows it */
    return found;
}
