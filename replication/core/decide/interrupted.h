/* What becomes of a switchover, failover or roll whose leader was lost before it answered. Pure.
 *
 * The next leader first finishes or undoes the recorded steps. The command is then judged by its result, and is given again only to
 * the primary for which it was meant. So it never switches twice. */
#ifndef TANIST_CORE_INTERRUPTED_H
#define TANIST_CORE_INTERRUPTED_H

#include "decide.h"

enum interrupted_kind { INTERRUPTED_SWITCHOVER = 1, INTERRUPTED_FAILOVER, INTERRUPTED_ROLL };

struct interrupted {
    enum interrupted_kind kind;
    /* The node that the operator has named, or empty. */
    char named[TOPO_NAME_MAX];
    /* The rest is the cluster when the command was given. `nodes` are the configured ones that answered. */
    char primary[TOPO_NAME_MAX];
    uint32_t timeline;
    int n_nodes;
    struct {
        char name[TOPO_NAME_MAX];
        int64_t incarnation;
    } nodes[TOPO_NODES_MAX];
};

enum interrupted_verdict {
    INTERRUPTED_WAIT = 1,
    INTERRUPTED_REPEAT,
    INTERRUPTED_DONE,
    /* The primary has changed, restarted or returned, and that is not what was asked for. */
    INTERRUPTED_OVERTAKEN
};

/* Notes the cluster in `cmd`, before the command is given. */
void interrupted_note(struct interrupted *cmd, const struct view *v, const struct decide_memory *m);
/* For the member that has the command. `serves`: it publishes the primary of m. */
enum interrupted_verdict interrupted_judge(const struct interrupted *cmd, const struct view *v,
                                           const struct decide_memory *m, bool serves);
/* For the leader, whose record may be newer. Returns true if a command that was given on `timeline` may run again now. */
bool interrupted_may_repeat(bool is_failover, uint32_t timeline, const struct decide_memory *m,
                            enum decide_verdict verdict);

#endif
