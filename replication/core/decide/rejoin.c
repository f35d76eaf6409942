#include "rejoin.h"

enum rejoin rejoin_need(const struct view *v, int i)
{
    const struct view_node *n = &v->nodes[i];
    if (!v->lineage.timeline || !n->seen)
        return REJOIN_UNKNOWN;
    if (n->timeline == v->lineage.timeline)
        return REJOIN_UNKNOWN; /* An equal number proves nothing: both may have been promoted. */
    /* Who runs as a primary writes a checkpoint when it is stopped, and that is beyond the fork. */
    if (n->obs.role == ROLE_PRIMARY)
        return REJOIN_REWIND;
    /* Its writer was announced by another daemon, and we have not seen that one's history yet. */
    if (n->timeline > v->lineage.timeline)
        return REJOIN_UNKNOWN;
    if (timeline_can_follow(&v->lineage, n->timeline, view_position(v, i)))
        return REJOIN_FOLLOW;
    /* Until a restarted replica has replayed its own WAL, only its control file names a timeline, and that may be an old one. */
    return n->obs.unread_wal ? REJOIN_UNKNOWN : REJOIN_REWIND;
}

bool rejoin_own_wal(const struct view *v, int i, lsn_t *from, lsn_t *to)
{
    if (rejoin_need(v, i) != REJOIN_REWIND ||
        !timeline_fork_point(&v->lineage, v->nodes[i].timeline, from))
        return false;
    *to = view_position(v, i);
    if (*to < *from)
        *to = *from;
    return true;
}

const char *rejoin_name(enum rejoin r)
{
    static const char *const names[REJOIN_NR] = {"unknown", "no", "yes"};
    return (unsigned)r < REJOIN_NR ? names[r] : "invalid";
}

const char *rejoin_text(enum rejoin r)
{
    static const char *const texts[REJOIN_NR] = {
        "the new primary's history is not known: rewind it or make a new copy",
        "it has no WAL of its own: make it a replica (standby.signal, restart)",
        "it has WAL of its own, or will when it is stopped: pg_rewind, or a new copy",
    };
    return (unsigned)r < REJOIN_NR ? texts[r] : "is in an invalid state";
}
