/* What the files of decide() share. Pure. */
#ifndef TANIST_CORE_DECIDE_PRIVATE_H
#define TANIST_CORE_DECIDE_PRIVATE_H

#include <string.h>

#include "decide.h"

/* What the rules look at, gathered once. */
struct scene {
    const struct view *v;
    const struct decide_memory *m;
    uint64_t system_identifier; /* 0: unknown or disputed */
    uint32_t newest;            /* newest timeline of our nodes */
    int announced;              /* index, or -1 */
    uint64_t claims;            /* answering primaries of our cluster */
    bool all_asked;             /* every node has a verdict */
};

static inline bool decide_answers(const struct view_node *n)
{
    return n->health.verdict == HEALTH_OK || n->health.verdict == HEALTH_SUSPECT;
}

/* Returns true if the node was sent a promotion whose result is unknown. */
static inline bool decide_is_target(const struct decide_memory *m, const struct view_node *n)
{
    return strcmp(m->target, n->name) == 0;
}

/* Returns the scene, which borrows v and m. */
struct scene decide_scene(const struct view *v, const struct decide_memory *m,
                          const struct decide_policy *p);
/* Returns the nodes whose system identifier may be the cluster's. */
uint64_t decide_identifying(const struct view *v);

/* Returns the one claim on the highest timeline above `above`; -1 if there is none; -2 if two share that timeline and neither was
 * promoted by us. */
int decide_newest_claim(const struct scene *s, uint64_t claims, uint32_t above);
/* Returns another node that was promoted by us (an interrupted run) or by somebody else, and must be adopted although the
 * announced primary still claims on timeline `than`; -1 if there is none. */
int decide_successor_beside(const struct scene *s, const struct decide_policy *p, uint32_t than);
/* Returns the node to adopt when the announced primary does not serve (`demoted`: it answers as a replica); -1 if there is none;
 * -2 if there are several. */
int decide_successor_after(const struct scene *s, const struct decide_policy *p, bool demoted);

/* Returns true while a replica may still veto a failover. */
bool decide_veto_pending(const struct view *v, int primary, const struct decide_policy *p,
                         usec_t now);

#endif
