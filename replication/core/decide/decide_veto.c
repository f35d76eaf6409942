/* Whether a replica or a client still receives from a primary that probes do not reach. */
#include "decide_private.h"

/* Node i is a replica that streams directly from the primary. A primary that has not answered since tanist started has no known
 * timeline, so the replica's primary_conninfo must name it. */
static bool follows(const struct view *v, int primary, int i)
{
    const struct view_node *n = &v->nodes[i];
    const uint32_t timeline = v->nodes[primary].timeline;
    const int from = view_upstream(v, i);
    if (n->found && from != primary)
        return false;
    return i != primary && n->seen && n->health.verdict == HEALTH_OK && n->obs.streaming &&
           (timeline ? n->timeline == timeline && (from < 0 || from == primary) : from == primary);
}

int decide_veto(const struct view *v, int primary, const struct decide_policy *p, usec_t now)
{
    /* Keepalive messages and reads need no disk. */
    if (primary < 0 || !v->nodes[primary].health.suspect_at ||
        health_down_but_running(&v->nodes[primary].health))
        return -1;
    /* No replica can be asked, and none could be promoted. */
    if (p->is_blind)
        return primary;
    /* Answers from before the primary refused a connection do not count. */
    if (v->heard_at > v->nodes[primary].health.suspect_at &&
        v->heard_at > v->nodes[primary].health.refused_at && now - v->heard_at <= p->veto_fresh)
        return primary;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!follows(v, primary, i) || n->obs.role != ROLE_REPLICA || !n->obs.message_age_known)
            continue;
        /* The message must be recent, and later than the first failed probe: receivers of a stopped primary still report
         * "streaming". A recent answer counts as it was given, because a probe that is under way says nothing yet. */
        usec_t contact_at = n->obs.received_at - n->obs.message_age;
        if (contact_at > v->nodes[primary].health.suspect_at &&
            n->obs.message_age <= p->veto_fresh && now - n->obs.received_at <= p->veto_fresh)
            return i;
    }
    return -1;
}

/* A streaming replica may yet receive a message from the primary, so the failover waits for up to veto_fresh. A receiver that has
 * ended, as after a crash of the postmaster, or a replica that does not answer causes no wait. */
bool decide_veto_pending(const struct view *v, int primary, const struct decide_policy *p,
                         usec_t now)
{
    const usec_t since = health_trouble(&v->nodes[primary].health);
    if (!since || now - since >= p->veto_fresh ||
        health_down_but_running(&v->nodes[primary].health))
        return false;
    for (int i = 0; i < v->n_nodes; i++)
        if (follows(v, primary, i) && !view_is_remote(v, primary, i))
            return true;
    return false;
}
