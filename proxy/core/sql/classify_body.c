/* The code that a statement carries with it: the body of a DO, and strings that it gives to dynamic
 * SQL. It is scanned as the body of a function is, and its names are looked up in the catalog. */
#include <string.h>

#include "classify_scan.h"
#include "code_strings.h"

static void on_name(void *arg, struct slice name, unsigned roles)
{
    struct scan *sc = arg;
    if (slice_eq(name, CODE_ANY_RELATION) && catalog_is_stateless(sc->cat, slice_of("plpgsql")))
        return;
    const uint64_t bits = sc->cat ? catalog_lookup(sc->cat, name) : 0;
    const bool known = bits & (CATALOG_BIT_SAFE | CATALOG_BIT_UNSAFE);
    sc->v.effects |= catalog_if_named(bits) |
                     (roles & MENTION_CALL ? catalog_if_called(bits) : 0U) |
                     (roles & MENTION_TARGET ? catalog_if_written(bits) : 0U);
    if ((roles & MENTION_CALL) && !known && word_find(name).id == WORD_NONE)
        sc->v.effects |= EFFECT_SESSION;
}

static void on_operator(void *arg, struct slice run)
{
    struct scan *sc = arg;
    sc->v.effects |= sc->cat ? catalog_operator(sc->cat, run) : 0U;
}

static void on_setting(void *arg, struct slice name, enum setting_use use)
{
    struct scan *sc = arg;
    if (name.n == 0)
        return;
    for (unsigned i = 0; i < sc->v.n_settings; i++)
        if (slice_same(sc->v.settings[i], name))
            return;
    if (sc->v.n_settings < CLASSIFY_SETTINGS_MAX)
        scan_setting(sc, name);
    else if (use == SETTING_SET && sc->first != WORD_DO)
        sc->v.effects |= EFFECT_UNNAMED_SETTING;
}

static void on_pin(void *arg, struct slice name)
{
    struct scan *sc = arg;
    if (!catalog_is_stateless(sc->cat, name.n ? name : slice_of("plpgsql")))
        sc->v.effects |= EFFECT_PINS;
}

/* Returns the text between the quotes, or nothing if the server has to decode it. */
static struct slice body_of(const struct lex_token *t)
{
    const struct slice s = t->text;
    if (t->kind == LEX_DOLLAR)
        return code_string_inner(t);
    if (t->kind == LEX_STRING && !memchr(s.p + 1, '\'', s.n - 2) && !memchr(s.p, '\\', s.n))
        return (struct slice){s.p + 1, s.n - 2};
    return (struct slice){NULL, 0};
}

void scan_do_block(struct scan *sc)
{
    const struct code_sink sink = {on_name, on_operator, on_setting, on_pin, sc};
    struct lexer ahead = sc->lx;
    struct lex_token code = {0};
    bool plpgsql = true;
    for (struct lex_token t = sc->next->lex; t.kind > LEX_ERROR && t.kind != LEX_SEMI;
         t = lex_next(&ahead)) {
        if (lex_is(&t, "language")) {
            t = lex_next(&ahead);
            plpgsql = lex_is(&t, "plpgsql") || slice_eq(t.text, "'plpgsql'");
        } else {
            code = t;
        }
    }
    const struct slice body = body_of(&code);
    struct code_summary own = {.effects = EFFECTS_OF_OPAQUE, .facts = MENTIONS_UNREADABLE};
    if (plpgsql && body.p)
        own = code_scan(body, NULL, MENTIONS_PLPGSQL, sc->lx.syntax, &sink);
    else if (plpgsql)
        own.effects = code_unreadable(code.text, &sink);
    else
        own.effects |= code_search_text(code.text, &sink).effects;
    /* The session finds the names of settings in a client's own text (setting_names.h). */
    own.effects &= ~(unsigned)EFFECT_UNNAMED_SETTING;
    sc->v.effects |= own.effects | (sc->cat ? 0U : EFFECT_SESSION);
    /* A DO is rare, and mostly part of a migration. */
    if (own.effects & EFFECT_OPAQUE)
        sc->v.effects |= EFFECT_DEFINES_NAMES | EFFECT_DEFINES_CODE;
    if (sc->cat && (own.facts & MENTIONS_OPAQUE))
        sc->v.effects |= sc->cat->ddl_effects;
}

void scan_strings(struct scan *sc, struct slice statement)
{
    const struct code_sink sink = {on_name, on_operator, on_setting, on_pin, sc};
    const unsigned found = code_search_strings(statement, sc->lx.syntax, &sink).effects;
    sc->v.effects |= found;
    sc->v.facts |= FACT_BY_VALUE;
    /* read_functions lists the function, but not the SQL that it is given. */
    if (!sc->v.bits && (sc->v.effects & EFFECTS_OF_STATE))
        scan_deny(sc, CLASS_UNKNOWN, REASON_VOLATILE_FUNCTION, slice_of(NULL));
}

unsigned scan_pins_of_body(const struct scan *sc, struct slice statement)
{
    struct scan apart = {.cat = sc->cat, .lx = sc->lx};
    scan_strings(&apart, statement);
    return apart.v.effects & (EFFECT_PINS | EFFECT_SEED | EFFECT_LOAD);
}
