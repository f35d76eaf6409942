/* A client as the holder of a server connection: in what state it gives it back. */
#include "server_lease.h"

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "shared_queue.h"

bool client_lends(const struct client *c, usec_t now)
{
    return c->state == CLIENT_READY && !batch_opened(c->batch) && !client_woken(c) &&
           session_lends(&c->session, now - c->activity.ready_at);
}

void client_lend(struct lease *l)
{
    struct client *c = client_of(l);
    session_set_pins(&c->session, 0);
    client_release_server(c);
}

/* -- giving it back --------------------------------------------------------------------------------------------------- */

/* May the session have left something that a rollback does not undo? */
static bool leaves_state(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.pin != PIN_NONE || c->session.touches != 0 || c->state == CLIENT_VERIFYING ||
           session_awaits(&c->session) || c->group->conf.pool_mode == POOL_SESSION ||
           (batch_opened(b) && ((b->facts & (FACT_DROPS_PREPARED | FACT_DISCARDS_ALL)) ||
                                (b->bits & (CLASS_SESSION | CLASS_UNKNOWN))));
}

static bool batch_has_effect(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.tx == TX_IDLE ? b->bits & ~(unsigned)CLASS_READ : b->facts & BATCH_COMMITS;
}

/* The question about a commit in doubt ends with a commit of its own. In a Query, a write may follow a ROLLBACK. */
bool client_may_commit(const struct client *c)
{
    return c->doubt || batch_has_effect(c) || c->batch->block == BLOCK_LEFT;
}

void client_release_server_at(struct client *c, usec_t now)
{
    struct server *s = c->session.server;
    const struct batch *b = c->batch;
    BUG_ON(!s);
    struct server_left left = {.unusable = input_owes_rest(&c->input) || s->copy != COPY_NOT};
    if (c->session.lease.homing != HOMING) {
        left.dirty =
            s->tx != TX_IDLE || !pipeline_empty(&s->pl) || s->forward_left > 0 || batch_opened(b);
        left.discard = leaves_state(c);
        left.unsynced = (batch_opened(b) || s->setups > 0) && s->pl.turns == 0;
        left.worth = b->sent == BATCH_WHOLE && batch_has_effect(c);
        left.running = left.dirty && client_may_commit(c) ? CANCEL_MAY_COMMIT : CANCEL_NO_COMMIT;
    }
    /* A lent read leaves nothing, and mostly has ended but for its COMMIT. A refuted one ends soon. */
    if (c->session.loan) {
        left.discard = session_awaits(&c->session);
        left.worth = !batch_opened(b) || b->confirmation == BATCH_REFUTED;
    }
    if (c->shared) {
        /* Short reads behind an answered one need no cancel request. */
        left.worth |= !left.dirty;
        shared_abandon(c);
    }
    phase_rewind(c);
    session_give_back(&c->session, left, now);
}

void client_release_unused(struct client *c)
{
    struct server *s = c->session.server;
    BUG_ON(!s || batch_opened(c->batch));
    /* The last attempt at a setup takes only a new connection, and must find this one again. */
    if (s->used_by == 0 && s->links == 1)
        server_uncount_link(s);
    if (s->used_by != 0 || c->shared) {
        client_release_server(c);
        return;
    }
    phase_rewind(c);
    session_give_back(&c->session, (struct server_left){0}, worker_now());
}

void client_release_server(struct client *c)
{
    client_release_server_at(c, worker_now());
}
