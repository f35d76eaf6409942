#include "advisory_locks.h"

#include <stdlib.h>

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

static void on_answered(struct session *ss, const struct err *refused)
{
    struct server *s = ss->server;
    set_pin(ss, refused || s->look->found != 0);
    free(s->look);
    s->look = NULL;
    session_over(ss);
}

/* The savepoint keeps an error, such as a missing privilege, from the client's transaction. */
static bool send_query(struct session *ss)
{
    const struct look_ask ask = {.objects = TOUCH_LOCKS};
    struct server *s = ss->server;
    char sql[512];
    struct strbuf b;
    BUG_ON(s->look != NULL);
    strbuf_init(&b, sql, sizeof(sql));
    s->look = look_sql(&ask, &b) ? malloc(sizeof(*s->look)) : NULL;
    if (!s->look)
        return false;
    look_begin(s->look, &ask, NULL);
    ss->asking = ASKING_LOCKS;
    /* The pipeline is empty and has room for three entries. */
    const bool sent =
        server_ask(s, "SAVEPOINT tanist_locks", 0) && server_ask(s, sql, 0) &&
        session_ask(ss, "ROLLBACK TO tanist_locks; RELEASE tanist_locks", on_answered);
    BUG_ON(!sent);
    return true;
}

bool advisory_locks_settle(struct session *ss)
{
    if (!advisory_locks_changed(ss, ss->server->tx))
        return false;
    if (may_query(ss) && send_query(ss))
        return true;
    set_pin(ss, true);
    if (ss->refill && session_refills(ss, ss->server->tx))
        return false;
    session_over(ss);
    return true;
}
