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

static uint64_t members_of(const struct view *v, const struct decide_memory *m)
{
    uint64_t members = 0;
    for (int k = 0; k < m->quorum.n; k++)
        members |= quorum_members(&m->quorum.c[k], v);
    return members;
}

/* Replicas that overlap every quorum cannot all lack a commit that has waited for one. */
static void judge_exposed(struct view *v, const struct decide_memory *m)
{
    struct exposed *e = &v->exposed;
    const uint64_t members = e->list.at ? members_of(v, m) : 0;
    uint64_t lacking = 0;
    for (int i = 0; i < v->n_nodes; i++) {
        const struct view_node *n = &v->nodes[i];
        if (!(members & BIT(i)) || n->exposed.list_at != e->list.at ||
            !view_of_cluster(n, m->system_identifier) || !view_may(n, MARK_TESTIFY))
            continue;
        if (n->exposed.verdict == EXPOSED_HAS_ALL) {
            raise_minimum(v, m, MIN(n->exposed.replayed, e->list.lsn));
            exposed_dismiss(e);
            return;
        }
        lacking |= n->exposed.verdict == EXPOSED_LACKS_SOME ? BIT(i) : 0;
    }
    if (lacking && quorum_revoked(&m->quorum, v, lacking)) {
        e->lacked = e->list.lsn;
        raise_minimum(v, m, e->lacked);
    }
}

void minimum_lsn_update(struct view *v, const struct decide_memory *m,
                        const struct minimum_lsn *reported)
{
    const int primary = m->quorum.n ? view_find(v, m->writer) : -1;
    exposed_follow(&v->exposed, primary < 0 ? "" : m->writer, m->timeline);
    if (primary < 0)
        return;
    judge_exposed(v, m);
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
    const struct exposed *e = &v->exposed;
    const bool is_listed = m->quorum.n && e->timeline == m->timeline;
    return view_position(v, node) >=
           MAX(minimum_lsn_of(&v->minimum, m), is_listed ? e->list.lsn : 0);
}

uint64_t minimum_lsn_unmet(const struct view *v, const struct decide_memory *m)
{
    const int primary = view_find(v, m->writer);
    const uint64_t sources = (~view_remote(v, primary) | members_of(v, m)) & view_ready(v, primary);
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
