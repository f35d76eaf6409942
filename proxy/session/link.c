/* A session and the server connection that is linked to it. */
#include "session.h"

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/core/session/batch.h"
#include "proxy/pool/places.h"
#include "proxy/pool/pool.h"
#include "proxy/context/worker.h"
#include "marks.h"
#include "backend_proof.h"
#include "new_code.h"
#include "session_private.h"
#include "temp_buffers.h"

void session_link(struct session *ss, struct server *s)
{
    BUG_ON(ss->server != NULL);
    ss->server = s;
    ss->matched = false;
    /* Another session may have parsed the same text at another time or in another encoding. */
    if (ss->unnamed && s->unnamed == ss->unnamed->id && s->used_by != ss->serial &&
        pstmt_literals(ss->unnamed) != LITERALS_KNOWN)
        server_forget_unnamed(s);
}

/* The inspected batch has arrived whole, and is part of no transaction block. */
static bool request_is_known(const struct session *ss)
{
    const struct batch *b = ss->batch;
    BUG_ON(!ss->group || !b);
    return ss->lease.homing != HOMING && ss->tx == TX_IDLE && !session_begins_block(ss) &&
           !(b->facts & BATCH_FLUSH) && !(ss->asks & ASKS_UNSEEN) &&
           ss->group->conf.pool_mode != POOL_SESSION;
}

bool session_may_change_backend(const struct session *ss)
{
    const struct batch *b = ss->batch;
    if (ss->loan)
        return false;
    if (!request_is_known(ss))
        return true;
    if (batch_only_sets(b) && session_only_sets(ss))
        return look_names_have(&ss->sets->names, "temp_buffers");
    if (!(b->bits & ~(unsigned)CLASS_READ))
        return ss->touches != 0;
    /* A writer of such a pool keeps its connection for currval(). */
    return ss->touches || ss->releases || ss->defines || ss->group->uses_sequences ||
           (b->facts & (FACT_RESETS | BATCH_PARTIAL)) ||
           (b->footprint.facts & FOOTPRINT_OPAQUE_CODE);
}

static struct server *unlink_server(struct session *ss)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    wait_end(&ss->lease.wait);
    backend_proof_note_unlink(ss);
    ss->server = NULL;
    ss->synced = NULL;
    return s;
}

static void give_back(struct session *ss, struct server *s, struct server_left left,
                      bool was_parked, usec_t now)
{
    /* The answers that are still to come must not change the session's statements. */
    s->lease = NULL;
    left.discard |= answer_abandon(s);
    /* A rollback does not undo nextval(). */
    if (left.dirty && (ss->tx_wrote || (ss->batch->bits & (CLASS_WRITE | CLASS_UNKNOWN))))
        s->numbers.mixed = true;
    if (UNLIKELY(ss->touches | ss->pinned) || UNLIKELY(ss->temp_buffers.marked))
        temp_buffers_leave(ss, s);
    /* The session has left before it was pinned, or has used session pooling. */
    s->close_after |= left.discard && (ss->touches & SESSION_STICKY);
    marks_leave(ss, s, left.dirty || left.discard);
    new_code_leave(ss, s, left.dirty && (s->runs.open || !pipeline_empty(&s->pl)));
    backend_proof_note_left(ss, s, was_parked);
    /* Answers to the reads of other sessions may be owed. */
    left.dirty |= !pipeline_empty(&s->pl);
    server_give_back(s, &left, now);
}

void session_give_back(struct session *ss, struct server_left left, usec_t now)
{
    give_back(ss, unlink_server(ss), left, false, now);
}

void session_park(struct session *ss)
{
    BUG_ON(ss->parked || session_awaits(ss));
    ss->parked = unlink_server(ss);
    server_park(ss->parked, true);
}

static struct server *take_parked(struct session *ss)
{
    struct server *s = ss->parked;
    BUG_ON(!s);
    server_park(s, false);
    ss->parked = NULL;
    return s;
}

void session_unpark(struct session *ss)
{
    BUG_ON(ss->server != NULL);
    ss->server = take_parked(ss);
    /* It may have been paused for want of a write lease. */
    stream_resume(&ss->server->st);
}

void session_give_back_parked(struct session *ss, usec_t now)
{
    const struct server_left left = {.dirty = true, .discard = ss->touches != 0, .worth = true};
    give_back(ss, take_parked(ss), left, true, now);
}

void session_give_up_parked(struct session *ss, const char *why)
{
    answer_drop(ss->parked);
    server_give_up(take_parked(ss), why);
}

void session_pass_on(struct session *ss, struct lease *to)
{
    struct server *s = unlink_server(ss);
    BUG_ON(s->tx != TX_IDLE || !pipeline_empty(&s->pl));
    server_relink(s, to);
}

void session_give_up(struct session *ss, const char *why)
{
    answer_drop(ss->server);
    server_give_up(unlink_server(ss), why);
}

void session_reports_sent(struct session *ss)
{
    if (!ss->reported_before && ss->server->tx != TX_IDLE)
        ss->reported_before = params_take(ss->reported);
    params_become(&ss->reported, ss->server->reports);
}

void session_undo_reports(struct session *ss)
{
    if (ss->reported_before)
        params_become(&ss->reported, ss->reported_before);
    params_become(&ss->reported_before, NULL);
}

void session_over(struct session *ss)
{
    ss->reads_state = false;
    ss->listen_answered = false;
    ss->cancelled = 0;
    ss->ops->looked(ss);
}

void session_set_pins(struct session *ss, unsigned pinned)
{
    pinned |= ss->code.awaits_catalog ? LOOK_NEW_CODE : 0U;
    const enum pin before = ss->pin, added = look_pin(pinned & ~ss->pinned);
    if (added != PIN_NONE)
        LOG_AT(LOG_DEBUG, "session.pinned", LOG_KV({"pin", pin_name(added)}),
               "client %llu keeps its server connection", (unsigned long long)ss->serial);
    ss->pinned = pinned;
    ss->pin = look_pin(pinned);
    if (ss->pin == PIN_NONE && before != PIN_NONE)
        log_debug("session.unpinned", "client %llu is free again", (unsigned long long)ss->serial);
    if (pinned & SESSION_STICKY)
        ss->server->close_after = true;
    /* A text that is too long to inspect shows its calls only while it runs. */
    if (pinned & TOUCH_FUNCTION)
        (void)places_pin(ss->server, true);
}

bool session_admit_function(struct session *ss, const char *name)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    if (!s->has_pin && ss->group->conf.pool_mode != POOL_SESSION) {
        if (!places_pin(s, false))
            return false;
        (void)str_copy(s->pinned_for, sizeof(s->pinned_for), name);
    }
    s->close_after = true;
    return true;
}

/* RESET leads to the start-up parameters, which are settings like others for the server. What was not set by the session is set
 * to them, in the same transaction and savepoint, so it ends as the RESET does. */
bool session_refills(const struct session *ss, uint8_t status)
{
    return status == TX_OPEN || (status == TX_IDLE && ss->group->conf.pool_mode == POOL_SESSION);
}
