#include "outbuf.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replication/base/str.h"

/* Room for n bytes and a NUL. */
static bool outbuf_reserve(struct outbuf *b, size_t n)
{
    if (b->failed || n >= OUTBUF_MAX - b->n) {
        b->failed = true;
        return false;
    }
    if (b->n + n < b->cap)
        return true;
    size_t cap = b->cap ? b->cap : 1024;
    while (cap <= b->n + n)
        cap *= 2;
    char *p = realloc(b->p, cap);
    if (!p) {
        b->failed = true;
        return false;
    }
    b->p = p;
    b->cap = cap;
    return true;
}

void outbuf_add(struct outbuf *b, const char *p, size_t n)
{
    if (!outbuf_reserve(b, n))
        return;
    memcpy(b->p + b->n, p, n);
    b->n += n;
    b->p[b->n] = '\0';
}

void outbuf_adds(struct outbuf *b, const char *cstr)
{
    outbuf_add(b, cstr, strlen(cstr));
}

void outbuf_addf(struct outbuf *b, const char *fmt, ...)
{
    va_list ap, again;
    va_start(ap, fmt);
    va_copy(again, ap);
    const int n = vsnprintf(NULL, 0, fmt, ap);
    if (n >= 0 && outbuf_reserve(b, (size_t)n)) {
        vsnprintf(b->p + b->n, (size_t)n + 1, fmt, again);
        b->n += (size_t)n;
    }
    va_end(again);
    va_end(ap);
}

void outbuf_add_json(struct outbuf *b, const char *cstr)
{
    enum { ESCAPE_MAX = 6 }; /* \u0001 */
    if (!cstr) {
        outbuf_adds(b, "null");
        return;
    }
    const size_t n = strlen(cstr), cap = n * ESCAPE_MAX + 3;
    if (!outbuf_reserve(b, cap))
        return;
    struct strbuf s;
    strbuf_init(&s, b->p + b->n, cap);
    strbuf_add_json(&s, cstr, n);
    b->n += s.n;
}

void outbuf_fini(struct outbuf *b)
{
    free(b->p);
    *b = (struct outbuf){0};
}
