#include "collation_check.h"

#include <stdlib.h>

#include "manager_private.h"
#include "query.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/table.h"
#include "replication/cluster/cluster_collations_text.h"

static const usec_t TIMEOUT = 10 * USEC_PER_SEC, AFTER_FAILURE = USEC_PER_SEC;
/* The time between two rounds of the survey grows with the number of databases. */
static const usec_t ROUND = 60 * USEC_PER_SEC, ROUND_PER_DATABASE = USEC_PER_SEC;
/* A node that serves no reads because a collation version is unknown is asked more often than
 * others. */
static const usec_t ASK_URGENTLY = 2 * USEC_PER_SEC, ASK_SELDOM = 60 * USEC_PER_SEC;

static const char DATABASES_SQL[] =
    "SELECT datname FROM pg_catalog.pg_database WHERE datallowconn AND datconnlimit <> -2";

static const unsigned LIBC = 1U << COLLATION_LIBC;

/* ---- the versions of a node ---- */

/* A running query for a node's versions. The node is stored by name, because a reload may change
 * its index. */
struct attempt {
    struct cluster *c;
    char node[TOPO_NAME_MAX];
    int64_t incarnation;
    bool in_libc_database;
};

static void on_versions(void *arg, const struct query_result *r, const struct err *e)
{
    const struct attempt attempt = *(struct attempt *)arg;
    struct cluster *c = attempt.c;
    const char *fields[COLLATION_VERSIONS_COLUMNS];
    free(arg);
    const int i = view_find(&c->view, attempt.node);
    if (i < 0 || i >= c->n_nodes)
        return;
    struct collation_answer *a = &c->nodes[i]->probe.collations;
    c->nodes[i]->collation_check.running = false;
    if (r && query_n_rows(r) == 1 && query_n_cols(r) == COLLATION_VERSIONS_COLUMNS &&
        a->incarnation == attempt.incarnation) {
        for (int k = 0; k < COLLATION_VERSIONS_COLUMNS; k++)
            fields[k] = query_text(r, 0, k);
        collation_answer_take(a, attempt.incarnation, fields);
    }
    const bool in_vain = r ? !a->versions.of[COLLATION_LIBC][0] : !strcmp(e->sqlstate, "3D000");
    if (attempt.in_libc_database && in_vain && i == c->topo.writer)
        c->checks.collations.libc_database[0] = '\0';
    cluster_mark_dirty(c);
}

static void ask_versions(struct manager *m, struct cluster *c, int node, usec_t pause)
{
    const struct view_node *n = &c->view.nodes[node];
    struct node_collation_check *k = &c->nodes[node]->collation_check;
    const usec_t now = clock_now(c->clock);
    if (k->running || (k->incarnation == n->obs.postmaster_start && now - k->asked_at < pause))
        return;
    const struct query_spec spec = {.cluster = c->index,
                                    .node = n->name,
                                    .dbname = c->checks.collations.libc_database,
                                    .sql = collation_versions_sql(n->obs.server_version_num),
                                    .timeout = TIMEOUT};
    struct attempt *attempt = calloc(1, sizeof(*attempt));
    struct err ignored = {0};
    BUG_ON(!attempt);
    *attempt = (struct attempt){
        .c = c, .incarnation = n->obs.postmaster_start, .in_libc_database = spec.dbname[0] != '\0'};
    (void)str_copy(attempt->node, sizeof(attempt->node), n->name);
    k->incarnation = attempt->incarnation;
    k->asked_at = now;
    k->running = manager_query(m, &spec, on_versions, attempt, &ignored) == 0;
    if (!k->running)
        free(attempt);
}

static void complete_versions(struct manager *m, struct cluster *c)
{
    unsigned unknown = 0;
    for (int i = 0; i < c->n_nodes; i++)
        unknown |= cluster_collations_compare(c, i).unknown;
    unknown &= collation_survey_union(&c->checks.collations.survey, COLLATIONS_USED);
    for (int i = 0; i < c->n_nodes; i++) {
        const struct collation_answer *a = cluster_collations_answer(c, i);
        if (!a || c->view.nodes[i].health.verdict != HEALTH_OK)
            continue;
        if (unknown & ~collation_versions_known(&a->versions))
            ask_versions(m, c, i, ASK_URGENTLY);
        else if (a->gap)
            ask_versions(m, c, i, ASK_SELDOM);
    }
}

static void take_libc_database(struct cluster *c, const char *name)
{
    if (c->checks.collations.libc_database[0])
        return;
    (void)str_copy(c->checks.collations.libc_database, TOPO_NAME_MAX, name);
    for (int i = 0; i < c->n_nodes; i++)
        c->nodes[i]->collation_check.incarnation = 0;
}

/* ---- the survey ---- */

static void survey_step(struct manager *m, struct cluster *c);

/* Marks the survey's query as ended, and returns the manager that ran it. */
static struct manager *end_query(struct cluster *c, bool retry)
{
    struct manager *m = c->checks.collations.manager;
    c->checks.collations.manager = NULL;
    if (retry)
        c->checks.collations.pause_until = clock_now(c->clock) + AFTER_FAILURE;
    return m;
}

static void on_databases(void *arg, const struct query_result *r, const struct err *e)
{
    struct cluster *c = arg;
    struct collation_check *s = &c->checks.collations;
    struct manager *m = end_query(c, !r);
    (void)e;
    if (!r || m->closing) {
        s->list_at = 0;
        return;
    }
    struct collation_survey next = {.n = query_n_rows(r), .listed = true};
    next.databases = calloc((size_t)next.n + 1, sizeof(*next.databases));
    BUG_ON(!next.databases);
    for (int i = 0; i < next.n; i++)
        collation_survey_carry(&s->survey, query_text(r, i, 0), &next.databases[i]);
    collation_survey_sort(&next);
    free(s->survey.databases);
    s->survey = next;
    /* The next listing of the databases is scheduled, unless collation_check_hint() has meanwhile
     * asked for one at once by setting list_at to 0. */
    if (s->list_at)
        s->list_at = clock_now(c->clock) + ROUND + next.n * ROUND_PER_DATABASE;
    survey_step(m, c);
}

/* Returns true if the error may be temporary. The SQLSTATE classes are connection exceptions,
 * insufficient resources, and shutdowns or cancellations. */
static bool may_pass(const struct err *e)
{
    static const char *const classes[] = {"08", "53", "57"};
    return !e->sqlstate[0] ||
           slice_eq_any((struct slice){e->sqlstate, 2}, classes, ARRAY_LEN(classes));
}

static void on_database(void *arg, const struct query_result *r, const struct err *e)
{
    struct cluster *c = arg;
    struct collation_database *d =
        collation_survey_find(&c->checks.collations.survey, c->checks.collations.reading);
    struct manager *m = end_query(c, !r && may_pass(e));
    uint64_t used, indexed;
    if (m->closing)
        return;
    BUG_ON(!d);
    if (r && query_n_rows(r) == 1 && slice_to_u64(slice_of(query_text(r, 0, 0)), &used) &&
        slice_to_u64(slice_of(query_text(r, 0, 1)), &indexed)) {
        d->used = (uint8_t)used;
        d->indexed = (uint8_t)indexed;
        d->stale = d->due;
        if (used & LIBC)
            take_libc_database(c, d->name);
    } else if (!r && may_pass(e)) {
        d->due = true;
    } else if (strcmp(e->sqlstate, "3D000") == 0) {
        d->used = d->indexed = 0;
        d->stale = true;
    }
    cluster_mark_dirty(c);
    survey_step(m, c);
}

/* The databases take turns, so that one that keeps failing holds up no other. */
static struct collation_database *next_due(struct collation_check *s)
{
    for (int k = 0; k < s->survey.n; k++) {
        struct collation_database *d = &s->survey.databases[s->next % s->survey.n];
        s->next = s->next % s->survey.n + 1;
        if (d->due)
            return d;
    }
    return NULL;
}

static int server_version(const struct cluster *c)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (view_of_cluster(&c->view.nodes[i], c->memory.system_identifier))
            return c->view.nodes[i].obs.server_version_num;
    return 0;
}

static void log_node(struct cluster *c, int node)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    struct node_collation_check *k = &c->nodes[node]->collation_check;
    const unsigned differ = cluster_collations_compare(c, node).differ &
                            collation_survey_union(&c->checks.collations.survey, COLLATIONS_USED);
    if (differ == k->logged)
        return;
    k->logged = differ;
    strbuf_init(&b, text, sizeof(text));
    cluster_collations_node_text(c, node, &b);
    if (differ)
        log_event(LOG_WARNING, "collation.differs",
                  LOG_KV({"cluster", c->conf.name}, {"node", cluster_node_name(c, node)}), 2,
                  "%s %s", cluster_node_name(c, node), text);
}

static void log_reindex(struct cluster *c)
{
    char text[TABLE_CELL_MAX];
    struct strbuf b;
    if (c->checks.collations.logged_serial == c->collations.record.serial)
        return;
    c->checks.collations.logged_serial = c->collations.record.serial;
    strbuf_init(&b, text, sizeof(text));
    cluster_collations_reindex_text(c, &b);
    if (b.n)
        log_event(LOG_ERROR, "collation.changed", LOG_KV({"cluster", c->conf.name}), 1, "%s", text);
}

/* Ends a round of the survey. By now, every database has been read since the record of versions
 * last changed. */
static void conclude_round(struct cluster *c)
{
    const struct collation_check *s = &c->checks.collations;
    const struct collation_answer *a =
        c->topo.writer < 0 ? NULL : cluster_collations_answer(c, c->topo.writer);
    if (a) {
        struct collation_record r = c->collations.record;
        const unsigned used = collation_survey_union(&s->survey, COLLATIONS_USED);
        collation_record_trim(&r, collation_survey_union(&s->survey, COLLATIONS_INDEXED),
                              ~used & ~collation_versions_known(&a->versions));
        cluster_collations_store(c, &r);
    }
    cluster_collations_update(c, c->topo.writer);
    log_reindex(c);
    for (int i = 0; i < c->n_nodes; i++)
        log_node(c, i);
}

/* The survey reads one database at a time, so that it takes no connection slots from clients. */
static void survey_step(struct manager *m, struct cluster *c)
{
    struct collation_check *s = &c->checks.collations;
    struct query_spec spec = {.cluster = c->index, .timeout = TIMEOUT, .any_text = true};
    struct err ignored = {0};
    const usec_t now = clock_now(c->clock);
    if (s->manager || now < s->pause_until)
        return;
    if (now >= s->list_at || s->listed_serial != c->collations.record.serial) {
        spec.sql = DATABASES_SQL;
        if (manager_query(m, &spec, on_databases, c, &ignored) != 0)
            return;
        s->list_at = USEC_NEVER;
        s->listed_serial = c->collations.record.serial;
        s->manager = m;
        return;
    }
    struct collation_database *d = next_due(s);
    if (!d) {
        conclude_round(c);
        return;
    }
    (void)str_copy(s->reading, sizeof(s->reading), d->name);
    spec.dbname = s->reading;
    spec.sql = collation_use_sql(server_version(c));
    d->due = manager_query(m, &spec, on_database, c, &ignored) != 0;
    s->manager = d->due ? NULL : m;
}

/* An unknown version starts the survey only after the node has been asked for it again. */
static bool needs_survey(const struct cluster *c)
{
    bool needed = collation_versions_known(&c->collations.record.former) != 0;
    for (int i = 0; i < c->n_nodes && !needed; i++) {
        const struct collation_answer *a = cluster_collations_answer(c, i);
        const struct node_collation_check *k = &c->nodes[i]->collation_check;
        const struct collation_comparison found = cluster_collations_compare(c, i);
        const bool asked = a && k->incarnation == a->incarnation &&
                           (!k->running || c->checks.collations.survey.listed);
        needed = found.differ || (found.unknown && asked);
    }
    return needed;
}

void collation_check_tick(struct manager *m, struct cluster *c)
{
    struct collation_check *s = &c->checks.collations;
    complete_versions(m, c);
    if (needs_survey(c) && server_version(c)) {
        survey_step(m, c);
    } else if (s->survey.listed && !s->manager) {
        free(s->survey.databases);
        s->survey = (struct collation_survey){0};
        s->list_at = 0;
        for (int i = 0; i < c->n_nodes; i++)
            c->nodes[i]->collation_check.logged = 0;
    }
}

void collation_check_hint(struct manager *m, int cluster, const char *dbname, bool has_libc)
{
    loop_assert_owner(m->loop);
    BUG_ON(cluster < 0 || cluster >= m->n_clusters);
    struct cluster *c = m->clusters[cluster];
    struct collation_database *d = collation_survey_find(&c->checks.collations.survey, dbname);
    if (m->closing)
        return;
    if (has_libc)
        take_libc_database(c, dbname);
    if (d)
        d->due = d->stale = true;
    else
        c->checks.collations.list_at = 0;
    if (has_libc || d)
        cluster_mark_dirty(c);
    collation_check_tick(m, c);
}
