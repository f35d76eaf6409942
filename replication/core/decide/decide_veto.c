/* Whether a replica or a client still hears a primary that probes do not reach. */
#include "decide_private.h"

/* Node i is a replica whose receiver hears the writer, not another replica (a cascade). A writer that was never seen (a
 * restart while it is out of reach) has no timeline to compare: then its replica must name it. */
static bool follows(const struct view *v, int writer, int i)
{
    const struct view_node *n = &v->nodes[i];
    const uint32_t timeline = v->nodes[writer].timeline;
    const int from = view_upstream(v, i);
    if (n->found && from != writer)
        return false;
    return i != writer && n->seen && n->health.verdict == HEALTH_OK && n->obs.streaming &&
           (timeline ? n->timeline == timeline && (from < 0 || from == writer) : from == writer);
}

int decide_veto(const struct view *v, int writer, const struct decide_policy *p, usec_t now)
{
    /* Keepalive messages and reads need no disk. */
    if (writer < 0 || !v->nodes[writer].health.suspect_at ||
        v->nodes[writer].health.reason == HEALTH_STALLED)
        return -1;
    /* The last words before it refused to be asked do not count. */
    if (v->heard_at > v->nodes[writer].health.suspect_at &&
        v->heard_at > v->nodes[writer].health.refused_at && now - v->heard_at <= p->veto_fresh)
        return writer;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!follows(v, writer, i) || n->obs.role != ROLE_REPLICA || !n->obs.message_age_known)
            continue;
        /* Heard after the trouble began, and not long ago: a stopped primary leaves receivers that still say
         * "streaming", and its last words do not count. */
        usec_t heard = n->obs.received_at - n->obs.message_age;
        if (heard > v->nodes[writer].health.suspect_at && now - heard <= p->veto_fresh)
            return i;
    }
    return -1;
}

/* A replica whose receiver was at work may still speak for the writer: wait until it was asked after the trouble began,
 * and, while its receiver goes on, for a message of the writer as long as a veto would be fresh. A receiver that ended
 * (the postmaster is gone) closes the question at once; a replica that does not answer is no witness. */
bool decide_veto_pending(const struct view *v, int writer, const struct decide_policy *p,
                         usec_t now)
{
    const usec_t since = health_trouble(&v->nodes[writer].health);
    if (!since || now - since >= p->veto_fresh || v->nodes[writer].health.reason == HEALTH_STALLED)
        return false;
    for (int i = 0; i < v->n_nodes; i++)
        if (follows(v, writer, i))
            return true;
    return false;
}
