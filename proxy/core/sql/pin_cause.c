#include "pin_cause.h"

#include "replication/base/bug.h"
#include "code_strings.h"

struct search {
    const struct catalog *cat;
    char *out;
    bool has_do_block;
};

static void take(const struct search *s, struct slice cause)
{
    if (!s->out[0] && !slice_copy(s->out, LEX_NAME_MAX + 1, cause))
        s->out[0] = '\0';
}

/* t follows the word LANGUAGE, and may be a string. */
static void take_language(const struct search *s, struct lex_token t)
{
    static const char *const readable_or_compiled[] = {"sql", "plpgsql", "c", "internal"};
    char buf[LEX_NAME_MAX + 1];
    struct slice name;
    if (t.kind == LEX_STRING)
        t = (struct lex_token){LEX_IDENT, {t.text.p + 1, t.text.n - 2}};
    if (t.text.n > 0 && lex_name(&t, buf, &name) && !catalog_is_stateless(s->cat, name) &&
        !slice_ieq_any(name, readable_or_compiled, ARRAY_LEN(readable_or_compiled)))
        take(s, name);
}

static bool begins_code(const struct lex_token *before, const struct lex_token *t)
{
    if (lex_is_word(t, "do"))
        return lex_ends_statement(before);
    return (lex_is_word(t, "function") || lex_is_word(t, "procedure")) &&
           (lex_is_word(before, "create") || lex_is_word(before, "replace"));
}

static void search_languages(struct search *s, struct slice sql, enum lex_syntax syntax)
{
    struct lexer lx;
    struct lex_token before = {.kind = LEX_SEMI}, t, language = {0};
    bool in_clauses = false;
    int depth = 0;
    lex_init(&lx, sql, syntax);
    for (; before.kind > LEX_ERROR; before = t) {
        t = lex_next(&lx);
        depth += lex_is_punct(&t, '(') - lex_is_punct(&t, ')');
        if (lex_ends_statement(&t)) {
            take_language(s, language);
            language = (struct lex_token){0};
            in_clauses = false;
        } else if (begins_code(&before, &t)) {
            in_clauses = true;
            s->has_do_block |= lex_is_word(&t, "do");
        } else if (!in_clauses || depth > 0) {
            continue;
        } else if (lex_is_word(&t, "immutable") || lex_is_word(&t, "return") ||
                   lex_is_word(&t, "atomic")) {
            language = (struct lex_token){0};
            in_clauses = false;
        } else if (lex_is_word(&before, "language")) {
            language = t;
        }
    }
}

bool pin_cause_language(struct slice sql, enum lex_syntax syntax, const struct catalog *cat,
                        char out[LEX_NAME_MAX + 1])
{
    out[0] = '\0';
    search_languages(&(struct search){.cat = cat, .out = out}, sql, syntax);
    return out[0] != '\0';
}

static void on_name(void *arg, struct slice name, unsigned roles)
{
    const struct search *s = arg;
    const uint64_t bits = s->cat ? catalog_lookup(s->cat, name) : 0;
    const unsigned effects = catalog_if_named(bits) |
                             (roles & MENTION_CALL ? catalog_if_called(bits) : 0U) |
                             (roles & MENTION_TARGET ? catalog_if_written(bits) : 0U);
    if (effects & EFFECT_PINS)
        take(s, catalog_cause(s->cat, name));
}

static void on_operator(void *arg, struct slice run)
{
    on_name(arg, run, MENTION_CALL);
}

static void on_setting(void *arg, struct slice name, enum setting_use use)
{
    (void)arg, (void)name, (void)use;
}

static void on_pin(void *arg, struct slice name)
{
    const struct search *s = arg;
    if (name.n > 0 && !catalog_is_stateless(s->cat, name))
        take(s, name);
}

void pin_cause_find(struct slice sql, enum lex_syntax syntax, const struct catalog *cat,
                    char out[LEX_NAME_MAX + 1])
{
    BUG_ON(!out);
    struct search s = {.cat = cat, .out = out};
    const struct code_sink sink = {on_name, on_operator, on_setting, on_pin, &s};
    out[0] = '\0';
    search_languages(&s, sql, syntax);
    (void)code_scan(sql, NULL, MENTIONS_SQL, syntax, &sink);
    (void)code_search_strings(sql, syntax, &sink);
    if (cat)
        take(&s, catalog_cause(cat, slice_of(NULL)));
    /* The block executes a command that it does not spell out. */
    if (s.has_do_block)
        on_pin(&s, slice_of("plpgsql"));
}
