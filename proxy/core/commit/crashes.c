#include "crashes.h"

#include "replication/base/bug.h"
#include "replication/core/topology.h"

void crashes_add(struct crashes *all, struct crash crash)
{
    BUG_ON(crash.node < 0 || crash.node >= UINT8_MAX);
    if (crash.sign == CRASH_NONE)
        return;
    /* The allowed time grows with the first run: a statement that needs minutes to exhaust one
     * server needs about as long for the next. */
    const bool soon = crash.ran <= CRASHES_WITHIN + 2 * all->ran;
    const bool same = all->last.node == crash.node + 1;
    if (!soon)
        all->before = (struct crash_suspect){0};
    else if (!same)
        all->before = all->last;
    all->last = (struct crash_suspect){.incarnation = crash.incarnation,
                                       .node = (uint8_t)(crash.node + 1),
                                       .silent = crash.sign == CRASH_SILENT,
                                       .crashed = crash.sign == CRASH_WARNED ||
                                                  crash.sign == CRASH_REPORTED ||
                                                  (same && soon && all->last.crashed)};
    all->ran = crash.ran;
}

static void observe(struct crash_suspect *s, const struct topology *t)
{
    if (!t || s->node == 0 || s->node > t->n_nodes)
        return;
    const struct topo_node *n = &t->nodes[s->node - 1];
    s->crashed |=
        n->stopped || (s->incarnation && n->incarnation && n->incarnation != s->incarnation);
}

void crashes_observe(struct crashes *all, const struct topology *t)
{
    observe(&all->before, t);
    observe(&all->last, t);
}

static bool may_have_crashed(const struct crash_suspect *s)
{
    return s->node != 0 && (s->crashed || !s->silent);
}

bool crashes_are_unproven(const struct crashes *all)
{
    return may_have_crashed(&all->before) && may_have_crashed(&all->last) &&
           !crashes_stop_read(all);
}
