#include "stall.h"

#include "replication/base/bug.h"
#include "view.h"

/* A longer gap between two pieces of evidence counts as this much: both machines may have been paused. */
static const usec_t GAP_MAX = 2 * USEC_PER_SEC;

/* The primary's flush position was `flushed` at the moment `at`. */
struct evidence {
    lsn_t flushed;
    usec_t at;
};

static struct evidence evidence_of_replicas(const struct view *v, int primary)
{
    struct evidence e = {0};
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (view_upstream(v, i) != primary || !n->obs.message_age_known ||
            n->timeline != v->nodes[primary].timeline)
            continue;
        /* A replica that still has WAL to fetch cannot tell that there is no newer WAL. */
        const lsn_t has = view_position_against(v, i, primary);
        const usec_t message_at = n->obs.received_at - n->obs.message_age;
        if (has >= v->nodes[primary].stall.flushed && message_at > e.at)
            e.at = message_at;
        if (has > e.flushed)
            e.flushed = has;
    }
    return e;
}

bool stall_judge(struct view *v, int i, const struct observation *probe, usec_t timeout)
{
    BUG_ON(i < 0 || i >= v->n_nodes);
    const bool answered = probe->outcome == OBSERVE_OK || probe->flush_due;
    const struct observation *o = answered ? probe : &v->nodes[i].obs;
    struct stall *s = &v->nodes[i].stall;
    if (!timeout || !v->nodes[i].seen || o->role != ROLE_PRIMARY) {
        *s = (struct stall){0};
        return false;
    }
    const struct evidence e =
        answered ? (struct evidence){o->flush_lsn, o->sent_at} : evidence_of_replicas(v, i);
    const bool moved = answered ? e.flushed != s->flushed : e.flushed > s->flushed;
    /* A primary that is down gets no heartbeat, so it stays stalled while it has WAL that is not flushed. */
    const bool still_due =
        o->flush_due || (s->length > timeout && lsn_of_insert(o->insert_lsn) > o->flush_lsn);
    if (moved || !still_due)
        *s = (struct stall){0};
    if (!s->seen_at && answered && o->flush_due)
        *s = (struct stall){.flushed = o->flush_lsn, .seen_at = o->received_at};
    if (s->seen_at && e.at > s->seen_at) {
        /* After a jump of this machine's clock, the same message of a replica looks newer. */
        if (answered || !v->tilt)
            s->length += e.at - s->seen_at < GAP_MAX ? e.at - s->seen_at : GAP_MAX;
        s->seen_at = e.at;
    }
    /* The WAL writer flushes a heartbeat within three of its rounds. */
    return s->length > timeout + 3 * o->wal_writer_delay;
}
