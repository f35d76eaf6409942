#include "minimum_lsn.h"

#include <stdio.h>
#include <sys/param.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "sync_standbys.h"

lsn_t minimum_lsn_of(const struct minimum_lsn *known, const struct decide_memory *m)
{
    BUG_ON(!known);
    const bool current = known->timeline == m->timeline && known->incarnation == m->writer_start;
    return current && m->quorum.n ? known->lsn : 0;
}

static void raise_minimum(struct view *v, const struct decide_memory *m, lsn_t lsn)
{
    if (lsn > minimum_lsn_of(&v->minimum, m))
        v->minimum = (struct minimum_lsn){
            .timeline = m->timeline, .incarnation = m->writer_start, .lsn = lsn};
}

void minimum_lsn_update(struct view *v, const struct decide_memory *m,
                        const struct minimum_lsn *reported)
{
    const int primary = m->quorum.n ? view_find(v, m->writer) : -1;
    if (primary < 0)
        return;
    if (reported)
        raise_minimum(v, m, minimum_lsn_of(reported, m));
    const struct observation *o = &v->nodes[primary].obs;
    if (v->peers_of != primary || o->role != ROLE_PRIMARY || o->timeline != m->timeline ||
        o->postmaster_start != m->writer_start)
        return;
    /* A restart that has kept the position gives nothing up. */
    if (v->minimum.timeline == m->timeline && v->minimum.lsn <= acknowledged_before_start(o))
        raise_minimum(v, m, v->minimum.lsn);
    struct sync_standbys standbys;
    sync_standbys_of(o->synchronous_standby_names, &v->peers, true, &standbys);
    raise_minimum(v, m, MIN(standbys.confirmed, o->flush_lsn));
}

bool minimum_lsn_is_met(const struct view *v, const struct decide_memory *m, int node)
{
    BUG_ON(node < 0 || node >= v->n_nodes);
    return view_position(v, node) >= minimum_lsn_of(&v->minimum, m);
}

uint64_t minimum_lsn_unmet(const struct view *v, const struct decide_memory *m)
{
    const int primary = view_find(v, m->writer);
    uint64_t sources = ~view_remote(v, primary);
    for (int k = 0; k < m->quorum.n; k++)
        sources |= quorum_members(&m->quorum.c[k], v);
    sources &= view_ready(v, primary);
    uint64_t lacking = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        if (!minimum_lsn_is_met(v, m, i))
            lacking |= BIT(i);
        else if ((sources & BIT(i)) && view_of_cluster(&v->nodes[i], m->system_identifier) &&
                 v->nodes[i].timeline >= m->timeline)
            return 0;
    }
    return lacking;
}

void minimum_lsn_encode(const struct minimum_lsn *known, char out[MINIMUM_LSN_TEXT_MAX])
{
    snprintf(out, MINIMUM_LSN_TEXT_MAX, "%u %lld %llu", known->timeline,
             (long long)known->incarnation, (unsigned long long)known->lsn);
}

struct minimum_lsn minimum_lsn_decode(const char *text)
{
    uint64_t n[3];
    if (!str_to_u64s(text, n, ARRAY_LEN(n)) || n[0] > UINT32_MAX || n[1] > INT64_MAX)
        return (struct minimum_lsn){0};
    return (struct minimum_lsn){
        .timeline = (uint32_t)n[0], .incarnation = (int64_t)n[1], .lsn = n[2]};
}
