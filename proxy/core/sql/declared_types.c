#include "declared_types.h"

#include <strings.h>

#include "replication/base/bug.h"
#include "sqllex.h"

/* A type may be written as database.schema.table.column%TYPE. */
enum { PARTS_MAX = 4 };

/* A type begins with one of these if it is built in, or if the declaration is not a variable's. */
/* clang-format off */
static const char *const fixed_words[] = {
    "alias", "cursor", "no", "scroll",
    "bigint", "bit", "bool", "boolean", "bpchar", "bytea", "char", "character", "cidr", "date", "decimal", "double", "float",
    "float4", "float8", "inet", "int", "int2", "int4", "int8", "integer", "interval", "json", "jsonb", "money", "name", "numeric",
    "oid", "real", "record", "refcursor", "regclass", "regtype", "smallint", "text", "time", "timestamp", "timestamptz", "timetz",
    "tsquery", "tsvector", "uuid", "varchar", "xml",
};
/* clang-format on */

static bool needs_quotes(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if ((uint8_t)name.p[i] > 127 || !(lex_classes[(uint8_t)name.p[i]] & LEX_CLASS_IDENT))
            return true;
    return name.n == 0 || slice_ieq(name, "null");
}

/* Returns the name's part of declared_types.id, which is 0 if the list has the name already. */
static uint64_t add_name(struct declared_names *l, struct slice name)
{
    for (size_t at = 0, n; at < l->len; at += n + 1) {
        n = strcspn(l->text + at, ",");
        if (n == name.n && memcmp(l->text + at, name.p, n) == 0)
            return 0;
    }
    if (needs_quotes(name) || l->len + name.n + 2 > sizeof(l->text)) {
        l->all = true;
        return 0;
    }
    memcpy(l->text + l->len, name.p, name.n);
    l->len = (uint16_t)(l->len + name.n);
    l->text[l->len++] = ',';
    return slice_hash(name) << 1;
}

static void add_type(struct declared_types *d, const struct lex_token *t, bool by_path)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    if (!lex_name(t, buf, &name))
        name = slice_of("");
    d->id += add_name(&d->names, name);
    d->id += by_path ? 3 * add_name(&d->by_path, name) : 0;
    /* The names that an overflowed list has kept depend on their order. */
    d->id = d->names.all ? 3 : d->id | 1;
}

static bool is_name(const struct lex_token *t)
{
    return t->kind == LEX_IDENT || t->kind == LEX_QIDENT || t->kind == LEX_UIDENT;
}

/* The lexer stands behind the name of a variable. Returns true if its type was added. */
static bool scan_type(struct declared_types *d, struct lexer lx, unsigned traits)
{
    struct lex_token parts[PARTS_MAX], t = lex_next(&lx);
    size_t n = 0;
    if (lex_is_word(&t, "constant"))
        t = lex_next(&lx);
    while (is_name(&t) && n < PARTS_MAX) {
        parts[n++] = t;
        t = lex_next(&lx);
        if (!lex_is_punct(&t, '.'))
            break;
        t = lex_next(&lx);
    }
    const bool copies = t.kind == LEX_OP && slice_eq(t.text, "%");
    t = lex_next(&lx);
    /* The last part of such a type is a column, or another variable. */
    if (n > 0 && copies && lex_is_word(&t, "type"))
        n--;
    if (n == 0 || (!copies && (traits & DECLARED_BY_EXTENSION)) ||
        (n == 1 && !copies && lex_is_any(parts, fixed_words, ARRAY_LEN(fixed_words))))
        return false;
    add_type(d, &parts[n - 1], n == 1 && !(traits & DECLARED_WITH_PATH));
    return true;
}

bool declared_types_scan(struct declared_types *d, struct slice body, unsigned traits)
{
    BUG_ON(!d);
    enum { IN_CODE, AT_DECLARATION, IN_DECLARATION } place = IN_CODE;
    bool found = false;
    struct lexer lx;
    lex_init(&lx, body, LEX_STANDARD);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR; t = lex_next(&lx)) {
        if (lex_is_word(&t, "declare") || (place == IN_DECLARATION && t.kind == LEX_SEMI)) {
            place = AT_DECLARATION;
        } else if (place == AT_DECLARATION && lex_is_word(&t, "begin")) {
            place = IN_CODE;
        } else if (place == AT_DECLARATION) {
            found |= scan_type(d, lx, traits);
            place = IN_DECLARATION;
        }
    }
    return found;
}

static bool has_name(const struct declared_names *l, struct slice name)
{
    bool found = l->all;
    for (size_t at = 0, n; at < l->len && !found; at += n + 1) {
        n = strcspn(l->text + at, ",");
        found = n == name.n && strncasecmp(l->text + at, name.p, n) == 0;
    }
    return found;
}

bool declared_types_may_hide(const struct declared_types *d, struct slice text)
{
    static const char *const openers[] = {"create", "temp", "temporary", "pg_temp"};
    static const char *const kinds[] = {"table", "view", "type", "domain"};
    static const char *const fillers[] = {"if", "not", "exists", "or", "replace", "recursive"};
    enum { ELSEWHERE, AT_KIND, AT_NAME } place = ELSEWHERE;
    for (size_t at = 0; at < text.n; at++) {
        struct slice word = {text.p + at, 0};
        for (; at < text.n && (lex_classes[(uint8_t)text.p[at]] & LEX_CLASS_IDENT); at++)
            word.n++;
        if (word.n == 0 || slice_ieq_any(word, fillers, ARRAY_LEN(fillers)))
            continue;
        if (place == AT_NAME && has_name(&d->names, word))
            return true;
        if (slice_ieq_any(word, openers, ARRAY_LEN(openers)))
            place = slice_ieq(word, "create") ? AT_KIND : AT_NAME;
        else
            place = place != ELSEWHERE && slice_ieq_any(word, kinds, ARRAY_LEN(kinds)) ? AT_NAME
                                                                                       : ELSEWHERE;
    }
    return false;
}

static void add_filter(const struct declared_names *l, struct strbuf *sql)
{
    if (l->all) {
        strbuf_adds(sql, "oid >= 16384");
        return;
    }
    strbuf_adds(sql, "typname = ANY ('{");
    strbuf_add(sql, l->text, l->len > 0 ? l->len - 1U : 0);
    strbuf_adds(sql, "}')");
}

/* A replica refuses a default isolation of SERIALIZABLE. Temporary tables come and go with their
 * sessions, and would change the answer. */
bool declared_types_sql(const struct declared_types *d, struct strbuf *sql)
{
    BUG_ON(d->id == 0);
    strbuf_adds(sql, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;"
                     "SET LOCAL search_path = pg_catalog, pg_temp;SET LOCAL jit = off;"
                     "WITH /* tanist: declared types */ t AS (SELECT oid, typname, typnamespace,"
                     " typrelid FROM pg_type WHERE NOT pg_is_other_temp_schema(typnamespace)"
                     " AND typnamespace <> pg_my_temp_schema() AND ");
    add_filter(&d->names, sql);
    strbuf_adds(sql, ") SELECT concat('#', sum(hashtextextended(concat_ws(' ', t.oid, typname,"
                     " typnamespace, attname, atttypid, atttypmod, attcollation), 0))),"
                     " NOT EXISTS (SELECT FROM t WHERE ");
    add_filter(&d->by_path, sql);
    strbuf_adds(sql, " GROUP BY typname HAVING count(*) > 1)"
                     " FROM t LEFT JOIN pg_attribute ON attrelid = typrelid AND attnum > 0");
    return !sql->truncated;
}
