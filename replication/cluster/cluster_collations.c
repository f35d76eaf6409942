#include "cluster_collations.h"

#include "cluster_state.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"

static const char NOTE[] = "collations";

const struct collation_answer *cluster_collations_answer(const struct cluster *c, int node)
{
    BUG_ON(node < 0 || node >= c->n_nodes);
    const struct collation_answer *a = &c->nodes[node]->probe.collations;
    const struct view_node *n = &c->view.nodes[node];
    return n->seen && a->incarnation && a->incarnation == n->obs.postmaster_start ? a : NULL;
}

struct collation_comparison cluster_collations_compare(const struct cluster *c, int node)
{
    static const struct collation_versions none;
    const struct cluster_collations *s = &c->collations;
    const struct collation_answer *a = cluster_collations_answer(c, node);
    const struct collation_versions *own = a ? &a->versions : &none;
    const unsigned here = collation_versions_known(own);
    const unsigned there = collation_versions_known(&s->record.primary);
    const unsigned needed =
        here | there | (c->checks.collations.libc_database[0] ? 1U << COLLATION_LIBC : 0);
    /* After a first start without a primary, there are no versions to compare with. */
    const bool has_primary = s->record.serial || c->topo.writer >= 0;
    if (!has_primary || !view_of_cluster(&c->view.nodes[node], c->memory.system_identifier))
        return (struct collation_comparison){0};
    return (struct collation_comparison){
        .differ =
            collation_versions_differ(own, &s->record.primary, c->conf.equal_collation_versions),
        .unknown = needed & ~(here & there)};
}

void cluster_collations_store(struct cluster *c, const struct collation_record *r)
{
    char text[COLLATION_RECORD_TEXT_MAX];
    if (r->serial == c->collations.record.serial)
        return;
    c->collations.record = *r;
    collation_record_encode(r, text);
    cluster_write_note(c, NOTE, slice_of(text));
}

static void load_record(struct cluster *c)
{
    char text[COLLATION_RECORD_TEXT_MAX];
    cluster_read_note(c, NOTE, text, sizeof(text));
    c->collations.record = collation_record_decode(text);
    c->collations.loaded = true;
}

/* Every tanist process updates its own record from the primary. */
static void update_record(struct cluster *c, int primary)
{
    struct cluster_collations *s = &c->collations;
    if (!s->loaded)
        load_record(c);
    struct collation_record r = s->record;
    if (c->coord && c->coord->collations.serial > r.serial)
        r = c->coord->collations;
    const struct view_node *n = primary < 0 ? NULL : &c->view.nodes[primary];
    const struct collation_answer *a = n ? cluster_collations_answer(c, primary) : NULL;
    if (a && n->health.verdict == HEALTH_OK && n->obs.role == ROLE_PRIMARY)
        collation_record_follow(&r, &a->versions, c->conf.equal_collation_versions);
    cluster_collations_store(c, &r);
    if (c->coord)
        c->coord->collations = r;
}

void cluster_collations_update(struct cluster *c, int primary)
{
    update_record(c, primary);
    for (int i = 0; i < c->n_nodes; i++) {
        const struct collation_comparison k = cluster_collations_compare(c, i);
        c->view.nodes[i].other_collations = i == primary ? 0 : (uint8_t)(k.differ | k.unknown);
    }
    const unsigned used = collation_survey_union(&c->checks.collations.survey, COLLATIONS_USED);
    /* Where the primary shows no version, as with musl, no replica could ever prove itself equal. */
    const unsigned comparable = collation_versions_known(&c->collations.record.primary);
    for (int i = 0; i < c->n_nodes; i++) {
        struct view_node *n = &c->view.nodes[i];
        n->sorts_otherwise = (n->other_collations & used) != 0;
        n->needs_reindex = (n->other_collations & used & comparable) != 0;
    }
}

void cluster_collations_reindexed(struct cluster *c)
{
    cluster_collations_update(c, c->topo.writer);
    struct collation_record r = c->collations.record;
    collation_record_reindexed(&r, clock_wall());
    cluster_collations_store(c, &r);
    log_event(LOG_NOTICE, "collation.reindexed", LOG_KV({"cluster", c->conf.name}), 1,
              "by command: the indexes fit the primary's collations");
}
