#include "site_takeover.h"

#include <string.h>

#include "history.h"
#include "history_change.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sites.h"

bool site_takeover_is_pending(const struct decide_memory *m)
{
    return history_of_abandoned_primary(m) != NULL;
}

bool site_takeover_keeps_promise(const struct view *v, const struct decide_memory *m, int candidate)
{
    BUG_ON(!site_takeover_is_pending(m));
    const lsn_t promised = history_of_abandoned_primary(m)->lsn;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (view_may(n, MARK_TESTIFY) && (n->health.verdict != HEALTH_OK || n->obs.unread_wal ||
                                          view_position(v, i) >= promised))
            return view_position(v, candidate) >= promised;
    }
    return true;
}

/* Returns a node of the active site, or of the one that is taking over. */
static int active_node(const struct view *v, const struct decide_memory *m)
{
    for (int i = 0; i < v->n_nodes && site_takeover_is_pending(m); i++)
        if (view_may(&v->nodes[i], MARK_TESTIFY) && !v->nodes[i].found)
            return i;
    return view_find(v, m->writer);
}

/* A replica of the active site counts only if a leader may promote it. */
static bool is_working(const struct view *v, int active, int i, bool may_promote)
{
    const struct view_node *n = &v->nodes[i];
    if (n->found || !view_may(n, MARK_TESTIFY))
        return false;
    if (n->health.verdict == HEALTH_DOWN)
        return false;
    if (view_is_remote(v, active, i))
        return n->obs.role == ROLE_PRIMARY && !n->obs.read_only;
    return n->obs.role != ROLE_REPLICA || may_promote;
}

/* Returns true if replica i has just received a message from the site of `active`. */
static bool receives_from(const struct site_takeover *t, const struct view *v, int active, int i)
{
    const struct observation *o = &v->nodes[i].obs;
    const int from = view_upstream(v, i);
    return from >= 0 && !view_is_remote(v, active, from) && o->message_age_known &&
           v->nodes[from].health.verdict == HEALTH_DOWN &&
           t->now - (o->received_at - o->message_age) <= t->policy->veto_fresh;
}

static int refuse_beside(const struct site_takeover *t, const struct view *v,
                         const struct decide_memory *m, struct err *e)
{
    const int active = active_node(v, m);
    if (active < 0)
        return err_set(e, ERR_REFUSED, "this tanist has never known a primary: use another member");
    const bool is_own = !view_is_remote(v, active, t->node);
    bool works = is_own && t->can_decide;
    const bool may_promote = t->can_decide || site_takeover_is_pending(m);
    int node = -1;
    for (int i = 0; i < v->n_nodes; i++)
        if (view_is_remote(v, t->node, i) && is_working(v, active, i, may_promote) &&
            (node < 0 || v->nodes[i].obs.role == ROLE_PRIMARY))
            node = i;
        else if (!is_own && receives_from(t, v, active, i) && node < 0)
            node = view_upstream(v, i);
    if ((works || node >= 0) && site_takeover_is_pending(m))
        return err_set(e, ERR_REFUSED, "site %s is taking over already: see tanist status",
                       sites_name(v, active));
    if (works)
        return err_set(e, ERR_REFUSED, "site %s is the active one already", sites_name(v, active));
    if (node < 0)
        return 0;
    return err_set(e, ERR_REFUSED,
                   "site %s is not lost: %s is not down. Use tanist site move, or stop the servers "
                   "of that site first",
                   sites_name(v, node), v->nodes[node].name);
}

/* The site may lack the newest timeline, or have a primary from a move that was not recorded. */
static int choose(const struct site_takeover *t, const struct view *v,
                  const struct decide_memory *m, struct err *e)
{
    struct candidate_list list;
    char text[ERR_TEXT_MAX];
    struct strbuf why;
    const int announced = site_takeover_is_pending(m) ? -1 : view_find(v, m->writer);
    const struct candidate_rules rules = {.system_identifier = m->system_identifier,
                                          .writer = announced,
                                          .named = -1,
                                          .accept_loss = true,
                                          .force = true};
    const int best = candidate_rank(v, &rules, &list);
    strbuf_init(&why, text, sizeof(text));
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (view_is_remote(v, t->node, i))
            continue;
        if ((i == announced && n->health.verdict == HEALTH_OK && n->obs.role == ROLE_PRIMARY) ||
            (list.reason[i] == CANDIDATE_NOT_REPLICA && view_may(n, MARK_SERVE) &&
             view_of_cluster(n, m->system_identifier) && n->timeline > m->timeline))
            return i;
        strbuf_addf(&why, "; %s %s", n->name, candidate_reason_text(list.reason[i]));
    }
    if (best < 0)
        err_set(e, ERR_REFUSED,
                "site %s has no node to promote%s. Start or repair one; tanist site takeover "
                "starts stopped ones",
                sites_name(v, t->node), text);
    return best;
}

static void record_choice(const struct view *v, int best, struct decide_memory *m)
{
    const struct view_node *n = &v->nodes[best];
    const bool promoted = n->obs.role == ROLE_PRIMARY;
    const bool announced = strcmp(n->name, m->writer) == 0;
    if (view_is_remote(v, view_find(v, m->target), best))
        m->target[0] = '\0';
    /* No failover would replace the site's own last primary if that runs as a replica. */
    if (!promoted && !site_takeover_is_pending(m))
        (void)str_copy(m->demoted, sizeof(m->demoted), m->writer);
    if (promoted && !announced && strcmp(m->target, n->name) != 0) {
        (void)str_copy(m->target, sizeof(m->target), n->name);
        m->plan.n = 0;
    } else if (n->timeline != m->timeline && (promoted ? announced : site_takeover_is_pending(m))) {
        /* An unfinished takeover may have replaced the timeline of a site that keeps its primary. */
        m->timeline = n->timeline;
        decide_set_lsn(m, view_position(v, best));
    }
    history_record_kept(m, promoted ? history_shared(v, best, m->timeline)
                                    : view_position_within(v, best, m->timeline));
}

int site_takeover_plan(const struct site_takeover *t, struct view *v, struct decide_memory *m,
                       struct err *e)
{
    BUG_ON(t->node < 0 || t->node >= v->n_nodes);
    history_mark_nodes(v, m);
    if (!t->assumes_loss && refuse_beside(t, v, m, e) != 0)
        return -1;
    m->writer_lsn = history_acknowledged(v, m);
    history_abandon_others(m, v, t->node);
    const int best = choose(t, v, m, e);
    if (best < 0 || sites_check_quorum(v, &t->policy->quorum, best, true, e) != 0)
        return -1;
    history_abandon_newer(m, v, best);
    record_choice(v, best, m);
    return best;
}
