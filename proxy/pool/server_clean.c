/* A server whose client has left goes back to the pool only when its state is known: whatever still runs ends or is
 * cancelled, the transaction is rolled back, the session's state is discarded if there may be any, and each step is proved
 * by ReadyForQuery. Within a bounded time, or it is closed. Only a commit that waits for replicas may take longer: it keeps its place
 * in the pool, so that clients which give up and retry cannot fill the node with waiting backends. */
#include <stdlib.h>

#include "replication/base/bug.h"
#include "cancel.h"
#include "pool.h"
#include "reports.h"
#include "server.h"
#include "proxy/context/worker.h"

enum {
    /* A request with server_left.worth is cancelled after this time. */
    FINISH_MS = 1000
};

static void ask(struct server *s, const char *sql)
{
    if (!internal_send(s, &internal_query, sql))
        server_close(s, "no memory");
}

static void on_temp_buffers_free(struct server *s, const uint8_t *body, size_t n)
{
    (void)body;
    (void)n;
    s->temp_buffers = 0;
}

/* A refusal is an answer, and must not count against the Query that follows. */
static void on_temp_buffers_tested(struct server *s, const struct pl_entry *e)
{
    if (e->fate != PL_SKIPPED)
        err_clear(&s->refused);
}

bool server_test_temp_buffers(struct server *s)
{
    static const struct internal test = {
        .at_once = true, .answer = {.row = on_temp_buffers_free, .ended = on_temp_buffers_tested}};
    BUG_ON(s->tx != 'I');
    /* A rollback can take the temporary schema away and leave the buffers. Then this fails. */
    return internal_send(s, &test,
                         "SELECT pg_catalog.set_config('temp_buffers','100',true),"
                         "pg_catalog.set_config('temp_buffers','101',true) "
                         "WHERE pg_catalog.pg_my_temp_schema() OPERATOR(pg_catalog.=) '0'");
}

/* Everything of the session is undone by the server itself; then it is as if it had just logged in. */
static void discard(struct server *s)
{
    s->clean = CLEAN_DISCARD;
    s->discard = false;
    sstmt_clear(&s->prepared);
    sqlname_clear(&s->sqlnames);
    params_unref(s->params);
    s->params = NULL;
    s->used_by = 0;
    s->unsure = false;
    s->runs = (struct code_runs){0};
    s->numbers = (struct cached_numbers){0};
    s->plans = (struct cached_plans){0};
    if (s->temp_buffers != 0 && !server_test_temp_buffers(s)) {
        server_close(s, "no memory");
        return;
    }
    /* An extension that has taken over the role (set_user) refuses this, but does not notice DISCARD ALL. */
    ask(s, "RESET role");
    if (s->state == SERVER_CLEANING)
        ask(s, "DISCARD ALL");
}

static void release(struct server *s)
{
    if (s->clean == CLEAN_DISCARD && reports_user(s) != s->login_user) {
        server_close(s, "DISCARD ALL did not restore the session user");
        return;
    }
    if (s->clean == CLEAN_CHECK)
        server_check_end(s);
    else if (server_check_begin(s))
        return;
    s->state = SERVER_CANCELING;
    s->deadline = 0;
    server_forget_unnamed(s); /* nobody knows what became of it */
    s->last_used = worker_now();
    pool_release(s->pool, s);
}

void server_clean_step(struct server *s)
{
    const struct poolpolicy_dirt dirt = {.last = s->clean,
                                         .refused = s->refused.code != 0,
                                         .copying = s->copy != COPY_NOT,
                                         .running = !pipeline_empty(&s->pl) || s->cancels > 0,
                                         .in_transaction = s->tx != 'I',
                                         .session = s->discard};
    BUG_ON(s->state != SERVER_CLEANING || s->lease);
    if (!dirt.running)
        s->cancel_at = 0;
    switch (poolpolicy_clean_next(&dirt)) {
    case CLEAN_ENDS:
        return; /* the answer, or the end of the cancel request, comes here again */
    case CLEAN_ROLLBACK:
        s->clean = CLEAN_ROLLBACK;
        ask(s, "ROLLBACK");
        return;
    case CLEAN_DISCARD:
        discard(s);
        return;
    case CLEAN_CHECK:
        release(s);
        return;
    case CLEAN_FAILED:
        server_close(s, "could not be cleaned");
        return;
    }
}

/* The client did not come to its Sync, which would commit what it has done so far: a ROLLBACK goes first. If something
 * failed, or fails now, the server skips that, and the Sync does no harm. */
static bool end_batch(struct server *s)
{
    static const struct internal sync = {.form = INTERNAL_SYNC, .at_once = true};
    if (internal_send(s, &internal_query, "ROLLBACK") && internal_send(s, &sync, ""))
        return true;
    server_close(s, "no memory");
    return false;
}

void server_clean(struct server *s, const struct server_left *left)
{
    const usec_t now = worker_now();
    const bool running = !pipeline_empty(&s->pl);
    s->state = SERVER_CLEANING;
    stream_expect_any(&s->st);
    s->deadline = now + SERVER_CLEAN_TIMEOUT;
    s->discard = left->discard;
    s->left_running = left->running;
    s->clean = CLEAN_ENDS;
    err_clear(&s->refused);
    free(s->look);
    s->look = NULL;
    s->cancel_at =
        running ? now + (left->worth ? FINISH_MS * USEC_PER_MS : SERVER_CANCEL_AGAIN) : 0;
    if (left->unsynced && !end_batch(s))
        return;
    if (running && !left->worth && s->cancels == 0)
        cancel_server(s, s->left_running);
    if (s->held.n == 0) {
        server_clean_step(s);
        return;
    }
    /* The socket does not announce these bytes again. */
    struct inbuf held = inbuf_take(&s->held);
    server_unlinked_consume(s, held.p, held.n);
    inbuf_free(&held);
}
