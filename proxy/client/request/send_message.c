#include "send_message.h"

#include "proxy/pool/pool.h"
#include "proxy/session/named_settings.h"
#include "proxy/session/prepared/prepare.h"
#include "proxy/session/rewrite.h"
#include "proxy/wire/msgtype.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/kept_request.h"
#include "proxy/client/transaction/commit_xid.h"
#include "proxy/client/transaction/lent_portals.h"
#include "proxy/client/transaction/lent_reads.h"
#include "proxy/client/transaction/table_checks.h"
#include "copy_in.h"
#include "signal_calls.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/route/function_pins.h"
#include "proxy/client/route/other_types.h"
#include "proxy/client/route/rule_limits.h"

bool client_server_skips(const struct client *c, uint8_t type)
{
    return c->session.server->pl.skipping && type != MSG_F_SYNC && type != MSG_F_FLUSH;
}

static struct step use_checked(struct client *c, const struct frame *f, enum checked_query checked)
{
    const size_t n = f->total < c->input.view_n ? f->total : c->input.view_n;
    if (checked == QUERY_NO_ROOM)
        return forward_no_room(c);
    input_drop_rest(&c->input, f->total - (uint32_t)n);
    return step_used(n);
}

/* Returns true if a rule, a mark or the lack of a pin refuses the statement. *out is then the step. */
static bool is_refused(struct client *c, const struct frame *f, struct step *out)
{
    if (UNLIKELY(c->batch->ruled) && client_rules_refuse(c)) {
        *out = client_rules_fail_instead(c, f);
        return true;
    }
    if (UNLIKELY(c->batch->footprint.facts & FOOTPRINT_DECLARES_TYPES) &&
        other_types_refuse(c, f, out))
        return true;
    return UNLIKELY(c->batch->facts & BATCH_PINS) && function_pins_refuse(c, f, out);
}

/* Query or FunctionCall. */
static NOINLINE struct step send_simple(struct client *c, const struct frame *f)
{
    c->batch->sent = BATCH_WHOLE;
    c->batch->form = BATCH_SIMPLE;
    c->group->stats.queries++;
    struct step call;
    const bool refused = is_refused(c, f, &call);
    /* A FunctionCall leaves the unnamed statement alone. */
    if (f->type == MSG_F_FUNCTION_CALL && !refused) {
        const enum checked_query checked = table_checks_send_query(c, f);
        if (LIKELY(checked == QUERY_UNCHECKED))
            return forward_expecting(c, f, PL_QUERY);
        session_unnamed_sent(&c->session, NULL);
        return use_checked(c, f, checked);
    }
    session_unnamed_sent(&c->session, NULL);
    if (refused)
        return call;
    if (UNLIKELY(f->total > CLIENT_INSPECT_MAX)) {
        const size_t have =
            (f->total < c->input.view_n ? f->total : c->input.view_n) - FRAME_HEADER;
        named_settings_feed(&c->session,
                            (struct slice){(const char *)c->input.view + FRAME_HEADER, have});
    }
    if (signal_calls_send(c, f, &call))
        return call;
    const enum checked_query checked = table_checks_send_query(c, f);
    if (UNLIKELY(checked != QUERY_UNCHECKED))
        return use_checked(c, f, checked);
    if (client_xid_converts(c, f))
        return client_xid_convert(c, f) ? step_used(f->total) : forward_no_room(c);
    if (!answer_expect(c->session.server, PL_QUERY, NULL, &expect_unnamed))
        return forward_no_room(c);
    const struct step sent = forward_message(c, f);
    return sent.stop || client_xid_follow_query(c, f) ? sent : forward_no_room(c);
}

/* Asks the server for the answers that it owes. Returns false if there are none. */
static bool await_answers(struct client *c)
{
    struct server *s = c->session.server;
    gather_flush(&c->w->gather);
    client_send_synthesized(c, s);
    if (pipeline_empty(&s->pl))
        return false;
    forward_flush(c);
    return true;
}

/* Forwards a Parse, Bind, Describe, Close or Execute. Only a Bind may be incomplete. */
static struct step send_extended(struct client *c, const struct frame *f)
{
    const size_t have = (f->total < c->input.view_n ? f->total : c->input.view_n) - FRAME_HEADER;
    struct session *ss = &c->session;
    struct step call;
    BUG_ON(!ss->server || have > f->body_len);
    if (f->type == MSG_F_EXECUTE) {
        c->group->stats.queries++;
        c->batch->asked++;
        const struct step sent =
            signal_calls_send(c, f, &call) ? call : forward_expecting(c, f, PL_EXECUTE);
        const bool probes = UNLIKELY(c->batch->held_whole) && !sent.stop;
        return probes && !lent_reads_probe(c, c->input.view + FRAME_HEADER, have)
                   ? forward_no_room(c)
                   : sent;
    }
    if (UNLIKELY(session_names_may_vanish(ss)) && await_answers(c))
        return step_stops(STEP_AWAITS_SERVER);
    if (signal_calls_send(c, f, &call))
        return call;
    switch (session_rewrite(ss, f, c->input.view + FRAME_HEADER, have, c->tx.changed_settings)) {
    case REWRITE_AS_IS:
        return forward_message(c, f);
    case REWRITE_RENAMED:
        input_forward_rest(&c->input, f->body_len - (uint32_t)have);
        return step_used(FRAME_HEADER + have);
    case REWRITE_REPLACED:
        if (UNLIKELY(ss->sql->irreversible))
            client_retain_end(c);
        input_drop_rest(&c->input, f->body_len - (uint32_t)have);
        return step_used(FRAME_HEADER + have);
    case REWRITE_INCOMPLETE:
        return step_stops(STEP_NEEDS_INPUT);
    case REWRITE_WAITS:
        return step_stops(STEP_AWAITS_SERVER);
    case REWRITE_NO_ROOM:
    default:
        return forward_no_room(c);
    }
}

/* In PostgreSQL 18 a Sync directly behind a Query within a pipeline reports the end of the transaction but does not commit it, and
 * the connection's next statement fails with XX000. Any Bind in between lets it commit. Source: PostgresMain, finish_xact_command. */
static bool make_sync_commit(struct client *c)
{
    static const struct internal bind = {.form = INTERNAL_BIND};
    return c->batch->n_statements > 0 || c->session.server->pl.skipping ||
           session_prepare_run(&c->session, SID_TAKEN, "", &bind);
}

/* Takes the step that has sent the batch's last message. A Query behind extended messages can be
 * skipped, and may leave their transaction open. */
static struct step follow(struct client *c, struct step last)
{
    const struct batch *b = c->batch;
    if (c->session.loan && !last.stop && !lent_reads_follow(c))
        return forward_no_room(c);
    if (UNLIKELY(batch_only_sets(b)) && !last.stop && !c->tx.implicit &&
        !c->requests.continues_pipeline && (b->form == BATCH_EXTENDED || b->used == 0))
        session_query_early(&c->session);
    return last;
}

struct step client_send_message(struct client *c, const struct frame *f)
{
    if (UNLIKELY(msg_is_copy(f->type)))
        return copy_in_send(c, f);
    if (client_server_skips(c, f->type))
        return forward_message(c, f);
    if ((UNLIKELY(c->txn.kept != NULL) && !lent_portals_precede(c, f)) ||
        !table_checks_precede(c, f))
        return forward_no_room(c);
    switch (f->type) {
    case MSG_F_QUERY:
    case MSG_F_FUNCTION_CALL:
        return follow(c, send_simple(c, f));
    case MSG_F_BIND: {
        struct step instead;
        return is_refused(c, f, &instead) ? instead : send_extended(c, f);
    }
    case MSG_F_PARSE:
    case MSG_F_DESCRIBE:
    case MSG_F_CLOSE:
    case MSG_F_EXECUTE:
        return send_extended(c, f);
    case MSG_F_SYNC:
        if (!client_xid_before_sync(c) || (UNLIKELY(c->tx.implicit) && !make_sync_commit(c)))
            return forward_no_room(c);
        c->batch->sent = BATCH_WHOLE;
        return follow(c, forward_expecting(c, f, PL_SYNC));
    case MSG_F_FLUSH:
        gather_flush(&c->w->gather);
        client_send_synthesized(c, c->session.server);
        return forward_message(c, f);
    default:
        client_breaks_protocol(c, "unexpected message type");
        return step_stops(STEP_CLOSED);
    }
}
