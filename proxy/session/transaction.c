/* What the beginning and the end of a batch or a transaction do to a session. */
#include "session.h"

#include <stdlib.h>

#include "replication/base/bug.h"
#include "proxy/core/session/batch.h"
#include "proxy/pool/pool.h"
#include "backend_proof.h"
#include "keepalive_sets.h"
#include "proxy/session/listen/listen.h"
#include "marks.h"
#include "named_settings.h"
#include "new_code.h"
#include "session_private.h"

void session_defer_begin(struct session *ss)
{
    ss->deferred = true;
}

void session_end_deferral(struct session *ss)
{
    ss->deferred = false;
}

void session_use_batch(struct session *ss, const struct batch *b, struct batch_names *names)
{
    ss->batch = b;
    ss->sql = names;
}

void session_batch_reset(struct session *ss)
{
    ss->asks = 0;
    if (UNLIKELY(ss->sets != NULL)) {
        free(ss->sets);
        ss->sets = NULL;
    }
    ss->marks.batch = (struct batch_marks){.path = ss->marks.path};
    ss->discards.uses = 0;
    ss->discards.alone = ss->discards.bound = ss->in_long_query = false;
    session_names_reset(ss);
}

void session_batch_begins(struct session *ss)
{
    BUG_ON(!ss->server);
    ss->batch_no++;
}

void session_batch_ends(struct session *ss, enum tx_status status)
{
    const struct batch *b = ss->batch;
    struct server *s = ss->server;
    BUG_ON(!s);
    session_settle_unnamed(ss);
    if (UNLIKELY(b->facts & FACT_DISCARDS_ALL) && b->error == BATCH_FINE && status == TX_IDLE)
        server_forget_unnamed(s);
    ss->setup_failures = 0;
    backend_proof_note_batch(ss);
    marks_batch_ends(ss);
    /* Code of the batch may have changed settings before it made a plan. */
    if (ss->discards.uses)
        discards_add_plans(ss);
    /* A statement whose text is not known counts only in `asked`. */
    const bool only_sets =
        b->n_custom_sets > 0 && b->n_custom_sets == b->n_statements && b->n_custom_sets == b->asked;
    ss->tx_wrote |= (b->bits & (CLASS_WRITE | CLASS_UNKNOWN)) && !only_sets;
    /* The statement that would have reset the role has failed, or is undone. */
    if (status == TX_FAILED)
        ss->facts &= ~(unsigned)FACT_RESETS_ROLE;
    if (UNLIKELY(ss->resets != NULL))
        named_settings_settle(ss);
    if (UNLIKELY(ss->touches & TOUCH_LISTEN) && status != TX_IDLE)
        ss->listen_answered = listen_is_on_backend(ss);
    /* A rollback has taken the channels off the server, and the next transaction is open already. */
    if (UNLIKELY(ss->undo == UNDONE) && status != TX_IDLE) {
        ss->replayed = REPLAYED_NOT;
        ss->undo = UNDO_NOT;
    }
}

void session_batch_cut(struct session *ss)
{
    session_settle_unnamed(ss);
    session_set_status(ss, ss->server->tx);
}

/* A transaction on a replica wrote nothing, whatever its statements were called. One that failed may have called nextval(). */
void session_transaction_ends(struct session *ss, bool on_replica)
{
    if (ss->tx_wrote && !on_replica)
        session_wrote(ss);
    ss->tx_wrote = ss->discards.unsettled = false;
    new_code_forget(ss);
    ss->marks.path = ss->marks.batch.path = (struct path_changes){0};
    ss->marks.computes_names = ss->marks.ran_ddl = ss->marks.tries = false;
    if (UNLIKELY(ss->reported_before != NULL))
        params_become(&ss->reported_before, NULL);
    if (UNLIKELY(ss->keepalive_sets != NULL))
        keepalive_sets_settle(ss);
}

unsigned session_take_defines(struct session *ss)
{
    const unsigned defines = ss->defines;
    ss->defines = 0;
    /* VACUUM and its like change pg_class without a transaction id, and wait for no flush. */
    if (defines & DEFINES_NUMBERS)
        ss->floor.dirty_async = true;
    return defines;
}
