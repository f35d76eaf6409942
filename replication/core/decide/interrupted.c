#include "interrupted.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

void interrupted_note(struct interrupted *cmd, const struct view *v, const struct decide_memory *m)
{
    BUG_ON(cmd->n_nodes != 0);
    (void)str_copy(cmd->primary, sizeof(cmd->primary), m->writer);
    cmd->timeline = m->timeline;
    for (const struct view_node *n = v->nodes; n < v->nodes + v->n_nodes; n++) {
        if (n->found || !n->seen || n->health.verdict == HEALTH_DOWN)
            continue;
        (void)str_copy(cmd->nodes[cmd->n_nodes].name, TOPO_NAME_MAX, n->name);
        cmd->nodes[cmd->n_nodes++].incarnation = n->obs.postmaster_start;
    }
}

/* A second restart of a replica holds no write, so the roll begins again. After the primary's step it is only awaited. */
static enum interrupted_verdict judge_roll(const struct interrupted *cmd, const struct view *v,
                                           const struct decide_memory *m, bool switched)
{
    bool primary_restarted = false, replicas_restarted = true, all_back = true;
    for (int k = 0; k < cmd->n_nodes; k++) {
        const int i = view_find(v, cmd->nodes[k].name);
        if (i < 0)
            continue;
        const struct view_node *n = &v->nodes[i];
        const bool restarted = n->obs.postmaster_start != cmd->nodes[k].incarnation;
        if (strcmp(n->name, cmd->primary) == 0)
            primary_restarted = restarted;
        else
            replicas_restarted &= restarted;
        all_back &= n->health.verdict == HEALTH_OK &&
                    (n->obs.streaming || n->obs.delayed || strcmp(n->name, m->writer) == 0);
    }
    if (!switched && !primary_restarted)
        return INTERRUPTED_REPEAT;
    if (!replicas_restarted)
        return INTERRUPTED_OVERTAKEN;
    return primary_restarted && all_back ? INTERRUPTED_DONE : INTERRUPTED_WAIT;
}

enum interrupted_verdict interrupted_judge(const struct interrupted *cmd, const struct view *v,
                                           const struct decide_memory *m, bool serves)
{
    BUG_ON(!cmd->timeline);
    const int primary = view_find(v, m->writer);
    const bool replaced = strcmp(m->writer, cmd->primary) != 0;
    const bool switched = replaced || m->timeline != cmd->timeline;
    if (!serves || primary < 0 || v->nodes[primary].health.verdict != HEALTH_OK)
        return cmd->kind == INTERRUPTED_FAILOVER && !switched ? INTERRUPTED_REPEAT
                                                              : INTERRUPTED_WAIT;
    if (cmd->kind == INTERRUPTED_ROLL)
        return judge_roll(cmd, v, m, switched);
    if (!switched && cmd->kind == INTERRUPTED_SWITCHOVER)
        return INTERRUPTED_REPEAT;
    return replaced && (!cmd->named[0] || strcmp(cmd->named, m->writer) == 0)
               ? INTERRUPTED_DONE
               : INTERRUPTED_OVERTAKEN;
}

bool interrupted_may_repeat(bool is_failover, uint32_t timeline, const struct decide_memory *m,
                            enum decide_verdict verdict)
{
    BUG_ON(!timeline);
    if (m->timeline != timeline)
        return false;
    if (!is_failover)
        return verdict == DECIDE_STEADY;
    /* No primary serves, and the leader has no successor of its own. */
    return verdict == DECIDE_DOWN_MANUAL || verdict == DECIDE_DOWN_PLANNED ||
           verdict == DECIDE_DOWN_QUORUM || verdict == DECIDE_DOWN_TOO_SOON ||
           verdict == DECIDE_DOWN_NO_CANDIDATE || verdict == DECIDE_DEMOTED ||
           verdict == DECIDE_CONFLICT;
}
