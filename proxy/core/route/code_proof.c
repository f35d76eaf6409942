#include "code_proof.h"

#include <sys/param.h>

#include "replication/base/bug.h"

void code_runs_add(struct code_runs *r, const struct code_batch *b)
{
    BUG_ON(b->session == 0);
    r->open |= b->runs_code;
    if (r->open && b->may_commit) {
        r->by = code_runs_are_foreign(r, b->session) ? CODE_RUNS_SEVERAL : b->session;
        r->ended_at = b->ended_at;
        r->xid = b->xid;
    }
    r->open &= !b->ends_transaction;
}

enum code_verdict code_proof_judge(const struct code_facts *f, usec_t moment)
{
    const lsn_t seen = f->wal.commits.seen;
    if (seen == 0)
        return CODE_UNWATCHED;
    if (f->has_commit)
        return CODE_PROVEN;
    const struct position *p = f->wal.primary ? positions_after(f->wal.primary, moment) : NULL;
    /* The primary shows asynchronous commits before their flush. A replica has only flushed WAL. */
    if (p && seen >= (f->on_replica ? p->lsn : MAX(p->lsn, p->shown.upto)))
        return CODE_PROVEN;
    if (!cutoff_stream_keeps_up(&f->wal))
        return CODE_UNWATCHED;
    return p && !f->on_replica && p->shown.upto > p->lsn ? CODE_UNFLUSHED : CODE_PENDING;
}

enum code_check code_proof_check(enum code_reach reach, enum code_verdict verdict)
{
    if (reach == CODE_REACH_NONE || verdict == CODE_PROVEN)
        return CODE_CHECK_NOTHING;
    if (reach == CODE_REACH_WRITES)
        return verdict == CODE_UNWATCHED ? CODE_CHECK_FUNCTIONS : CODE_CHECK_NOTHING;
    return verdict == CODE_UNWATCHED ? CODE_CHECK_SETTINGS : CODE_CHECK_FUNCTIONS;
}
