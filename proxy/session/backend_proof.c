#include "backend_proof.h"

#include <sys/param.h>

#include "replication/base/bug.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/batch.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/position_query.h"
#include "proxy/session/state/session_state.h"

/* After a tentative read has failed, its pool resets for this many times as long as the read has
 * lost, within these bounds. */
enum { PAUSE_FACTOR = 20, PAUSE_MIN = 10 * USEC_PER_MS, PAUSE_MAX = USEC_PER_SEC };

void backend_proof_note_batch(struct session *ss)
{
    const struct batch *b = ss->batch;
    struct server *s = ss->server;
    const bool ends = s->tx == TX_IDLE;
    const bool passes_an_end = (b->each & (CLASS_TX_COMMIT | CLASS_TX_ROLLBACK)) ||
                               (b->facts & (BATCH_COMMITS | BATCH_PARTIAL));
    /* A rollback undoes all but locks, prepared statements and the state of interpreters. For those
     * the stream is believed while it keeps up. */
    const bool is_undone = b->bits == CLASS_TX_ROLLBACK &&
                           group_catalog_judge(s->pool, worker_now(), 0) != CODE_UNWATCHED;
    code_runs_add(&s->runs,
                  &(struct code_batch){.session = ss->serial,
                                       .runs_code = (b->footprint.facts & FOOTPRINT_SEES_DATA) ||
                                                    (b->bits & (CLASS_WRITE | CLASS_UNKNOWN)),
                                       .may_commit = !is_undone && (ends || passes_an_end),
                                       .ends_transaction = ends,
                                       .ended_at = s->received_at,
                                       .xid = ends ? (uint32_t)b->xid : 0});
    ss->code.tentative_at = 0;
    ss->code.was_refuted = false;
}

void backend_proof_note_left(const struct session *ss, struct server *s, bool was_parked)
{
    const bool has_run = !was_parked && (!pipeline_empty(&s->pl) || batch_opened(ss->batch) ||
                                         ss->batch->error == BATCH_MOVES);
    code_runs_add(&s->runs, &(struct code_batch){.session = ss->serial,
                                                 .runs_code = has_run,
                                                 .may_commit = true,
                                                 .ends_transaction = true,
                                                 .ended_at = USEC_NEVER});
}

/* With this scope no read asks the primary, so the stream is believed while it keeps up. */
static bool believes_stream(const struct pool_group *g)
{
    return g->w->conf->routing.consistency_scope == CONSISTENCY_SCOPE_LOCAL;
}

/* Forgets the statements of other sessions once they are proven. */
static enum code_verdict judge_others(const struct session *ss, struct server *s)
{
    struct code_runs *r = &s->runs;
    if (!code_runs_are_foreign(r, ss->serial))
        return CODE_PROVEN;
    if (r->ended_at == USEC_NEVER)
        r->ended_at = s->last_used;
    const enum code_verdict v = group_catalog_judge(s->pool, r->ended_at, r->xid);
    if (v == CODE_UNWATCHED || (v != CODE_PROVEN && !believes_stream(ss->group)))
        return v;
    r->by = 0;
    return CODE_PROVEN;
}

/* Requests a position of the primary from after the moment, or else the stream's arrival there. */
static void request_proof(const struct pool_group *g, usec_t moment)
{
    const struct topology *t = worker_topo(g->w, g->cluster);
    if (!t || t->writer == TOPO_NO_WRITER)
        return;
    const struct position *p =
        positions_after(&position_query_known(g->w, g->cluster)[t->writer], moment);
    if (p)
        position_query_await_stream(g->w, g->cluster, p->lsn);
    else
        position_query_after(g->w, g->cluster, t->writer, moment);
}

bool backend_proof_is_expected(const struct pool *p)
{
    const struct pool_group *g = p->group;
    const usec_t now = worker_now();
    if (now < p->resets_until || group_catalog_judge(p, now, 0) == CODE_UNWATCHED)
        return false;
    if (believes_stream(g) || position_query_is_awaited(g->w, g->cluster, now))
        return true;
    /* This opens the control connection. */
    request_proof(g, now);
    return false;
}

bool backend_proof_is_likely(const struct session *ss, const struct server *s)
{
    return !code_runs_are_foreign(&s->runs, ss->serial) || group_catalog_is_vouched(ss->group);
}

bool backend_proof_begin(struct session *ss, bool may_wait)
{
    struct server *s = ss->server;
    BUG_ON(!s);
    const bool waits = judge_others(ss, s) == CODE_PENDING && may_wait && !s->unsure &&
                       !ss->code.was_refuted && backend_proof_is_expected(s->pool);
    ss->code.tentative_at = waits ? worker_now() : 0;
    return waits;
}

bool backend_proof_begin_sent(struct session *ss)
{
    BUG_ON(!ss->server);
    const bool is_proven = !ss->server->unsure && judge_others(ss, ss->server) == CODE_PROVEN;
    ss->code.tentative_at = is_proven ? 0 : worker_now();
    return !is_proven;
}

bool backend_proof_suffices(const struct session *ss)
{
    return ss->code.tentative_at != 0 || !code_runs_are_foreign(&ss->server->runs, ss->serial);
}

enum code_verdict backend_proof_judge(struct session *ss)
{
    struct server *s = ss->server;
    if (LIKELY(ss->code.tentative_at == 0))
        return CODE_PROVEN;
    /* A catalog that has come since the read was sent says nothing about the earlier statements. */
    const enum code_verdict v = s->unsure ? CODE_UNWATCHED : judge_others(ss, s);
    if (v == CODE_PROVEN)
        ss->code.tentative_at = 0;
    else if (v == CODE_PENDING)
        request_proof(ss->group, s->runs.ended_at);
    return v;
}

void backend_proof_note_unlink(struct session *ss)
{
    if (LIKELY(ss->code.tentative_at == 0))
        return;
    const usec_t now = worker_now(), lost = now - ss->code.tentative_at;
    const enum code_verdict v = judge_others(ss, ss->server);
    ss->code.tentative_at = 0;
    /* The batch may leave for another reason, such as a replica that lacks a commit. */
    if (v == CODE_PROVEN || (v == CODE_PENDING && lost < BACKEND_PROOF_WAIT))
        return;
    ss->server->pool->resets_until = now + MAX(PAUSE_MIN, MIN(PAUSE_MAX, PAUSE_FACTOR * lost));
    ss->code.was_refuted = true;
}

void backend_proof_note_reset(struct session *ss)
{
    ss->server->runs = (struct code_runs){0};
    ss->code.tentative_at = 0;
}
