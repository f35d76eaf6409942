#include "password_copy.h"

#include "replication/base/bug.h"

/* A replica that was pointed at another primary streams again within this time. */
static const usec_t CUT_OFF_AFTER = 2 * USEC_PER_SEC;
/* The pause after a failure doubles, so many times at most. */
static const usec_t PAUSE = USEC_PER_SEC;
enum { DOUBLINGS = 5 };

bool password_copy_concerns(const struct slots_look *l, int node)
{
    BUG_ON(node < 0 || node >= l->view->n_nodes);
    const struct view_node *n = &l->view->nodes[node];
    if (node == l->primary || n->found)
        return false;
    return n->health.reason == HEALTH_AUTH ||
           (n->health.verdict == HEALTH_OK && n->obs.role == ROLE_REPLICA &&
            l->of[node]->server.copied_password);
}

bool password_copy_next(struct password_copy *p, const struct slots_look *l, int node,
                        uint64_t login_stamp)
{
    const struct view_node *n = &l->view->nodes[node];
    /* A replica with another history streams for a moment at each of its retries. */
    if (n->obs.streaming && n->health.reason != HEALTH_AUTH && view_may(n, MARK_TESTIFY))
        p->silent_since = 0;
    else if (!p->silent_since)
        p->silent_since = l->now;
    if (p->running)
        return false;
    const bool cut_off = p->silent_since && l->now - p->silent_since >= CUT_OFF_AFTER;
    if (login_stamp != p->login_stamp || n->obs.postmaster_start != p->postmaster_start ||
        (cut_off && !p->cut_off))
        *p = (struct password_copy){.login_stamp = login_stamp,
                                    .postmaster_start = n->obs.postmaster_start,
                                    .silent_since = p->silent_since};
    p->cut_off = cut_off;
    p->running = !p->settled && l->now >= p->not_before;
    return p->running;
}

void password_copy_ended(struct password_copy *p, enum node_result result, usec_t now)
{
    p->running = false;
    /* A program that does not know the action refuses it. */
    p->settled = result == NODE_RESULT_DONE || result == NODE_RESULT_REFUSED;
    p->not_before = now + (PAUSE << (p->failures < DOUBLINGS ? p->failures : DOUBLINGS));
    p->failures += result != NODE_RESULT_DONE && p->failures <= DOUBLINGS;
}
