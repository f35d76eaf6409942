#include "lone_parse.h"

#include "replication/base/bug.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/track_writes.h"
#include "proxy/context/worker.h"
#include "proxy/core/session/lone_parse_shape.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/session/quick_reset.h"

void lone_parse_routed(struct client *c, size_t end)
{
    struct reads *r = &c->reads;
    r->is_lone_parse = UNLIKELY(c->batch->n_statements == 0) && r->proof == PROOF_DEFERRED &&
                       !c->session.unproven_batch && !c->session.loan &&
                       lone_parse_is_request(c->input.view, end) &&
                       fresh_reads_lack_only_position(c, worker_now());
}

bool lone_parse_passes(struct client *c, const uint8_t *p, size_t n)
{
    struct reads *r = &c->reads;
    if (LIKELY(!r->is_lone_parse))
        return false;
    BUG_ON(!c->session.server || c->session.unproven_batch);
    r->is_lone_parse = false;
    if (quick_reset_is_next(c->session.server) ||
        !lone_parse_is_success(p, n, c->session.server->pl.turns))
        return false;
    r->unproven = (struct unproven_parse){.shown_at = r->demand.cutoffs.shown_at,
                                          .replayed = r->progress.lsn,
                                          .node = r->node,
                                          .epoch = r->epoch,
                                          .map_id = r->tables.map_id};
    r->proof = PROOF_NOT_NEEDED;
    session_doubt_types(&c->session);
    return true;
}

/* Returns the commits that the replica of the unproven Parse may have lacked. The check is that of a read without
 * tables, which waits only for DDL. */
static struct shortfall missing_ddl(struct client *c, usec_t now)
{
    const struct unproven_parse *u = &c->reads.unproven;
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (!t || t->epoch != u->epoch)
        return (struct shortfall){.commits.state = CUTOFF_BEHIND};
    const struct wal_facts wal = {
        .primary = fresh_reads_primary(c, now),
        .commits = track_writes_commits(c, &(struct table_reads){.map_id = u->map_id}),
        .now = now};
    return demand_of_replica(&(struct demand){.cutoffs.shown_at = u->shown_at}, t, u->node,
                             &(struct progress){.lsn = u->replayed}, &wal);
}

/* Returns true while a lone Parse may wait for its answer without a position query. A slow one gets
 * the query after all, or its answer would be discarded at the deadline. */
static bool awaits_answer(struct client *c, usec_t now)
{
    struct reads *r = &c->reads;
    const usec_t until = r->began + (r->confirm_by - r->began) / 4;
    r->is_lone_parse = now < until;
    if (r->is_lone_parse)
        wait_check_at(&c->session.lease.wait, until);
    return r->is_lone_parse;
}

enum confirmation lone_parse_confirm(struct client *c, usec_t now)
{
    if (UNLIKELY(c->reads.is_lone_parse) && awaits_answer(c, now))
        return CONFIRM_PENDING;
    const enum confirmation own = fresh_reads_confirm(c, now);
    if (LIKELY(!c->session.unproven_batch) || own != CONFIRM_YES)
        return own;
    const struct shortfall lacks = missing_ddl(c, now);
    if (cutoff_is_pending(lacks.commits.state)) {
        fresh_reads_request(c, &lacks);
        return CONFIRM_PENDING;
    }
    if (lacks.commits.state != CUTOFF_MET)
        return CONFIRM_NO;
    session_trust_types(&c->session);
    return CONFIRM_YES;
}

void lone_parse_settle(struct client *c)
{
    if (LIKELY(!c->session.unproven_batch))
        return;
    if (missing_ddl(c, worker_now()).commits.state == CUTOFF_MET)
        session_trust_types(&c->session);
    else
        session_forget_types(&c->session);
}
