#include "gather.h"

#include "replication/base/bug.h"
#include "stream.h"

void gather_begin(struct gather *g, struct stream *to)
{
    BUG_ON(g->n != 0);
    g->to = to;
    g->used = 0;
    g->sent = false;
}

void gather_drop(struct gather *g)
{
    g->n = 0;
    g->used = 0;
}

void gather_flush(struct gather *g)
{
    if (g->n > 0) {
        stream_sendv(g->to, g->iov, g->n);
        g->sent = true;
    }
    gather_drop(g);
}

static bool ends_at(const struct gather *g, const void *p)
{
    return g->n > 0 && (const uint8_t *)g->iov[g->n - 1].iov_base + g->iov[g->n - 1].iov_len == p;
}

static NOINLINE void add_piece(struct gather *g, const void *p, size_t n)
{
    if (n == 0)
        return;
    /* Behind a made-up message a short one is copied: each further piece costs the kernel more than that. */
    if (n <= GATHER_COPIED && n <= GATHER_SCRATCH - g->used && ends_at(g, g->scratch + g->used)) {
        memcpy(g->scratch + g->used, p, n);
        g->used += n;
        g->iov[g->n - 1].iov_len += n;
        return;
    }
    if (g->n == GATHER_IOV)
        gather_flush(g);
    g->iov[g->n++] = (struct iovec){.iov_base = (void *)(uintptr_t)p, .iov_len = n};
}

void gather_ref(struct gather *g, const void *p, size_t n)
{
    if (ends_at(g, p))
        g->iov[g->n - 1].iov_len += n;
    else
        add_piece(g, p, n);
}

struct writer gather_writer(struct gather *g, size_t need)
{
    BUG_ON(need > GATHER_SCRATCH);
    if (GATHER_SCRATCH - g->used < need)
        gather_flush(g);
    return writer_of(g->scratch + g->used, GATHER_SCRATCH - g->used);
}

void gather_wrote(struct gather *g, const struct writer *w)
{
    BUG_ON(w->bad);
    gather_ref(g, w->p, w->n);
    g->used = (size_t)(w->p - g->scratch) + w->n; /* also when gather_ref had to flush first */
}
