/* A switchover that stops the old primary by node_command, and the start that undoes the stop if nothing is promoted. */
#include "failover_run.h"

#include "replication/base/bug.h"

/* A primary that answers so long after a failed stop was not told to stop. */
#define SETTLE (300 * USEC_PER_MS)

static void stop_move(const struct failover_ctx *c, enum failover_stop to)
{
    c->f->stop = to;
    c->f->stop_at = c->in->now;
}

void failover_stop_send(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    BUG_ON(f->stop != STOP_NONE || !f->memory.demoted[0]);
    /* By default the other half is what clients still wait, and a start of the primary needs it. */
    f->deadline = c->in->now + c->in->policy->catchup_timeout / 2;
    failover_run_emit(c, FX_STOP, f->old_writer);
    /* The new primary's first checkpoint would remove the WAL with which the old one has to go on. */
    failover_end_slots(c, UINT64_C(1) << f->old_writer, f->candidate);
    stop_move(c, STOP_SENT);
}

void failover_stop_absorb(struct failover *f, const struct failover_event *ev, usec_t now)
{
    const bool done = ev->kind == FAILOVER_EV_DONE;
    if (!done && ev->kind != FAILOVER_EV_FAILED)
        return;
    if (ev->effect == FX_STOP && f->stop == STOP_SENT) {
        /* A checkpoint before the end of the known WAL is not that of this shutdown. */
        const bool clean = done && ev->lsn >= f->goal_lsn;
        f->stop = clean ? STOP_CLEAN : STOP_FAILED;
        f->stop_lsn = clean ? ev->lsn : 0;
        f->stop_at = now;
    } else if (ev->effect == FX_START && f->stop == STOP_STARTING) {
        f->stop = done ? STOP_STARTED : STOP_NOT_STARTED;
        f->stop_at = now;
    }
}

/* A server that is stopping or stopped refuses connections. One that says nothing is out of node_command's reach, too. */
static bool host_is_silent(const struct failover_ctx *c)
{
    return failover_run_node(c, c->f->old_writer)->health.reason == HEALTH_SILENT;
}

const char *failover_stop_trouble(const struct failover_ctx *c)
{
    const struct failover *f = c->f;
    if (f->stop == STOP_FAILED)
        return "the old primary could not be stopped cleanly";
    if (f->stop == STOP_SENT && host_is_silent(c))
        return "the old primary was lost during its stop";
    if (f->stop == STOP_NONE || !failover_run_late(c))
        return NULL;
    return f->stop == STOP_SENT ? "the old primary did not stop within half of catchup_timeout"
                                : "the candidate did not get the shutdown checkpoint";
}

/* The start also goes to a primary that still runs, because the stop may have left standby.signal there. */
static void send_start(const struct failover_ctx *c)
{
    c->f->deadline = c->in->now + c->in->policy->repoint_timeout;
    failover_run_emit(c, FX_START, c->f->old_writer);
    c->f->back_after = c->in->now + (c->f->stop == STOP_CLEAN ? 0 : SETTLE);
    stop_move(c, STOP_STARTING);
}

bool failover_stop_undo(const struct failover_ctx *c)
{
    struct failover *f = c->f;
    BUG_ON(failover_state_of(f) != FAILOVER_ABORTING);
    if (f->stop == STOP_NONE)
        return true;
    const bool in_vain = host_is_silent(c) || failover_run_promoted(c) >= 0;
    const bool stopped = f->stop == STOP_CLEAN || f->stop == STOP_FAILED;
    if (!in_vain && (stopped || (f->stop == STOP_SENT && failover_run_late(c))))
        send_start(c);
    const bool back = f->back_after && failover_run_old_back(c, f->back_after);
    const bool refused = f->stop == STOP_NOT_STARTED && c->in->now - f->stop_at > 3 * SETTLE;
    if (!back && !in_vain && !refused && !failover_run_late(c)) {
        failover_run_ask_again(c, f->old_writer);
        return false;
    }
    f->deadline = c->in->now + c->in->policy->repoint_timeout;
    return true;
}
