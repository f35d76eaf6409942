/* A client as the holder of a server connection: what its pool tells it, and in what state it gives the connection back. */
#include "server_lease.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/setup_retry.h"
#include "proxy/pool/pool.h"
#include "proxy/session/expect.h"
#include "proxy/context/worker.h"
#include "commit_in_doubt.h"
#include "notifications.h"
#include "server_answers.h"
#include "setting_values.h"

/* It has the session's own currval(), or its settings, or was the session's before. */
static int suits(const struct lease *l, const struct server *s)
{
    const struct client *c = client_of(l);
    if (session_would_notice(&c->session, s) ||
        (UNLIKELY(c->session.setup_failures == SETUP_ATTEMPTS_MAX - 1) && s->links > 0))
        return LEASE_UNFIT;
    const int most = c->session.wrote ? 5 : 3, score = 1 + 2 * session_owns(&c->session, s) +
                                                       (s->params == c->session.params) +
                                                       (s->used_by == c->session.serial);
    return score >= most ? LEASE_BEST : score;
}

void client_lease_waits(struct lease *l)
{
    struct client *c = client_of(l);
    if (l->asked_at == 0)
        c->wait.notified = false;
    stream_pause(&c->st);
}

void client_lease_waited(struct lease *l)
{
    struct client *c = client_of(l);
    c->wait.until = 0;
    c->wait.kind = AWAITS_FRESH;
    if (c->group)
        c->group->stats.wait_time += (uint64_t)(worker_now() - l->since);
    time_count(&c->w->stats.waits, worker_now() - l->since);
    if (c->batch->started) /* not at login */
        c->batch->waited += worker_now() - l->since;
    stream_resume(&c->st);
}

static void linked(struct lease *l, struct server *s)
{
    struct client *c = client_of(l);
    BUG_ON(c->session.server != NULL);
    c->session.server = s;
    c->session.matched = false;
    c->received_at_link = s->st.received;
}

static void writable(struct lease *l, struct server *s)
{
    (void)s;
    client_wake(client_of(l));
}

static void lost(struct lease *l, struct server *s, const struct err *e, bool aborted)
{
    struct client *c = client_of(l);
    char why[ERR_TEXT_MAX];
    str_copy(why, sizeof(why), e->text);
    client_doubt_owed(s, &c->w->owed);
    expect_drop(s);
    c->session.then = NULL;
    c->session.server = NULL;
    server_give_up(s, why);
    if (l->homing == HOMING) /* the login goes on without a home */
        client_wake(c);
    else if (!termination_awaits(c, aborted))
        client_on_server_lost(c, aborted, why);
}

bool client_lends(const struct client *c, usec_t now)
{
    return c->state == CLIENT_READY && !batch_opened(c->batch) &&
           session_lends(&c->session, now - c->ready_at);
}

void client_lend(struct lease *l)
{
    struct client *c = client_of(l);
    session_set_pins(&c->session, 0);
    client_let_go(c);
}

static usec_t spares(const struct lease *l, usec_t now)
{
    const struct client *c = client_of(l);
    return client_lends(c, now) ? now - c->ready_at : -1;
}

static void ended(struct lease *l, struct server *s, const char *why)
{
    (void)s;
    client_close(client_of(l), why);
}

const struct lease_ops client_lease_ops = {.suits = suits,
                                           .waits = client_lease_waits,
                                           .waited = client_lease_waited,
                                           .linked = linked,
                                           .granted = client_on_server,
                                           .refused = client_on_refused,
                                           .readable = reply_on_bytes,
                                           .writable = writable,
                                           .lost = lost,
                                           .spares = spares,
                                           .give_back = client_lend,
                                           .home_ended = termination_of_home,
                                           .ended = ended};

const struct session_ops client_session_ops = {.matched = client_on_matched,
                                               .looked = client_on_looked,
                                               .review_settings = setting_values_review,
                                               .notified = client_on_notified,
                                               .missed = client_on_missed};

/* -- giving it back --------------------------------------------------------------------------------------------------- */

/* May the session have left something that a rollback does not undo? */
static bool leaves_state(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.pin != PIN_NONE || c->session.touches != 0 || c->state == CLIENT_VERIFYING ||
           c->session.then || c->group->conf.pool_mode == POOL_SESSION ||
           (batch_opened(b) && ((b->facts & (FACT_DROPS_PREPARED | FACT_DISCARDS_ALL)) ||
                                (b->bits & (CLASS_SESSION | CLASS_UNKNOWN))));
}

void client_let_go_at(struct client *c, usec_t now)
{
    struct server *s = c->session.server;
    const struct batch *b = c->batch;
    struct server_left left = {.unusable = c->forward_left > 0 || s->copy != COPY_NOT};
    if (c->session.lease.homing != HOMING) {
        left.dirty =
            s->tx != 'I' || !pipeline_empty(&s->pl) || s->forward_left > 0 || batch_opened(b);
        left.discard = leaves_state(c);
        left.unsynced = (batch_opened(b) || s->setups > 0) && s->pl.turns == 0;
        left.worth =
            b->phase == BATCH_WHOLE &&
            (c->session.tx == 'I' ? b->bits & ~(unsigned)CLASS_READ : b->facts & BATCH_COMMITS);
    }
    c->session.server = NULL;
    c->session.then = NULL;
    s->lease = NULL; /* the statements of the client are its own again */
    left.discard |= expect_forget(s);
    if (left.dirty || left.discard)
        s->written_by = c->session.serial; /* a rollback does not undo nextval() */
    if (left.discard)
        session_leaves_all(s, &c->session);
    server_give_back(s, &left, now);
}

void client_let_go(struct client *c)
{
    client_let_go_at(c, worker_now());
}
