#include "cluster_collations_text.h"

#include "cluster_state.h"
#include "replication/base/bug.h"

static const char *const gaps[] = {
    [COLLATION_LIBC_HIDDEN] =
        "the version of libc is not compared, because PostgreSQL before 15 shows it only through "
        "pg_collation. Run SELECT pg_import_system_collations('pg_catalog') in the monitor's "
        "database",
    [COLLATION_QUERY_FAILED] = "the query for its versions fails: see the node's log"};

static void add_remedy(const struct collation_versions *own,
                       const struct collation_versions *primary, unsigned libraries,
                       struct strbuf *out)
{
    const char *separator = "";
    strbuf_adds(out, ". Give all hosts the same libraries (doc/os-upgrade.md). If you have checked "
                     "that these sort alike, set equal_collation_versions =");
    for (int k = 0; k < COLLATION_NR; k++) {
        if (!(libraries >> k & 1))
            continue;
        strbuf_addf(out, "%s %s %s", separator, primary->of[k], own->of[k]);
        separator = ",";
    }
}

static void add_difference(const struct cluster *c, const struct collation_versions *own,
                           unsigned libraries, struct strbuf *out)
{
    strbuf_adds(out, "sorts text by ");
    collation_versions_text(own, libraries, out);
    strbuf_adds(out, ", and the primary by ");
    collation_versions_text(&c->collations.record.primary, libraries, out);
}

void cluster_collations_node_text(const struct cluster *c, int node, struct strbuf *out)
{
    const struct collation_survey *survey = &c->checks.collations.survey;
    const struct collation_answer *a = cluster_collations_answer(c, node);
    if (!a)
        return;
    const unsigned used = collation_survey_union(survey, COLLATIONS_USED);
    const unsigned other = c->view.nodes[node].other_collations;
    const unsigned differ = cluster_collations_compare(c, node).differ & other;
    const size_t start = out->n;
    if (other & used) {
        if (differ & used)
            add_difference(c, &a->versions, differ & used, out);
        else
            strbuf_adds(out, "its versions cannot be compared with the primary's");
        strbuf_adds(out, ", so it serves no reads of ");
        collation_survey_names(survey, COLLATIONS_USED, other, out);
    }
    if (differ & used)
        add_remedy(&a->versions, &c->collations.record.primary, differ & used, out);
    if ((differ >> COLLATION_LIBC & 1) && (used & COLLATION_UNVERSIONED)) {
        strbuf_adds(out, out->n > start ? ". Its" : "its");
        strbuf_adds(out, " libc is not the primary's, and C.UTF-8 has no version, so the order "
                         "cannot be compared for ");
        collation_survey_names(survey, COLLATIONS_USED, COLLATION_UNVERSIONED, out);
    }
    if (a->gap && (out->n > start || node == c->topo.writer))
        strbuf_addf(out, "%s%s", out->n > start ? "; " : "", gaps[a->gap]);
}

static void add_reindex(const struct cluster *c, unsigned libraries, struct strbuf *out)
{
    strbuf_adds(out, "reindex the indexes on text in ");
    collation_survey_names(&c->checks.collations.survey, COLLATIONS_INDEXED, libraries, out);
    strbuf_adds(out, " (doc/os-upgrade.md), and then run tanist reindexed");
}

void cluster_collations_reindex_text(const struct cluster *c, struct strbuf *out)
{
    const struct collation_record *r = &c->collations.record;
    const unsigned libraries =
        collation_versions_known(&r->former) &
        collation_survey_union(&c->checks.collations.survey, COLLATIONS_INDEXED);
    if (!libraries)
        return;
    strbuf_adds(out, "the primary's collations have changed from ");
    collation_versions_text(&r->former, libraries, out);
    strbuf_adds(out, " to ");
    collation_versions_text(&r->primary, libraries, out);
    strbuf_adds(out, ", so queries may miss rows and accept duplicates: ");
    add_reindex(c, libraries, out);
}

/* Returns the collation libraries that some database uses and whose version on node i differs from
 * that in `next`, the versions of a new primary. */
static unsigned would_differ(const struct cluster *c, int i, const struct collation_versions *next)
{
    const struct collation_answer *a = cluster_collations_answer(c, i);
    if (!a)
        return 0;
    return collation_versions_differ(&a->versions, next, c->conf.equal_collation_versions) &
           collation_survey_union(&c->checks.collations.survey, COLLATIONS_USED);
}

static void add_idle_replicas(const struct cluster *c, const struct collation_versions *next,
                              const char *verb, struct strbuf *out)
{
    unsigned libraries = 0;
    for (int i = 0; i < c->n_nodes; i++) {
        const unsigned differ = would_differ(c, i, next);
        if (differ)
            strbuf_addf(out, "%s%s", libraries ? ", " : "warning: ", cluster_node_name(c, i));
        libraries |= differ;
    }
    if (!libraries)
        return;
    strbuf_addf(out, " %s serve reads of ", verb);
    collation_survey_names(&c->checks.collations.survey, COLLATIONS_USED, libraries, out);
    strbuf_adds(out, ", for lack of the primary's collations\n");
}

void cluster_collations_plan(const struct cluster *c, int next, struct strbuf *out)
{
    const struct collation_survey *survey = &c->checks.collations.survey;
    const struct collation_answer *a = next < 0 ? NULL : cluster_collations_answer(c, next);
    const unsigned differ = a ? cluster_collations_compare(c, next).differ &
                                    collation_survey_union(survey, COLLATIONS_USED)
                              : 0;
    if (!differ)
        return;
    strbuf_addf(out, "warning: %s ", cluster_node_name(c, next));
    add_difference(c, &a->versions, differ, out);
    if (differ & collation_survey_union(survey, COLLATIONS_INDEXED)) {
        strbuf_adds(out, ". After the promotion, ");
        add_reindex(c, differ, out);
    }
    strbuf_addc(out, '\n');
    add_idle_replicas(c, &a->versions, "would not", out);
}

void cluster_collations_report(const struct cluster *c, struct strbuf *out)
{
    const size_t start = out->n;
    cluster_collations_reindex_text(c, out);
    if (out->n > start)
        strbuf_addc(out, '\n');
    add_idle_replicas(c, &c->collations.record.primary, "cannot", out);
}
