/* Which functions of one name a call can mean. Asked only where some of them are safe on a replica and others are not. */
#include <string.h>

#include "classify_scan.h"

enum {
    CALL_AHEAD_MAX = 64, /* tokens that are read ahead: calls nest, and the time must stay linear */
    CALL_KEY_MAX = 2 * LEX_NAME_MAX + 16,
};

/* In what the parser takes for arguments; -1: not known. Where words part them, as in substring(a FROM b), or behind ORDER BY
 * of an aggregate, the count is wrong and does no harm: the first are functions of pg_catalog, which are safe, and of an
 * aggregate the catalog has every number. */
static int count_arguments(const struct scan *sc)
{
    struct lexer ahead = sc->lx; /* behind the parenthesis */
    int depth = 1, commas = 0;
    for (int n = 0; n < CALL_AHEAD_MAX; n++) {
        const struct lex_token t = lex_next(&ahead);
        if (t.kind == LEX_END || t.kind == LEX_ERROR)
            return -1;
        if (lex_is_punct(&t, '(') || lex_is_punct(&t, '['))
            depth++;
        else if (lex_is_punct(&t, ')') || lex_is_punct(&t, ']'))
            depth--;
        if (depth == 0)
            return n == 0 ? 0 : commas + 1;
        commas += depth == 1 && lex_is_punct(&t, ',');
    }
    return -1;
}

/* The schema in front of cur, which is behind a dot, as it is written. Empty: not known (a comment or a blank is between
 * them, or a database is in front, too). */
static struct slice schema_written(const struct scan *sc)
{
    const struct slice none = {NULL, 0};
    const char *const from = sc->text, *end = sc->cur->lex.text.p;
    if (end - from < 2 || end[-1] != '.')
        return none;
    const char *p = --end;
    if (p[-1] == '"') {
        do
            p--;
        while (p > from && p[-1] != '"');
        if (p == from)
            return none;
        p--;
    } else {
        while (p > from && (lex_classes[(uint8_t)p[-1]] & LEX_CLASS_IDENT))
            p--;
    }
    if (p == end || (p > from && (p[-1] == '.' || p[-1] == '"' || p[-1] == '&')))
        return none;
    return (struct slice){p, (size_t)(end - p)};
}

/* Bits of the functions of cur's name that take so many arguments, in a schema or (empty) in any; 0: there are none. */
static uint64_t find(const struct scan *sc, struct slice schema, int n)
{
    char key[CALL_KEY_MAX];
    struct strbuf b;
    strbuf_init(&b, key, sizeof(key));
    strbuf_add(&b, schema.p, schema.n);
    strbuf_adds(&b, schema.n ? "." : "");
    strbuf_add(&b, sc->cur->name.p, sc->cur->name.n);
    strbuf_addf(&b, "(%d)", n);
    return b.n > LEX_NAME_MAX ? sc->cur->bits /* the catalog has no such keys */
                              : catalog_lookup(sc->cat, (struct slice){key, b.n});
}

/* The same in the schemas of the session's search_path. 0 also if not all of them are known. */
static uint64_t find_in_path(const struct scan *sc, int n)
{
    struct lexer lx;
    struct slice schema;
    char name[LEX_NAME_MAX + 1];
    uint64_t bits = find(sc, slice_of("pg_catalog"), n);
    lex_init(&lx, sc->path, LEX_STANDARD);
    for (;;) {
        struct lex_token t = lex_next_raw(&lx); /* a comment would be a part of the name */
        if (t.kind == LEX_END)
            return bits;
        if (!lex_name(&t, name, &schema) || schema.n == 0 || schema.p[0] == '$') /* "$user" */
            return 0;
        bits |= find(sc, schema, n);
        t = lex_next_raw(&lx);
        if (t.kind == LEX_END)
            return bits;
        if (!lex_is_punct(&t, ','))
            return 0;
    }
}

/* This keeps the time for a text with many calls linear. */
enum { PAIRS_BEFORE_MAX = 4096 };

uint64_t scan_call_bits(struct scan *sc, uint64_t bits)
{
    const uint64_t both = CATALOG_BIT_SAFE | CATALOG_BIT_UNSAFE;
    if ((bits & both) != both || (sc->override && catalog_lookup(sc->override, sc->cur->name)))
        return bits;
    /* The names of schemas are read without regard to the encoding. */
    const struct slice before = {sc->text, (size_t)(sc->cur->lex.text.p - sc->text)};
    if (UNLIKELY(sc->lx.syntax & LEX_PAIRS) &&
        (!slice_is_ascii(sc->path) || before.n > PAIRS_BEFORE_MAX || !slice_is_ascii(before)))
        return bits;
    const struct slice any = {NULL, 0};
    const int n = count_arguments(sc);
    uint64_t found = 0;
    if (n < 0)
        return bits;
    if (sc->prev_byte == '.' && sc->prev_kind == LEX_PUNCT) {
        char name[LEX_NAME_MAX + 1];
        struct slice schema;
        if (lex_name_written(schema_written(sc), name, &schema) && schema.n)
            found = find(sc, schema, n);
    } else {
        sc->v.facts |= FACT_BY_PATH;
        found = sc->path.n ? find_in_path(sc, n) : 0;
    }
    if (!found)
        found = find(sc, any, n);
    return found & both ? found : bits;
}
