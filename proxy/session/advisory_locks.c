#include "advisory_locks.h"

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/pool/pool.h"
#include "session_private.h"

bool advisory_locks_changed(const struct session *ss, uint8_t status)
{
    const struct batch *b = ss->batch;
    return (b->facts & FACT_LOCKS) && ((ss->touches | (ss->releases & ss->pinned)) & TOUCH_LOCKS) &&
           (status == TX_OPEN || (status == TX_FAILED && b->completed > 0)) &&
           ss->group->conf.pool_mode != POOL_SESSION;
}

static void set_pin(struct session *ss, bool holds)
{
    session_set_pins(ss, holds ? ss->pinned | TOUCH_LOCKS : ss->pinned & ~(unsigned)TOUCH_LOCKS);
}

/* A Query would end an unfinished unnamed portal, and a savepoint needs a transaction that BEGIN has begun. */
static bool may_query(const struct session *ss)
{
    const struct batch *b = ss->batch;
    return ss->server->tx == TX_OPEN && !ss->refill && !b->cancel_sent &&
           b->completed >= b->n_statements && !(b->facts & BATCH_COMMITS) &&
           (ss->tx != TX_IDLE || (b->each & CLASS_TX_BEGIN));
}

/* The query returns a row only if the session holds a lock. */
static void on_row(struct server *s, const uint8_t *body, size_t n)
{
    (void)body;
    (void)n;
    session_of(s->lease)->holds_locks = true;
}

static void on_answered(struct server *s, const struct err *refused)
{
    struct session *ss = session_of(s->lease);
    set_pin(ss, refused || ss->holds_locks);
    session_over(ss);
}

/* The savepoint keeps an error, such as a missing privilege, from the client's transaction. */
static void send_query(struct session *ss)
{
    static const struct internal query = {.at_once = true, .answer.row = on_row};
    static const struct internal rollback = {.at_once = true, .answer.then = on_answered};
    const struct look_ask ask = {.objects = TOUCH_LOCKS};
    struct server *s = ss->server;
    char sql[512];
    struct strbuf b;
    strbuf_init(&b, sql, sizeof(sql));
    ss->holds_locks = false;
    /* The pipeline is empty and has room for three entries. */
    const bool sent = look_sql(&ask, &b) &&
                      internal_send(s, &internal_query, "SAVEPOINT tanist_locks") &&
                      internal_send(s, &query, sql) &&
                      internal_send(s, &rollback, "ROLLBACK TO tanist_locks; RELEASE tanist_locks");
    BUG_ON(!sent);
}

bool advisory_locks_settle(struct session *ss)
{
    if (!advisory_locks_changed(ss, ss->server->tx))
        return false;
    if (may_query(ss)) {
        send_query(ss);
        return true;
    }
    set_pin(ss, true);
    if (ss->refill && session_refills(ss, ss->server->tx))
        return false;
    session_over(ss);
    return true;
}
