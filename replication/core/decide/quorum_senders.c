#include "quorum_senders.h"

#include <string.h>

#include "replication/base/bug.h"

/* The last probe of a replica may be older than its new connection, but not for so many probes of the primary. */
enum { ADVANCES_ALONE_MAX = 4 };

static bool streams_as(const struct observe_peer *p, const char *name)
{
    return p->state == PEER_STREAMING && strcmp(p->application_name, name) == 0;
}

const struct observe_peer *quorum_senders_find(const struct observe_peers *peers, const char *name)
{
    const struct observe_peer *best = NULL;
    for (const struct observe_peer *p = peers->peers; p < peers->peers + peers->n; p++)
        if (streams_as(p, name) && (!best || p->flush_lsn > best->flush_lsn))
            best = p;
    return best;
}

/* A node that is merely silent may stream. */
static bool receives_nothing(const struct view_node *n)
{
    if (n->health.verdict == HEALTH_OK)
        return n->seen && !n->obs.receiver && !n->obs.streaming;
    return n->health.reason == HEALTH_REFUSED;
}

void quorum_senders_update(struct quorum_senders *s, const struct view *v, int primary, int node,
                           const char *name)
{
    BUG_ON(v->peers_of != primary);
    const struct observe_peer *best = quorum_senders_find(&v->peers, name);
    if (!best) {
        *s = (struct quorum_senders){0};
        return;
    }
    int n = 1;
    lsn_t second = 0;
    for (const struct observe_peer *p = v->peers.peers; p < v->peers.peers + v->peers.n; p++) {
        if (p == best || !streams_as(p, name))
            continue;
        n++;
        second = p->flush_lsn > second ? p->flush_lsn : second;
    }
    const bool advanced = s->highest && best->flush_lsn > s->highest;
    /* An idle primary gives a dead replica no WAL to miss. */
    const bool level = best->flush_lsn >= v->nodes[primary].obs.flush_lsn &&
                       v->nodes[node].health.verdict != HEALTH_DOWN;
    if (advanced || level)
        s->stalled_since = 0;
    else if (!s->stalled_since)
        s->stalled_since = v->nodes[primary].clock_asked;
    s->responsive |= advanced || level;
    s->advances_alone = receives_nothing(&v->nodes[node]) ? s->advances_alone + advanced : 0;
    s->has_namesake |=
        s->advances_alone >= ADVANCES_ALONE_MAX || (n == s->n && s->second && second > s->second);
    s->n = n;
    s->highest = best->flush_lsn;
    s->second = second;
}

bool quorum_senders_are_silent(const struct quorum_senders *s, const struct view_node *primary,
                               usec_t limit)
{
    return s->stalled_since && primary->clock_asked - s->stalled_since >= limit;
}
