/* Which nodes belong to the cluster, and which of them claim to be its primary. */
#include "decide_private.h"

#include "alias.h"

/* Configured nodes come first. */
static bool has_only_found(const struct view *v)
{
    return v->n_nodes > 0 && v->nodes[0].found;
}

uint64_t decide_identifying(const struct view *v)
{
    uint64_t bits = 0;
    for (int i = 0; i < v->n_nodes; i++)
        if (v->nodes[i].seen && (!v->nodes[i].found || has_only_found(v)))
            bits |= BIT(i);
    return bits;
}

uint64_t decide_common_identifier(const struct view *v)
{
    const uint64_t voters = decide_identifying(v);
    uint64_t best = 0;
    int best_votes = 0;
    bool tie = false;
    for (int i = 0; i < v->n_nodes; i++) {
        if (!(voters & BIT(i)))
            continue;
        uint64_t id = v->nodes[i].obs.system_identifier;
        int votes = 0;
        for (int j = 0; j < v->n_nodes; j++)
            votes += (voters & BIT(j)) && v->nodes[j].obs.system_identifier == id;
        /* A name can have any number of addresses of another cluster, so a majority of found nodes proves nothing. */
        if (has_only_found(v) && best && id != best)
            return 0;
        if (votes == best_votes && id != best)
            tie = true;
        if (votes > best_votes) {
            best = id;
            best_votes = votes;
            tie = false;
        }
    }
    return tie ? 0 : best;
}

struct scene decide_scene(const struct view *v, const struct decide_memory *m,
                          const struct decide_policy *p)
{
    /* A found primary cannot be fenced or given a quorum, so only another manager can have it take writes. */
    const bool found_may_write = p->mode == FAILOVER_FOLLOW;
    struct scene s = {.v = v, .m = m, .all_asked = !(v->looking && found_may_write)};
    s.system_identifier = m->system_identifier ? m->system_identifier : decide_common_identifier(v);
    s.announced = m->writer[0] ? view_find(v, m->writer) : -1;
    s.newest = m->timeline;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        const bool may_write = !n->found || found_may_write;
        if (n->health.verdict == HEALTH_UNKNOWN && may_write)
            s.all_asked = false;
        if (!view_of_cluster(n, s.system_identifier))
            continue;
        if (n->timeline > s.newest)
            s.newest = n->timeline;
        if (decide_answers(n) && n->obs.role == ROLE_PRIMARY && may_write)
            s.claims |= BIT(i);
    }
    s.claims = alias_unique(v, s.claims, s.announced);
    return s;
}
