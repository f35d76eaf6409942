#include "cluster_dry_run.h"

#include "cluster_quorum.h"
#include "replication/base/str.h"

static bool old_primary_returns(const struct cluster *c, const struct failover_request *r)
{
    const struct failover_conf *f = &c->failover_conf;
    return r->kind == FAILOVER_SWITCHOVER && (c->policy.failover.step_down != STEP_DOWN_OFF ||
                                              f->demote_command[0] || f->rejoin_command[0]);
}

void cluster_dry_run_warn(const struct cluster *c, const struct failover_request *r, int next,
                          struct strbuf *out)
{
    if (next < 0)
        return;
    const struct zones_facts facts = cluster_quorum_facts(c);
    const struct view_node *n = &c->view.nodes[next];
    const char *names = n->obs.synchronous_standby_names;
    const int primary = cluster_last_primary(c);
    const bool moves = view_is_remote(&c->view, primary, next);
    if (moves)
        strbuf_addf(out,
                    "the site of %s would become the active one, and that of %s a standby site\n",
                    n->name, cluster_node_name(c, primary));
    if (r->kind == FAILOVER_UNPLANNED && (!c->policy.quorum.k || r->accept_loss))
        strbuf_adds(out, "warning: commits may be lost, also beyond the bytes below, which count "
                         "from the last position that tanist saw\n");
    if (!c->policy.quorum.k && *names && !quorum_text_is_ours(names))
        strbuf_addf(out, "warning: commits would wait for the synchronous_standby_names of %s\n",
                    n->name);
    if ((moves || !old_primary_returns(c, r)) && zones_commits_wait(&facts, next, 0))
        strbuf_addf(out, "warning: commits would wait, as too few replicas stream for %s\n",
                    n->name);
    if (c->nodes[next]->logins.refusal.scope != REFUSES_NONE)
        strbuf_addf(out, "warning: %s refuses sessions of database %s: %s\n", n->name,
                    c->nodes[next]->logins.database, c->nodes[next]->logins.error);
}

void cluster_dry_run_finish(struct cluster *c, const struct cluster_dry_run *plan)
{
    const struct cluster_dry_run_check *check = &c->checks.dry_run;
    if (check->start && plan->primary >= 0 && plan->next >= 0)
        check->start(check->arg, c, plan);
    else
        plan->done(plan->arg, &(struct err){0}, plan->text);
}
