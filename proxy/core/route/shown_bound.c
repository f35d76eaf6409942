#include "shown_bound.h"

#include <sys/param.h>

#include "replication/base/bug.h"

static void make_final(struct shown_bound *b)
{
    b->earlier = b->later;
    b->awaited = 0;
}

void shown_bound_take(struct shown_bound *b, const struct position *p, struct slice snapshot)
{
    if (b->awaited && b->later.shown.upto <= p->lsn)
        make_final(b);
    b->awaited = 0;
    if (p->shown.xmax == 0 || !gate_snapshot_parse(snapshot, &b->later.ids))
        return;
    b->later.shown = p->shown;
    b->later.ids.last_aborted = p->shown.last_aborted;
    /* Ids without an epoch compare only if they are close. */
    const bool is_close =
        b->earlier.shown.xmax && p->shown.xmax - b->earlier.shown.xmax <= GATE_RUNNING_MAX;
    if (!is_close || p->shown.upto <= p->lsn)
        make_final(b);
    else
        b->awaited = p->lsn;
}

void shown_bound_settle(struct shown_bound *b, lsn_t seen, lsn_t last_added)
{
    BUG_ON(b->awaited == 0);
    if (seen != 0 && last_added != UINT64_MAX)
        b->later.shown.upto = MIN(b->later.shown.upto, MAX(b->earlier.shown.upto, last_added));
    else if (seen != 0 && seen < b->awaited)
        return;
    make_final(b);
}

/* Each transaction that ends raises this number, so it orders the snapshots of one server. */
static uint64_t n_ended(struct shown s)
{
    return s.xmax - s.n_running;
}

void shown_bound_apply(const struct shown_bound *b, struct positions *primary)
{
    const struct shown known = b->earlier.shown;
    for (uint32_t i = primary->n; known.xmax && i-- > 0;) {
        struct position *p = &primary->all[i];
        if (p->inserted <= known.upto)
            break;
        if (p->shown.xmax && n_ended(p->shown) <= n_ended(known))
            p->shown.upto = MIN(p->shown.upto, known.upto);
    }
}
