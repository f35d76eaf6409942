/* What a DO leaves in the session, as far as its text can tell: the words that catalog_names.c looks for in the bodies of
 * functions, and whatever the catalog knows of the names in it. One-sided: a word too many costs a small query. */
#include <string.h>

#include "catalog_names.h"
#include "classify_scan.h"

/* Anywhere: what they begin may stay, or is not to be seen here (EXECUTE). */
static const char *const loud_words[] = {
    "create", "deallocate", "discard", "do",   "drop",    "execute",    "hold",      "listen",
    "load",   "prepare",    "reset",   "temp", "setseed", "set_config", "temporary", "unlisten",
};
/* The same by how they begin. */
static const char *const loud_prefixes[] = {"dblink", "pg_advisory_", "pg_temp",
                                            "pg_try_advisory_"};

static bool is_loud_word(struct slice name)
{
    for (size_t i = 0; i < sizeof(loud_words) / sizeof(*loud_words); i++)
        if (slice_eq(name, loud_words[i]))
            return true;
    for (size_t i = 0; i < sizeof(loud_prefixes) / sizeof(*loud_prefixes); i++)
        if (slice_starts(name, loud_prefixes[i]))
            return true;
    return false;
}

/* SET is a command where a statement may begin; elsewhere it belongs to an UPDATE. */
static bool begins_statement(const struct lex_token *prev)
{
    static const char *const words[] = {"begin", "then", "else", "loop"};
    if (prev->kind == LEX_END || prev->kind == LEX_SEMI || prev->kind == LEX_OP)
        return true;
    return prev->kind == LEX_IDENT && lex_is_any(prev, words, ARRAY_LEN(words));
}

/* t, behind prev, in a body of PL/pgSQL; next follows. into: it is the name of a table that columns may follow. */
static bool is_loud(struct scan *sc, const struct lex_token *prev, const struct lex_token *t,
                    const struct lex_token *next, bool into)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    if (!lex_name(t, buf, &name))
        return true;
    const unsigned bits = catalog_lookup(sc->cat, name);
    if ((bits & (CATALOG_BIT_LOUD | CATALOG_BIT_SPEAKS | CATALOG_BIT_PINS)) || is_loud_word(name) ||
        (lex_is(t, "set") && begins_statement(prev)))
        return true;
    if (bits & (CATALOG_BIT_UNSAFE | CATALOG_BIT_PRIMARY))
        sc->v.facts |= catalog_names_nodal(name) ? FACT_NODAL : 0U;
    if (slice_eq(name, "currval") || slice_eq(name, "lastval"))
        scan_touch(sc, TOUCH_SEQUENCE);
    if ((bits & (CATALOG_BIT_ASKS | CATALOG_BIT_WRITE_ASKS)) || slice_eq(name, "current_setting"))
        scan_touch(sc, TOUCH_CUSTOM);
    return lex_is_punct(next, '(') && !into && !(bits & (CATALOG_BIT_SAFE | CATALOG_BIT_UNSAFE)) &&
           word_find(name).id == WORD_NONE; /* a function that is not in the catalog yet */
}

/* The text between the dollar quotes. */
static struct slice inner(struct slice quoted)
{
    const char *tag_end = memchr(quoted.p + 1, '$', quoted.n - 1);
    const size_t tag = (size_t)(tag_end - quoted.p) + 1;
    return (struct slice){quoted.p + tag, quoted.n - 2 * tag};
}

bool scan_body_is_quiet(struct scan *sc)
{
    const struct lex_token *body = &sc->next->lex;
    struct lexer lx = sc->lx;
    struct lex_token prev = {0}, t = lex_next(&lx), next;
    bool into = false;
    if (!sc->cat || body->kind != LEX_DOLLAR || (t.kind != LEX_END && t.kind != LEX_SEMI))
        return false; /* written otherwise, or in another language */
    lex_init(&lx, inner(body->text), sc->lx.backslash);
    for (t = lex_next(&lx); t.kind != LEX_END; prev = t, t = next) {
        next = lex_next(&lx);
        if (t.kind == LEX_ERROR || scan_is_loud_operator(sc, &t))
            return false;
        into = (prev.kind == LEX_IDENT && lex_is(&prev, "into")) ||
               (into && (lex_is_punct(&t, '.') || lex_is_punct(&prev, '.')));
        if (t.kind >= LEX_IDENT && t.kind <= LEX_UIDENT && is_loud(sc, &prev, &t, &next, into))
            return false;
    }
    return true;
}

static bool is_definition(const struct lex_token *t)
{
    static const char *const words[] = {"alter", "create", "execute"};
    return lex_is_any(t, words, ARRAY_LEN(words));
}

/* Notes what a name in a body leaves in the session that a rollback does not undo. */
static void note_lasting(struct scan *sc, const struct lex_token *t)
{
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    if ((t->kind != LEX_IDENT && t->kind != LEX_QIDENT) || !lex_name(t, buf, &name))
        return;
    const unsigned bits = sc->cat ? catalog_lookup(sc->cat, name) : 0;
    if (sc->cat ? (bits & CATALOG_BIT_PINS) != 0 : catalog_names_pins(name))
        scan_touch(sc, TOUCH_FUNCTION);
    if ((bits & CATALOG_BIT_LOCKS) || slice_starts(name, "pg_advisory_lock") ||
        slice_starts(name, "pg_try_advisory_lock"))
        sc->v.facts |= FACT_LOCKS;
}

/* What a body that is not quiet may define, and the custom settings that it names in calls: PostgreSQL does not list them. */
void scan_body(struct scan *sc)
{
    const struct lex_token *body = &sc->next->lex;
    struct lexer lx;
    struct lex_token t, paren, arg;
    if (body->kind != LEX_DOLLAR) {
        sc->v.defines |= DEFINES_CODE;
        return;
    }
    lex_init(&lx, inner(body->text), sc->lx.backslash);
    for (t = lex_next(&lx); t.kind != LEX_END && t.kind != LEX_ERROR; t = lex_next(&lx)) {
        if (is_definition(&t))
            sc->v.defines |= DEFINES_CODE;
        note_lasting(sc, &t);
        if (!lex_is(&t, "set_config") && !lex_is(&t, "current_setting"))
            continue;
        paren = lex_next(&lx);
        arg = lex_next(&lx);
        if (lex_is_punct(&paren, '(') && arg.kind == LEX_STRING &&
            memchr(arg.text.p, '.', arg.text.n))
            scan_setting(sc, (struct slice){arg.text.p + 1, arg.text.n - 2});
    }
}
