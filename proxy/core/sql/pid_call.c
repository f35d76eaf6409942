#include "pid_call.h"

#include "replication/base/bug.h"
#include "sqllex.h"

/* The text on one side of the call. A word is taken from the end that is nearer to the call. */
struct side {
    struct slice rest;
    bool is_before;
};

static unsigned class_of(char c)
{
    return c == '.' || c == '"' ? LEX_CLASS_IDENT : lex_classes[(uint8_t)c];
}

/* Returns the class of the byte that has n others between itself and the call, or 0. */
static unsigned class_at(const struct side *s, size_t n)
{
    return n < s->rest.n ? class_of(s->rest.p[s->is_before ? s->rest.n - 1 - n : n]) : 0;
}

static struct slice take_bytes(struct side *s, size_t n)
{
    const struct slice taken = {s->is_before ? s->rest.p + s->rest.n - n : s->rest.p, n};
    s->rest = (struct slice){s->is_before ? s->rest.p : s->rest.p + n, s->rest.n - n};
    return taken;
}

static struct slice take_run(struct side *s, unsigned class)
{
    size_t n = 0;
    while (class_at(s, n) & class)
        n++;
    return take_bytes(s, n);
}

/* A word is a name with its qualifiers and quotes, an operator, or one other byte. */
static struct slice take_word(struct side *s)
{
    (void)take_run(s, LEX_CLASS_SPACE);
    const unsigned class = class_at(s, 0) & (LEX_CLASS_IDENT | LEX_CLASS_OP);
    return class ? take_run(s, class) : take_bytes(s, s->rest.n > 0);
}

static bool takes_comparison_with_pid(struct side *s)
{
    static const char *const comparisons[] = {"=", "<>", "!="};
    if (!slice_eq_any(take_word(s), comparisons, ARRAY_LEN(comparisons)))
        return false;
    const struct slice word = take_word(s);
    size_t at = word.n;
    while (at > 0 && word.p[at - 1] != '.')
        at--;
    const struct slice column = {word.p + at, word.n - at};
    return slice_ieq(column, "pid") || slice_eq(column, "\"pid\"");
}

bool pid_call_is_compared(struct slice text, struct slice name)
{
    /* Behind other words, such as SET, the equals sign may assign. */
    static const char *const conditions[] = {"(",  "and",    "having", "if",   "not",
                                             "on", "select", "or",     "when", "where"};
    BUG_ON(name.p < text.p || name.p + name.n > text.p + text.n);
    const size_t at = (size_t)(name.p - text.p);
    struct side before = {{text.p, at}, true},
                behind = {{name.p + name.n, text.n - at - name.n}, false};
    (void)take_run(&before, LEX_CLASS_IDENT);
    (void)take_run(&behind, LEX_CLASS_IDENT);
    if (takes_comparison_with_pid(&before))
        return slice_ieq_any(take_word(&before), conditions, ARRAY_LEN(conditions));
    return slice_eq(take_word(&behind), "(") && slice_eq(take_word(&behind), ")") &&
           takes_comparison_with_pid(&behind);
}
