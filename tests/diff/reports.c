#include "reports.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/wire/frame.h"
#include "replication/base/bug.h"
#include "replication/base/bytes.h"

static const char *name_of(const uint8_t *m)
{
    return (const char *)m + FRAME_HEADER;
}

static void keep(struct buf *b, const uint8_t *m)
{
    b->n = 0;
    buf_add(b, m, be32(m + 1) + 1);
}

static int by_name(const void *a, const void *b)
{
    const struct report *x = a, *y = b;
    return strcmp(name_of(x->latest.p), name_of(y->latest.p));
}

void reports_start(struct reports *r, const struct buf *hello)
{
    BUG_ON(r->n != 0);
    long version = 0;
    for (size_t i = 0; i < hello->n; i += be32(hello->p + i + 1) + 1) {
        const uint8_t *m = hello->p + i;
        if (m[0] != 'S' || reports_hold(r, m))
            continue;
        BUG_ON(r->n == REPORTS_MAX);
        keep(&r->of[r->n++].latest, m);
        if (strcmp(name_of(m), "server_version") == 0)
            version = strtol(name_of(m) + sizeof("server_version"), NULL, 10);
    }
    qsort(r->of, (size_t)r->n, sizeof(r->of[0]), by_name);
    for (int i = 0; i < r->n; i++)
        keep(&r->of[i].passed, r->of[i].latest.p);
    if (version == 14 || version == 15)
        reports_free(r);
}

bool reports_hold(struct reports *r, const uint8_t *m)
{
    for (int i = 0; m[0] == 'S' && i < r->n; i++) {
        if (strcmp(name_of(r->of[i].latest.p), name_of(m)) == 0) {
            keep(&r->of[i].latest, m);
            return true;
        }
    }
    return false;
}

unsigned reports_flush(struct reports *r, struct buf *out)
{
    unsigned n = 0;
    for (int i = 0; i < r->n; i++) {
        struct report *s = &r->of[i];
        if (s->passed.n == s->latest.n && memcmp(s->passed.p, s->latest.p, s->latest.n) == 0)
            continue;
        keep(&s->passed, s->latest.p);
        buf_add(out, s->latest.p, s->latest.n);
        n++;
    }
    return n;
}

void reports_free(struct reports *r)
{
    for (int i = 0; i < r->n; i++) {
        buf_free(&r->of[i].passed);
        buf_free(&r->of[i].latest);
    }
    memset(r, 0, sizeof(*r));
}
