#include "sqlnorm.h"

#include <string.h>

#include "replication/base/bug.h"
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

static const char GAP[] = " ... ";

/* Returns the start of the character of UTF-8 that the byte at `at` belongs to. */
static size_t character_start(const char *text, size_t at)
{
    for (int back = 0; back < 3 && at > 0 && ((unsigned char)text[at] & 0xc0) == 0x80; back++)
        at--;
    return at;
}

/* Returns the offset of the first FROM outside of parentheses, or 0. */
static size_t first_from(struct slice text, enum lex_syntax syntax)
{
    struct lexer lx;
    int depth = 0;
    lex_init(&lx, text, syntax);
    for (struct lex_token t = lex_next(&lx); t.kind != LEX_END && t.kind != LEX_ERROR;
         t = lex_next(&lx)) {
        depth += lex_is_punct(&t, '(') - lex_is_punct(&t, ')');
        if (depth == 0 && slice_ieq(t.text, "from"))
            return (size_t)(t.text.p - text.p);
    }
    return 0;
}

/* Appends at most `room` bytes of the text: all, or its start and its end. */
static void add_both_ends(struct strbuf *b, struct slice text, size_t room)
{
    if (text.n <= room) {
        strbuf_add(b, text.p, text.n);
        return;
    }
    /* The end may begin up to three bytes sooner, with its character. */
    const size_t half = (room - strlen(GAP) - 3) / 2, end = character_start(text.p, text.n - half);
    strbuf_add(b, text.p, character_start(text.p, half));
    strbuf_adds(b, GAP);
    strbuf_add(b, text.p + end, text.n - end);
}

void sqlnorm_shorten(struct slice sql, enum lex_syntax syntax, char *out, size_t cap)
{
    char whole[SQLNORM_READ_MAX];
    struct strbuf b;
    BUG_ON(cap < 64);
    const size_t n = sqlnorm(sql, syntax, whole, sizeof(whole)), room = cap - 1;
    const size_t from = n > room ? first_from((struct slice){whole, n}, syntax) : 0;
    size_t rest = 0;
    strbuf_init(&b, out, cap);
    /* A list of columns says least, so it goes first. */
    if (from > room / 4) {
        const size_t after = n - from + strlen(GAP);
        const size_t head = after < room - room / 8 ? room - after : room / 8;
        strbuf_add(&b, whole, character_start(whole, head));
        strbuf_adds(&b, GAP);
        rest = from;
    }
    add_both_ends(&b, (struct slice){whole + rest, n - rest}, room - b.n);
}
