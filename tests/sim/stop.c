/* node_command's stop of a primary in a switchover, and its start afterwards: the model, and the
 * rule that concerns them. */
#include "sim.h"

/* The shutdown checkpoint reaches the replicas that are connected, unless their walsenders end first. Returns where it begins. */
static lsn_t shut_down(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    const lsn_t checkpoint = n->flush;
    const bool sent = s->script.scenario || !sim_chance(s, 15);
    n->stop_checkpoint = checkpoint;
    n->flush += SIM_CHECKPOINT_BYTES;
    for (int j = 0; sent && j < s->n_nodes; j++) {
        struct sim_node *r = &s->nodes[j];
        if (r->upstream == i && r->streaming && r->up && !r->frozen && !s->cut[i][j] &&
            !s->cut[j][i])
            r->flush = r->receive = n->flush;
    }
    sim_pg_crash(s, i);
    n->recovery = n->stopped = true;
    n->use_slot = false;
    n->replay = n->flush;
    n->upstream = -1;
    n->app = 0;
    sim_trace(s, "node %d is stopped", i);
    return checkpoint;
}

lsn_t sim_stop_primary(struct sim *s, int i)
{
    struct sim_node *n = &s->nodes[i];
    const uint32_t how = s->healed || s->script.scenario ? 9 : sim_below(s, 10);
    if (!n->up || n->starting || n->recovery || how == 0)
        return 0;
    if (how > 2)
        return shut_down(s, i);
    /* A slow stop refuses connections meanwhile. A late one has not reached the server yet. */
    if (how == 1) {
        sim_pg_crash(s, i);
        n->up = n->starting = n->stopping = true;
    }
    sim_push(s, (usec_t)sim_below(s, 20000) * SIM_MS,
             (struct sim_event){.kind = SIM_EV_STOP, .a = i, .id = n->incarnation});
    return 0;
}

bool sim_stop_undo(struct sim *s, int i, int primary)
{
    struct sim_node *n = &s->nodes[i];
    if ((!s->healed && !s->script.scenario && sim_chance(s, 10)) || (n->recovery && !n->stopped))
        return false;
    if (primary >= 0 && !n->stopped)
        return false;
    if (n->stopping)
        sim_pg_crash(s, i);
    n->recovery = n->use_slot = primary >= 0;
    n->read_only = n->read_only && !n->recovery;
    n->upstream = primary;
    sim_pg_start(s, i);
    return true;
}

void sim_stop_event(struct sim *s, const struct sim_event *ev)
{
    const struct sim_node *n = &s->nodes[ev->a];
    if (ev->id == n->incarnation && (n->stopping || (!n->frozen && !s->healed)))
        (void)shut_down(s, ev->a);
    if (s->healed)
        sim_pg_start(s, ev->a);
}

void sim_stop_check_promote(struct sim *s, const struct sim_daemon *d, int node)
{
    const struct failover *f = &d->cluster->failover;
    if (f->stop == STOP_NONE)
        return;
    const struct sim_node *old = &s->nodes[f->old_writer];
    if (old->recovery && !sim_pg_has(&s->nodes[node], old->branch, old->flush))
        sim_check_fail(s, "a primary that a switchover has stopped needs no rewind",
                       "node %d lacks the end of node %d", node, f->old_writer);
}
