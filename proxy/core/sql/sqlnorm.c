#include "sqlnorm.h"

#include <string.h>

#include "sqllex.h"

struct norm {
    char *out;
    size_t n, cap;
    bool full;
};

static void add(struct norm *w, const char *p, size_t n)
{
    if (w->full || n >= w->cap - w->n) {
        const size_t left = w->cap - 1 - w->n;
        n = w->full ? 0 : left < n ? left : n;
        w->full = true;
    }
    memcpy(w->out + w->n, p, n);
    w->n += n;
}

static void end_with_dots(struct norm *w)
{
    static const char dots[] = "...";
    const size_t n = sizeof(dots) - 1;
    size_t at = w->cap > n + 1 ? w->cap - 1 - n : 0;
    at = at < w->n ? at : w->n;
    while (at > 0 && at < w->n && ((unsigned char)w->out[at] & 0xc0) == 0x80)
        at--;
    w->n = at;
    w->full = false;
    add(w, dots, n);
}

static bool is_constant(enum lex_kind kind)
{
    return kind == LEX_STRING || kind == LEX_ESTRING || kind == LEX_USTRING || kind == LEX_BITS ||
           kind == LEX_DOLLAR || kind == LEX_NUMBER;
}

/* "?, ?": the second one and the comma are left out. What follows a comma is known only with the next token, so the comma waits. */
enum list { LIST_NONE = 0, LIST_CONSTANT, LIST_COMMA };

size_t sqlnorm(struct slice sql, enum lex_syntax syntax, char *out, size_t cap)
{
    struct norm w = {.out = out, .cap = cap};
    struct lexer lx;
    struct lex_token t;
    const char *end = sql.p; /* of the token before */
    enum list list = LIST_NONE;
    lex_init(&lx, sql, syntax);
    for (t = lex_next(&lx); t.kind != LEX_END && t.kind != LEX_ERROR && !w.full;
         t = lex_next(&lx)) {
        const bool constant = is_constant(t.kind), gap = t.text.p > end && w.n > 0;
        end = t.text.p + t.text.n;
        if (list == LIST_CONSTANT && lex_is_punct(&t, ',')) {
            list = LIST_COMMA;
            continue;
        }
        if (list == LIST_COMMA && constant) {
            list = LIST_CONSTANT;
            continue;
        }
        if (list == LIST_COMMA)
            add(&w, ",", 1);
        if (gap)
            add(&w, " ", 1);
        if (constant)
            add(&w, "?", 1);
        else
            add(&w, t.text.p, t.text.n);
        list = constant ? LIST_CONSTANT : LIST_NONE;
    }
    /* What cannot be read may hold values. */
    if (w.full || t.kind == LEX_ERROR)
        end_with_dots(&w);
    out[w.n] = '\0';
    return w.n;
}
