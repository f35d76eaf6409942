#include "term.h"

#include <string.h>

#include "replication/base/str.h"

static struct topo_term *push(struct topology *t)
{
    if (t->n_terms == TOPO_TERMS_MAX) {
        memmove(t->terms, t->terms + 1, (TOPO_TERMS_MAX - 1) * sizeof(t->terms[0]));
        t->n_terms--;
    }
    struct topo_term *n = &t->terms[t->n_terms++];
    *n = (struct topo_term){0};
    return n;
}

/* Its history says that the timeline before ended exactly where the candidate was when it was asked: so there was nothing
 * between the question and the promotion. */
static bool is_exact(const struct topology *t, const struct term_fork *f)
{
    return t->lineage_known && t->n_forks > 0 && f->replayed != 0 &&
           t->forks[t->n_forks - 1].end == f->replayed;
}

/* Was there another writer between the last one that we know and this one? */
static bool skips(const struct topology *t, const struct topo_term *last, uint32_t timeline)
{
    if (t->lineage_known && t->n_forks > 0)
        return t->forks[t->n_forks - 1].timeline != last->timeline;
    return timeline != last->timeline + 1;
}

/* Returns since when the node of the last term has been watched, or 0. The watch must last until now, because the new term may have
 * begun at any time before. */
static usec_t watched(const struct term_known *k, const struct topo_term *last)
{
    const int i = view_find(k->view, last->node);
    if (i < 0 || k->now - k->view->nodes[i].watched_to > VIEW_GAP)
        return 0;
    /* A life that began and ended between two snapshots was seen, but has no term. */
    if (k->view->nodes[i].restarts != last->restarts)
        return 0;
    /* Only its replicas have seen its last life. */
    if (k->view->nodes[i].ran_unseen_at > k->view->nodes[i].health.last_ok)
        return 0;
    return k->view->nodes[i].watched_from;
}

/* What a promotion has told is kept, and a leader repeats it with each announcement of that node. It says nothing of a later
 * timeline of the same node, which a restore has begun. */
static bool began_by_promotion(const struct term_fork *f, const struct topo_term *last,
                               const char *node)
{
    return last && f->frontier && strcmp(f->node, node) == 0 && strcmp(last->node, node) != 0;
}

static void begin(const struct topology *prev, const struct term_known *k, struct topology *out,
                  int node)
{
    const struct topo_term *last = out->n_terms ? &prev->terms[prev->n_terms - 1] : NULL;
    const struct topo_node *n = &out->nodes[node];
    const bool again = last && strcmp(last->node, n->name) == 0 && last->timeline == n->timeline;
    const int was = last ? topology_find(prev, last->node) : -1;
    struct topo_term *t = push(out);
    (void)str_copy(t->node, sizeof(t->node), n->name);
    t->timeline = n->timeline;
    t->incarnation = n->incarnation;
    t->restarts = k->view->nodes[node].restarts;
    t->by = k->now;
    t->watched = last && !again && !skips(out, last, n->timeline) ? watched(k, last) : 0;
    if (again) {
        /* The earlier life answered a question that was sent then; this one began later. */
        if (was >= 0 && prev->nodes[was].incarnation == last->incarnation)
            t->after = prev->nodes[was].replay_at;
        /* A primary that has been replaced is not compared with its past, and may be a snapshot. */
        if (k->view->acknowledged.timeline <= n->timeline)
            t->frontier = k->view->nodes[node].obs.start_xid;
        t->exact = true;
    } else if (began_by_promotion(k->fork, last, n->name)) {
        t->after = k->fork->at;
        t->frontier = k->fork->frontier;
        t->exact = is_exact(out, k->fork);
    }
}

void term_follow(const struct topology *prev, const struct term_known *k, struct topology *out)
{
    memcpy(out->terms, prev->terms, sizeof(out->terms));
    out->n_terms = prev->n_terms;
    const struct topo_term *last = prev->n_terms ? &prev->terms[prev->n_terms - 1] : NULL;
    /* The next writer does not descend from a server that was set back, so its first id proves nothing. */
    const int of = last ? view_find(k->view, last->node) : -1;
    if (of >= 0 && (!view_may(&k->view->nodes[of], MARK_TESTIFY) ||
                    k->view->acknowledged.state == ACKNOWLEDGED_SET_BACK))
        out->terms[out->n_terms - 1].frontier = 0;
    /* Without a writer the last one may be watched as it comes back; it is not the writer before its term has begun. */
    const int node = out->writer >= 0 ? out->writer : last ? topology_find(out, last->node) : -1;
    if (node < 0)
        return;
    const struct topo_node *n = &out->nodes[node];
    if (n->role != ROLE_PRIMARY || n->incarnation == 0)
        return;
    if (last && strcmp(last->node, n->name) == 0 && last->timeline == n->timeline &&
        last->incarnation == n->incarnation)
        return;
    begin(prev, k, out, node);
}
