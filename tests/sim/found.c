/* A node that was found by a name (discover = on): somebody else points it at the primary, and tanist only reads from it. */
#include <string.h>

#include "replication/core/decide/discovery.h"
#include "sim.h"

void sim_found_make_last(struct sim *s)
{
    s->found = s->n_nodes - 1;
    struct view_node *n = &s->names.nodes[s->found];
    n->found = s->bug != SIM_BUG_TRUSTS_FOUND;
    n->promotable = !n->found;
    if (n->found)
        discovery_name(SIM_FOUND_SECTION, SIM_FOUND_ADDRESS, n->name);
}

/* By a generator of its own, so that the other seeds keep their runs. The quorum must be possible without the node. */
void sim_found_init(struct sim *s)
{
    struct prng prng;
    prng_init(&prng, s->seed ^ UINT64_C(0x666f756e645f6e64));
    s->found = -1;
    if (s->n_nodes >= 3 && s->n_nodes - 2 >= s->quorum.k && prng_below(&prng, 5) == 0)
        sim_found_make_last(s);
}

void sim_found_follow(struct sim *s)
{
    const int primary = s->check.newest_writer;
    if (s->found < 0 || primary < 0 || !s->nodes[s->found].recovery || primary == s->found ||
        s->nodes[s->found].upstream == primary)
        return;
    s->nodes[s->found].upstream = primary;
    s->nodes[s->found].streaming = false;
}

void sim_found_check_order(struct sim *s, const struct failover_effect *fx)
{
    if (s->found >= 0 && (fx->node == s->found || fx->to == s->found))
        sim_check_fail(s, "a found node is never promoted or changed", "%s of node %d, to %d",
                       failover_effect_name(fx->kind), fx->node, fx->to);
}

void sim_found_check_state(struct sim *s)
{
    const struct decide_memory *m = sim_record(s);
    const struct quorum_record *records[] = {&m->quorum, &m->plan};
    if (s->found < 0)
        return;
    if (s->check.newest_writer == s->found && s->mode != FAILOVER_FOLLOW)
        sim_check_fail(s, "a found node gets writes only in follow mode", "node %d", s->found);
    for (size_t r = 0; r < ARRAY_LEN(records); r++)
        for (int i = 0; i < records[r]->n; i++)
            for (int k = 0; k < records[r]->c[i].n; k++)
                if (view_find(&s->names, records[r]->c[i].members[k]) == s->found)
                    sim_check_fail(s, "a found node is in no quorum", "node %d", s->found);
}
