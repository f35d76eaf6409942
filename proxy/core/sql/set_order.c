#include "set_order.h"

#include "replication/base/bug.h"

static enum ordered_kind kind_of_command(const struct lex_token *t)
{
    static const char *const neutral[] = {"begin", "start", "savepoint", "release"};
    static const char *const sets[] = {"set", "reset", "select"};
    static const char *const ends[] = {"commit", "end", "rollback", "abort"};
    return lex_is_any(t, neutral, ARRAY_LEN(neutral)) ? ORDERED_NEUTRAL
           : lex_is_any(t, sets, ARRAY_LEN(sets))     ? ORDERED_SETS
           : lex_is_any(t, ends, ARRAY_LEN(ends))     ? ORDERED_ENDS
                                                      : ORDERED_OTHER;
}

static bool is_name(const struct lex_token *t)
{
    return t->kind == LEX_IDENT || t->kind == LEX_QIDENT || t->kind == LEX_UIDENT;
}

/* The lexer stands behind SELECT or CALL. */
static struct lex_token first_callee(struct lexer lx)
{
    struct lex_token name = lex_next(&lx), next = lex_next(&lx);
    if (lex_is_punct(&next, '.')) {
        name = lex_next(&lx);
        next = lex_next(&lx);
    }
    return is_name(&name) && lex_is_punct(&next, '(') ? name : (struct lex_token){0};
}

bool set_order_next(struct lexer *lx, struct ordered_statement *out)
{
    static const char *const conditions[] = {"from", "where", "having", "limit", "case", "table"};
    struct lex_token t = lex_next(lx);
    while (t.kind == LEX_SEMI)
        t = lex_next(lx);
    if (lex_ends_statement(&t))
        return false;
    const bool selects = lex_is_word(&t, "select");
    *out = (struct ordered_statement){.kind = kind_of_command(&t), .text = t.text};
    if (selects || lex_is_word(&t, "call"))
        out->callee = first_callee(*lx);
    struct lex_token prev = t;
    for (t = lex_next(lx); !lex_ends_statement(&t); prev = t, t = lex_next(lx)) {
        const bool calls = lex_is_punct(&t, '(') && is_name(&prev) && !lex_is(&prev, "set_config");
        const bool depends = selects && lex_is_any(&t, conditions, ARRAY_LEN(conditions));
        if (depends || (selects && calls))
            out->kind = ORDERED_OTHER;
        if (depends)
            out->callee = (struct lex_token){0};
        out->text.n = (size_t)(t.text.p + t.text.n - out->text.p);
    }
    return true;
}

/* The END of a CASE expression is not told from that of a block, so nothing behind one is reached. */
bool set_order_is_reached(struct slice body, const char *place)
{
    static const char *const branches[] = {"if", "case", "loop"};
    BUG_ON(!place);
    struct lexer lx;
    struct lex_token prev = {0};
    int depth = 0;
    bool behind = false;
    lex_init(&lx, body, LEX_STANDARD);
    for (struct lex_token t = lex_next(&lx); t.kind > LEX_ERROR; prev = t, t = lex_next(&lx)) {
        if (behind && (t.kind == LEX_SEMI || lex_is_word(&t, "from") || lex_is_word(&t, "where")))
            return t.kind == LEX_SEMI && depth == 0;
        if (!behind && t.kind == LEX_IDENT && lex_is_any(&t, branches, ARRAY_LEN(branches)))
            depth += lex_is_word(&prev, "end") ? -1 : 1;
        if (!behind && (lex_is_word(&t, "return") || lex_is_word(&t, "exit") ||
                        (lex_is_word(&prev, "exception") && lex_is_word(&t, "when"))))
            return false;
        behind |= place >= t.text.p && place < t.text.p + t.text.n;
    }
    return behind && depth == 0;
}

struct slice set_order_key(struct slice function, struct slice name, char key[LEX_NAME_MAX + 1])
{
    struct strbuf b;
    strbuf_init(&b, key, LEX_NAME_MAX + 1);
    strbuf_add(&b, function.p, function.n);
    strbuf_addc(&b, '=');
    for (size_t i = 0; i < name.n; i++)
        strbuf_addc(&b, str_lower(name.p[i]));
    return (struct slice){key, b.truncated ? 0 : b.n};
}
