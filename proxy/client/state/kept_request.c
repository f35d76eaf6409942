#include "kept_request.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"

static const struct kept_request empty;

static void point_at(struct client *c, struct kept_request *r)
{
    c->batch = &r->batch;
    session_use_batch(&c->session, &r->batch, &r->sql);
}

static bool has_own(const struct client *c)
{
    return c->batch != &empty.batch;
}

void client_request_init(struct client *c)
{
    point_at(c, (struct kept_request *)(uintptr_t)&empty);
}

bool client_request_take(struct client *c)
{
    if (has_own(c))
        return true;
    struct kept_request *r = slab_get(&c->w->requests.slab);
    if (r)
        point_at(c, r);
    return r != NULL;
}

/* Of all that it refers to. */
static ALWAYS_INLINE void release_batch(struct client *c)
{
    const struct batch *b = c->batch;
    pstmt_unref(b->stmt);
    pstmt_unref(b->parsed);
    if (UNLIKELY(b->values != NULL))
        free(b->values);
    client_retain_end(c);
    session_batch_reset(&c->session);
}

void client_request_end(struct client *c)
{
    if (!has_own(c))
        return;
    release_batch(c);
    slab_put(&c->w->requests.slab, client_request(c));
    client_request_init(c);
}

void client_request_rest(struct client *c)
{
    if (c->phase == PHASE_READ && c->in.n == 0 && !c->batch->started) {
        phase_move(c, PHASE_IDLE);
        wait_reset(&c->session.lease.wait);
    }
    if (!c->session.server && !wait_is_unlinked(&c->session.lease.wait) && !c->doubt &&
        !c->tx.replay && c->in.n == 0 && c->input.forward_left == 0 && !batch_opened(c->batch))
        client_request_end(c);
}

void client_batch_reset(struct client *c, bool retry)
{
    struct batch *b = c->batch;
    phase_rewind(c);
    if (!has_own(c))
        return;
    release_batch(c);
    memcpy(b, &empty.batch, offsetof(struct batch, held));
    b->retry = retry;
}

static void take_spare(struct worker *w, struct inbuf *b)
{
    if (!b->p && w->requests.n_spare > 0)
        *b = w->requests.spare[--w->requests.n_spare];
}

void client_input_reserve(struct client *c)
{
    take_spare(c->w, &c->in);
}

struct inbuf client_retain_input(struct client *c)
{
    struct inbuf *kept = &client_request(c)->retained;
    BUG_ON(kept->p || c->input.view);
    *kept = inbuf_take(&c->in);
    session_mark_batch(&c->session);
    return *kept;
}

bool client_retain(struct client *c, size_t n)
{
    struct inbuf *kept = &client_request(c)->retained;
    if (n > RETAINED_MAX)
        return false;
    take_spare(c->w, kept);
    if (!inbuf_keep(kept, c->input.view, n))
        return false;
    session_mark_batch(&c->session);
    return true;
}

void client_retain_end(struct client *c)
{
    struct worker *w = c->w;
    struct inbuf *kept = &client_request(c)->retained;
    if (!kept->p)
        return;
    if (kept->cap <= WORKER_SPARE_SIZE && w->requests.n_spare < WORKER_SPARES) {
        kept->n = 0;
        w->requests.spare[w->requests.n_spare++] = *kept;
        *kept = (struct inbuf){0};
    } else {
        inbuf_free(kept);
    }
}
