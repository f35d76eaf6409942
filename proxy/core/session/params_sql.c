#include "params_sql.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/sql/sqllex.h"
#include "settings.h"

/* For more empty custom settings, one statement with a subquery is cheaper than one for each. */
enum { BY_FLAGS_MAX = 3 };

static const char ENCODING[] = "client_encoding";
static const char *const identity[] = {"session_authorization", "role"};

static bool is_identity(const char *name)
{
    return strcmp(name, identity[0]) == 0 || strcmp(name, identity[1]) == 0;
}

/* -- SET and RESET ----------------------------------------------------------------------------- */

/* The server cuts a long identifier, so a long name goes as several. */
static void add_setting_name(struct strbuf *out, const char *name)
{
    const bool is_long = strlen(name) > LEX_NAME_MAX;
    strbuf_addc(out, '"');
    for (; *name; name++) {
        if (*name == '"' || (*name == '.' && is_long))
            strbuf_adds(out, *name == '"' ? "\"\"" : "\".\"");
        else
            strbuf_addc(out, *name);
    }
    strbuf_addc(out, '"');
}

static void add_reset(struct strbuf *out, const char *name)
{
    strbuf_adds(out, "RESET ");
    add_setting_name(out, name);
    strbuf_addc(out, ';');
}

/* Copies the next element of a list without its quotes. Returns the place behind it. Source:
 * SplitIdentifierString and SplitDirectoriesString in varlena.c. */
static const char *read_element(const char *p, enum lex_syntax syntax, bool folds,
                                struct strbuf *out)
{
    const char *const end = p + strlen(p);
    const bool quoted = *p == '"';
    for (p += quoted; p < end;) {
        const size_t n = lex_syntax_step(syntax, p, end);
        if (quoted && *p == '"' && *++p != '"')
            break;
        if (!quoted && (*p == ',' || (folds && (lex_classes[(uint8_t)*p] & LEX_CLASS_SPACE))))
            break;
        strbuf_addc(out, folds && !quoted ? str_lower(*p) : *p);
        strbuf_add(out, p + 1, n - 1);
        p += n;
    }
    return p;
}

/* SET quotes each argument of these lists, so the elements must go one by one. Source:
 * GUC_LIST_QUOTE in guc.c. */
static void add_arguments(struct strbuf *out, const char *name, const char *value,
                          enum lex_syntax syntax)
{
    static const char spaces[] = " \t\n\r\f";
    const bool folds = strcmp(name, "search_path") == 0 || strcmp(name, "temp_tablespaces") == 0;
    if (!folds && strcmp(name, "local_preload_libraries") != 0 &&
        strcmp(name, "session_preload_libraries") != 0) {
        strbuf_add_sql_literal(out, value);
        return;
    }
    for (const char *p = value;; p++) {
        char text[PARAMS_BYTES_MAX];
        struct strbuf element;
        strbuf_init(&element, text, sizeof(text));
        p = read_element(p + strspn(p, spaces), syntax, folds, &element);
        strbuf_add_sql_literal(out, text);
        p += strspn(p, spaces);
        if (!*p)
            return;
        /* The server refuses an invalid list, and so it refuses this statement. */
        strbuf_addc(out, *p == ',' ? ',' : '?');
    }
}

static void add_set(struct strbuf *out, const char *verb, const char *name, const char *value,
                    enum lex_syntax syntax)
{
    strbuf_adds(out, verb);
    add_setting_name(out, name);
    strbuf_addc(out, '=');
    add_arguments(out, name, value, syntax);
    strbuf_addc(out, ';');
}

/* -- the difference ---------------------------------------------------------------------------- */

enum spelling { SPELLED_IN_ASCII = 0, SPELLED_AS_SERVER, SPELLED_AS_CLIENT, SPELLING_NR };

struct builder {
    const struct params_change *change;
    struct strbuf *out;
    struct bound_values *values;
    /* The unfinished SELECT has this many calls of set_config(). */
    unsigned n_calls;
    /* The connection's client_encoding is SQL_ASCII for the moment, so it converts nothing. */
    bool unconverted;
};

/* params_get for names that are asked for in their order: it goes on where it was. */
static const char *get_next(const struct params *p, uint32_t *at, const char *name)
{
    const char *n, *v;
    for (uint32_t next = *at; params_next(p, &next, &n, &v); *at = next) {
        const int c = strcmp(n, name);
        if (c >= 0)
            return c == 0 ? v : NULL;
    }
    return NULL;
}

/* An application_name is often no text in the server's encoding, and loses all but ASCII anyway. */
static enum spelling spelling_of(const struct params_change *c, const char *name, const char *value)
{
    if (LIKELY(slice_is_ascii(slice_of(name)) && slice_is_ascii(slice_of(value))))
        return SPELLED_IN_ASCII;
    const char *startup = c->base ? params_get(c->base, name) : NULL;
    return startup && strcmp(startup, value) == 0 && strcmp(name, "application_name") != 0
               ? SPELLED_AS_SERVER
               : SPELLED_AS_CLIENT;
}

static void end_calls(struct builder *b)
{
    if (b->n_calls > 0)
        strbuf_addc(b->out, ';');
    b->n_calls = 0;
}

static void use_spelling(struct builder *b, enum spelling spelling)
{
    const bool unconverted = spelling == SPELLED_AS_SERVER;
    if (spelling == SPELLED_IN_ASCII || unconverted == b->unconverted)
        return;
    const char *encoding = unconverted ? "SQL_ASCII" : params_get(b->change->want, ENCODING);
    end_calls(b);
    b->unconverted = unconverted;
    if (encoding)
        add_set(b->out, "SET ", ENCODING, encoding, LEX_STANDARD);
    else
        add_reset(b->out, ENCODING);
}

static void add_call(struct builder *b, const char *name, const char *value)
{
    BUG_ON(b->values->n == ARRAY_LEN(b->values->texts));
    b->values->texts[b->values->n++] = value;
    strbuf_adds(b->out, "pg_catalog.set_config(");
    strbuf_add_sql_literal(b->out, name);
    strbuf_addf(b->out, ",$%u,false)", ++b->n_calls);
}

static void add_value(struct builder *b, const char *name, const char *value)
{
    const struct params_change *c = b->change;
    use_spelling(b, spelling_of(c, name, value));
    /* The new session user may lack the right to set_config(). */
    if (c->lacks_set_config || is_identity(name)) {
        add_set(b->out, "SET ", name, value, b->unconverted ? LEX_STANDARD : c->syntax);
        return;
    }
    strbuf_adds(b->out, b->n_calls ? "," : "SELECT ");
    add_call(b, name, value);
}

/* Returns the spellings of all changed values, as bits. */
static unsigned add_values(struct builder *b, enum spelling spelling)
{
    const struct params_change *c = b->change;
    unsigned spellings = 0;
    const char *n, *v;
    for (uint32_t at = 0, before = 0; params_next(c->want, &at, &n, &v);) {
        const char *old = get_next(c->have, &before, n);
        if ((old && strcmp(old, v) == 0) || params_left_behind(n, v) || is_identity(n))
            continue;
        spellings |= 1U << spelling_of(c, n, v);
        if (spelling_of(c, n, v) == spelling)
            add_value(b, n, v);
    }
    end_calls(b);
    return spellings;
}

/* RESET leads to the default of a custom setting, which the session may have emptied. A setting
 * that a module defines on this server may not take an empty value. */
static void add_emptied(struct strbuf *out, const struct params *have, const struct params *want)
{
    uint32_t at = 0, before = 0;
    const char *n, *v;
    bool first = true;
    while (params_next(want, &at, &n, &v)) {
        const char *old = get_next(have, &before, n);
        if (!params_left_behind(n, v) || (old && !*old) || settings_has_prefix(slice_of(n)))
            continue;
        strbuf_adds(out, first ? "SELECT pg_catalog.set_config(n,'',false) FROM (VALUES (" : "),(");
        strbuf_add_sql_literal(out, n);
        first = false;
    }
    if (!first)
        strbuf_adds(out, ")) e(n) WHERE CASE WHEN pg_catalog.current_setting(n,true) "
                         "OPERATOR(pg_catalog.<>) '' THEN n OPERATOR(pg_catalog.<>) ALL(ARRAY("
                         "SELECT name FROM pg_catalog.pg_show_all_settings())) END;");
}

/* Adds a call with the effect of RESET and add_emptied. The flags spare the server a subquery. */
static void add_emptying_call(struct strbuf *out, const char *name, bool has_flags)
{
    strbuf_adds(out, "pg_catalog.set_config(");
    strbuf_add_sql_literal(out, name);
    if (settings_has_prefix(slice_of(name))) {
        strbuf_adds(out, ",NULL,false)");
        return;
    }
    strbuf_adds(out, has_flags ? ",CASE WHEN 'NO_SHOW_ALL' OPERATOR(pg_catalog.=) "
                                 "ANY(pg_catalog.pg_settings_get_flags("
                               : ",CASE WHEN (SELECT ");
    strbuf_add_sql_literal(out, name);
    strbuf_adds(out, has_flags ? "))"
                               : " OPERATOR(pg_catalog.<>) ALL(ARRAY(SELECT name FROM "
                                 "pg_catalog.pg_show_all_settings())))");
    strbuf_adds(out, " THEN '' END,false)");
}

static unsigned count_left_behind(const struct params *p)
{
    uint32_t at = 0;
    unsigned count = 0;
    for (const char *n, *v; params_next(p, &at, &n, &v);)
        count += params_left_behind(n, v);
    return count;
}

static bool is_of_module(const char *modules, const char *name)
{
    while (modules && *modules)
        if (slice_eq(str_list_next(&modules), name))
            return true;
    return false;
}

static void add_left_behind(const struct params_change *c, struct strbuf *out)
{
    const bool by_flags = c->has_flags && count_left_behind(c->want) <= BY_FLAGS_MAX;
    const char *n, *v;
    for (uint32_t at = 0, before = 0; params_next(c->want, &at, &n, &v);) {
        const char *old = get_next(c->have, &before, n);
        if (!params_left_behind(n, v) || (old && !*old))
            continue;
        const bool may_empty = !settings_has_prefix(slice_of(n));
        if (may_empty && c->lacks_set_config && !is_of_module(c->modules, n)) {
            add_set(out, "SET ", n, "", LEX_STANDARD);
        } else if (may_empty && !c->lacks_set_config && by_flags) {
            strbuf_adds(out, "SELECT ");
            add_emptying_call(out, n, true);
            strbuf_addc(out, ';');
        } else {
            add_reset(out, n);
        }
    }
    if (!by_flags && !c->lacks_set_config)
        add_emptied(out, c->have, c->want);
}

bool params_diff_sql(const struct params_change *change, struct strbuf *out,
                     struct bound_values *values)
{
    const struct params *have = change->have, *want = change->want;
    struct builder b = {.change = change, .out = out, .values = values};
    const char *n, *v;
    if (params_equal(have, want))
        return !out->truncated;
    if (params_get(have, identity[0]) || params_get(have, identity[1])) {
        add_reset(out, "role");
        add_reset(out, "session_authorization");
    }
    for (uint32_t at = 0, then = 0; params_next(have, &at, &n, &v);)
        if (!is_identity(n) && !get_next(want, &then, n))
            add_reset(out, n);
    /* client_encoding is among the first values, so it is in force for the others. */
    const unsigned spellings = add_values(&b, SPELLED_IN_ASCII);
    add_left_behind(change, out);
    for (enum spelling s = SPELLED_AS_SERVER; s < SPELLING_NR; s++)
        if (spellings >> s & 1)
            (void)add_values(&b, s);
    for (size_t i = 0; i < ARRAY_LEN(identity); i++)
        if ((v = params_get(want, identity[i])) != NULL)
            add_value(&b, identity[i], v);
    use_spelling(&b, SPELLED_AS_CLIENT);
    return !out->truncated;
}

/* A parameter is converted before its statement runs, and so by the encoding of the login. */
static bool can_be_bound(const struct params_change *c, const struct params *login,
                         const char *name, const char *value)
{
    const enum spelling spelling = spelling_of(c, name, value);
    const char *wanted = params_get(c->want, ENCODING), *used = params_get(login, ENCODING);
    return spelling == SPELLED_IN_ASCII ||
           (spelling == SPELLED_AS_CLIENT && slice_is_ascii(slice_of(name)) &&
            (!wanted || (used && strcmp(wanted, used) == 0)));
}

bool params_restore_calls(const struct params_change *change, const struct params *login,
                          struct strbuf *out, struct bound_values *values)
{
    struct builder b = {.change = change, .out = out, .values = values};
    const char *role = params_get(change->want, "role"), *n, *v;
    if (change->lacks_set_config || params_get(change->want, "session_authorization"))
        return false;
    /* The role of the login may lack the right to the other settings. */
    strbuf_addf(out, "pg_catalog.set_config('role',%s,false)",
                params_get(login, "role") ? "'none'" : "NULL");
    for (uint32_t at = 0; params_next(change->want, &at, &n, &v);) {
        if (!can_be_bound(change, login, n, v))
            return false;
        if (is_identity(n))
            continue;
        strbuf_addc(out, ',');
        if (params_left_behind(n, v))
            add_emptying_call(out, n, change->has_flags);
        else
            add_call(&b, n, v);
    }
    if (role) {
        strbuf_addc(out, ',');
        add_call(&b, "role", role);
    }
    return !out->truncated;
}

/* -- after a RESET ----------------------------------------------------------------------------- */

/* A row of VALUES. */
static void add_pair(struct strbuf *out, const char *name, const char *value, bool *first)
{
    strbuf_adds(out, *first ? "(" : ",(");
    *first = false;
    strbuf_add_sql_literal(out, name);
    strbuf_addc(out, ',');
    strbuf_add_sql_literal(out, value);
    strbuf_addc(out, ')');
}

bool params_add_reset_check(const struct params *base, const char *select, struct strbuf *out)
{
    uint32_t at = 0;
    const char *n, *v;
    bool first = true;
    while (params_next(base, &at, &n, &v)) {
        if (!strchr(n, '.') || settings_has_prefix(slice_of(n)))
            continue;
        if (first)
            strbuf_addf(out,
                        "%s FROM (SELECT n,v,c,c OPERATOR(pg_catalog.=) "
                        "pg_catalog.set_config(n,NULL,true) is_reset FROM (SELECT n,v,"
                        "pg_catalog.current_setting(n,true) c FROM (VALUES ",
                        select);
        add_pair(out, n, v, &first);
    }
    if (!first)
        strbuf_adds(out, ") b(n,v) WHERE n OPERATOR(pg_catalog.<>) ALL(ARRAY(SELECT name FROM "
                         "pg_catalog.pg_settings)) OFFSET 0) c OFFSET 0) r");
    return !first;
}

#define REFILL_CUSTOM \
    " UNION ALL SELECT pg_catalog.set_config(n,CASE WHEN is_reset THEN v ELSE c END,"
#define LACKS_ROLE "pg_catalog.current_setting('role') OPERATOR(pg_catalog.=) 'none'"

/* Without set_config() nothing shows the default of a custom setting, so an empty one counts as
 * reset. */
static bool refill_by_block(const struct params_refill *r, struct strbuf *out)
{
    char text[3 * PARAMS_BYTES_MAX];
    struct strbuf body;
    const char *n, *v;
    strbuf_init(&body, text, sizeof(text));
    strbuf_adds(&body, "BEGIN");
    for (uint32_t at = 0; params_next(r->base, &at, &n, &v);) {
        const bool is_role = strcmp(n, "role") == 0, is_custom = strchr(n, '.') != NULL;
        if ((is_role && !r->role) || settings_has_prefix(slice_of(n)))
            continue;
        if (is_role) {
            strbuf_adds(&body, " IF " LACKS_ROLE);
        } else {
            strbuf_adds(&body, is_custom
                                   ? " IF '' OPERATOR(pg_catalog.=) pg_catalog.current_setting("
                                   : " IF EXISTS(SELECT FROM pg_catalog.pg_settings WHERE source "
                                     "OPERATOR(pg_catalog.<>) 'session' AND "
                                     "pg_catalog.lower(name) OPERATOR(pg_catalog.=) ");
            strbuf_add_sql_literal(&body, n);
            strbuf_addc(&body, ')');
        }
        add_set(&body, r->local ? " THEN SET LOCAL " : " THEN SET ", n, v, LEX_STANDARD);
        strbuf_adds(&body, "END IF;");
    }
    strbuf_adds(&body, " END");
    strbuf_adds(out, "DO ");
    strbuf_add_sql_literal(out, text);
    return !body.truncated && !out->truncated;
}

bool params_refill_sql(const struct params_refill *refill, struct strbuf *out)
{
    const char *const local = refill->local ? "true" : "false";
    const char *n, *v;
    bool first = true;
    BUG_ON(refill->base->n == 0);
    if (refill->lacks_set_config)
        return refill_by_block(refill, out);
    strbuf_addf(
        out, "SELECT pg_catalog.set_config(s.name,b.v,%s) FROM pg_catalog.pg_settings s,(VALUES ",
        local);
    for (uint32_t at = 0; params_next(refill->base, &at, &n, &v);)
        add_pair(out, n, v, &first);
    strbuf_adds(out, ") b(n,v) WHERE pg_catalog.lower(s.name) OPERATOR(pg_catalog.=) b.n AND "
                     "s.source OPERATOR(pg_catalog.<>) 'session'");
    (void)params_add_reset_check(
        refill->base, refill->local ? REFILL_CUSTOM "true)" : REFILL_CUSTOM "NOT is_reset)", out);
    const char *role = refill->role ? params_get(refill->base, "role") : NULL;
    if (role) { /* no view shows it */
        strbuf_adds(out, " UNION ALL SELECT pg_catalog.set_config('role',");
        strbuf_add_sql_literal(out, role);
        strbuf_addf(out, ",%s) WHERE " LACKS_ROLE, local);
    }
    return !out->truncated;
}
