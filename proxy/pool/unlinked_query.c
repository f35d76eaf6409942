#include "unlinked_query.h"

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "pool.h"
#include "server.h"

void unlinked_query_send(struct server *s, const struct internal *query, const char *sql)
{
    BUG_ON((s->state != SERVER_IDLE && s->state != SERVER_CANCELING) || s->lease);
    if (s->state == SERVER_IDLE) {
        list_remove(&s->pool->idle, &s->node);
        list_push_front(&s->pool->busy, &s->node);
    }
    s->state = SERVER_CLEANING;
    s->clean = CLEAN_ENDS;
    s->discard = false;
    s->cancel_at = 0;
    s->deadline = worker_now() + SERVER_CLEAN_TIMEOUT;
    err_clear(&s->refused);
    stream_expect_any(&s->st);
    /* The janitor closes it. */
    if (!internal_send(s, query, sql))
        s->deadline = worker_now();
}
