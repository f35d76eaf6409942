#include "kept_request.h"

#include <stdlib.h>
#include <string.h>

#include "proxy/pool/pool.h"
#include "proxy/wire/errresp.h"
#include "proxy/context/worker.h"
#include "own_answers.h"

enum { RETAINED_MAX = 64 * 1024 };

static const struct kept_request empty;

static void point_at(struct client *c, struct kept_request *r)
{
    c->session.batch = c->batch = &r->batch;
    c->session.sql = &r->sql;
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
    struct kept_request *r = slab_get(&c->w->batch_slab);
    if (r)
        point_at(c, r);
    return r != NULL;
}

/* Of all that it refers to. */
static ALWAYS_INLINE void let_go(struct client *c)
{
    const struct batch *b = c->batch;
    pstmt_unref(b->stmt);
    pstmt_unref(b->parsed);
    pstmt_unref(b->unnamed);
    pstmt_unref(b->unnamed_before);
    for (unsigned i = 0; i < b->n_made; i++)
        pstmt_unref(b->made[i].stmt);
    for (unsigned i = 0; i < b->n_closed; i++)
        named_unref(b->closed[i]);
    if (UNLIKELY(b->values != NULL))
        free(b->values);
    client_retain_end(c);
    c->session.asks = 0;
    session_names_reset(&c->session);
}

void client_request_end(struct client *c)
{
    if (!has_own(c))
        return;
    let_go(c);
    slab_put(&c->w->batch_slab, client_request(c));
    client_request_init(c);
}

void client_request_rest(struct client *c)
{
    if (!c->session.server && !c->session.lease.in && !c->doubt && !c->replay && c->in.n == 0 &&
        c->forward_left == 0 && !batch_opened(c->batch))
        client_request_end(c);
}

void client_batch_reset(struct client *c, bool retry)
{
    struct batch *b = c->batch;
    if (!has_own(c))
        return;
    let_go(c);
    memcpy(b, &empty.batch, offsetof(struct batch, made));
    b->retry = retry;
}

bool client_retain(struct client *c, size_t n)
{
    struct worker *w = c->w;
    struct inbuf *kept = &client_request(c)->retained;
    if (n > RETAINED_MAX)
        return false;
    if (!kept->p && w->n_spare > 0)
        *kept = w->spare[--w->n_spare];
    return inbuf_keep(kept, c->view, n);
}

void client_retain_end(struct client *c)
{
    struct worker *w = c->w;
    struct inbuf *kept = &client_request(c)->retained;
    if (!kept->p)
        return;
    if (kept->cap <= WORKER_SPARE_SIZE && w->n_spare < WORKER_SPARES) {
        kept->n = 0;
        w->spare[w->n_spare++] = *kept;
        *kept = (struct inbuf){0};
    } else {
        inbuf_free(kept);
    }
}

void client_run_again(struct client *c, bool on_primary)
{
    const struct inbuf *kept = &client_request(c)->retained;
    const size_t n = c->batch->used < kept->n ? c->batch->used : kept->n;
    const bool ok = inbuf_prepend(&c->in, kept->p, n);
    session_set_unnamed(&c->session, c->batch->unnamed_before);
    session_settle_unnamed(&c->session);
    named_forget_since(&c->session.named, c->session.batch_no);
    for (unsigned i = 0; i < c->batch->n_closed; i++)
        named_restore(&c->session.named, c->batch->closed[i]);
    client_batch_reset(c, on_primary);
    c->group->stats.retries++;
    if (ok)
        client_wake(c);
    else
        client_fatal(c, ERRRESP_OUT_OF_MEMORY, "no memory to run the statement again", NULL);
}
