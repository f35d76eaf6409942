/* One session reads in a model cluster, in which flush, replay, stream, samples and position queries
 * advance in a seeded random order. No node that meets the demand may lack a commit to the table
 * that the session knows of. Commit i ends at position i * STEP. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/prng.h"
#include "proxy/core/route/demand.h"

enum { SEEDS = 300, EVENTS = 1500, NODES = 4, TABLES = 4, STEP = 16 };

struct model {
    struct prng prng;
    usec_t now;
    /* The set of tables that each commit has changed. */
    unsigned changed[EVENTS + 2];
    /* These count commits. Node 0 is the primary, which may show a commit later than a replica. */
    uint32_t inserted, flushed, streamed, shown[NODES];
    /* The replica is still replaying the last commit that it shows. */
    bool replaying[NODES];
    /* Commits are visible before their flush, and come from other sessions of this process. */
    bool async;
    usec_t written_at[TABLES];
    struct topology topo;
    struct positions known[NODES];
    struct freshness session;
    /* The session has been on a node that showed `past`, and has read the rows of commit `read`. */
    uint32_t past, read;
    unsigned seen_tables;
    /* The number of reads that only the stream has allowed. */
    unsigned gained;
};

static lsn_t end_of(uint32_t commit)
{
    return (lsn_t)commit * STEP;
}

static uint32_t last_to(const struct model *m, unsigned tables, uint32_t upto)
{
    while (upto > 1 && !(m->changed[upto] & tables))
        upto--;
    return upto;
}

static void advance(struct model *m, uint32_t *count, uint32_t most)
{
    *count += prng_below(&m->prng, most - *count + 1);
}

static uint32_t replayed(const struct model *m, int node)
{
    return m->shown[node] - (m->replaying[node] ? 1 : 0);
}

static void show_more(struct model *m, int node)
{
    const uint32_t before = replayed(m, node);
    advance(m, &m->shown[node], node == 0 && m->async ? m->inserted : m->flushed);
    m->replaying[node] = node && m->shown[node] > before && prng_below(&m->prng, 2);
}

static void ask(struct model *m, int node, bool as_sample)
{
    const lsn_t lsn = end_of(node ? replayed(m, node) : m->flushed);
    const lsn_t inserted = node ? lsn : end_of(m->inserted);
    positions_add(&m->known[node], (struct position){m->now, lsn, inserted, {0}, m->now});
    if (as_sample && node) {
        m->topo.nodes[node].replay_lsn = lsn;
        m->topo.nodes[node].replay_at = m->now;
        m->topo.nodes[node].mid_record = replayed(m, node) < m->flushed;
    } else if (as_sample) {
        m->topo.sample = (struct topo_sample){.sent_at = m->now,
                                              .flush_lsn = lsn,
                                              .insert_lsn = inserted,
                                              .visible_lsn = end_of(m->shown[0]),
                                              .flush_covers = true};
    }
}

/* Low tables are written more often than high ones. */
static void commit(struct model *m)
{
    const uint32_t table = prng_below(&m->prng, 1 + prng_below(&m->prng, TABLES));
    m->changed[++m->inserted] = 1U << table;
    m->written_at[table] = m->now;
}

static struct wal_facts facts_of(struct model *m, unsigned tables)
{
    const struct table_commits k = {.seen = end_of(m->streamed),
                                    .last = end_of(last_to(m, tables, m->streamed))};
    return (struct wal_facts){
        &m->known[0], prng_below(&m->prng, 10) ? k : (struct table_commits){0}, m->now, false};
}

static bool read_on_primary(struct model *m, const struct demand *d)
{
    const struct wal_facts wal = facts_of(m, m->seen_tables);
    if (demand_of_primary(d, m->topo.sample.visible_lsn, &wal).reason != RR_NONE)
        return false;
    assert_true(m->shown[0] >= m->read);
    m->session.seen_at = 0;
    freshness_primary(&m->session, m->async, m->now);
    return true;
}

static bool read_on_replica(struct model *m, const struct demand *d, int node, unsigned tables)
{
    const struct wal_facts wal = facts_of(m, tables);
    const struct progress at = demand_progress(&m->topo, m->known, node, m->now);
    const bool has_all = freshness_has(&m->session, &m->topo, node);
    if (demand_of_replica(d, &m->topo, node, &at, &wal).reason != RR_NONE) {
        assert_false(has_all);
        return false;
    }
    assert_true(m->shown[node] >= last_to(m, tables, m->past));
    m->gained += m->shown[node] < m->past;
    m->seen_tables = tables | (m->session.seen_at ? m->seen_tables : 0);
    m->session.met = has_all;
    freshness_replica(&m->session, node, 1, m->now);
    return true;
}

static void try_read(struct model *m, int node)
{
    const uint32_t table = prng_below(&m->prng, TABLES);
    struct freshness *f = &m->session;
    struct demand d = {.follows_session = true, .session = f};
    if (freshness_has_inferred_part(f))
        d.cutoffs.seen_write_at =
            m->written_at[table] < f->dirty_since ? m->written_at[table] : f->dirty_since;
    if (f->dirty)
        freshness_bound(f, &m->topo, &m->known[0]);
    freshness_update(f, &m->topo, m->now);
    if (node ? !read_on_replica(m, &d, node, 1U << table) : !read_on_primary(m, &d))
        return;
    const uint32_t read = last_to(m, 1U << table, m->shown[node]);
    m->read = read > m->read ? read : m->read;
    /* A commit that is still being replayed counts once the session has read its rows. */
    const uint32_t past = read > replayed(m, node) ? read : replayed(m, node);
    m->past = past > m->past ? past : m->past;
}

static void run_event(struct model *m)
{
    const int node = (int)prng_below(&m->prng, NODES);
    const uint32_t event = prng_below(&m->prng, 10);
    m->now++;
    if (event == 0)
        commit(m);
    else if (event == 1)
        advance(m, &m->flushed, m->inserted);
    else if (event == 2)
        advance(m, &m->streamed, m->flushed);
    else if (event == 3)
        show_more(m, node);
    else if (event < 8)
        ask(m, node, event > 4);
    else
        try_read(m, node);
}

static void test_no_read_goes_back(void **state)
{
    (void)state;
    static struct model m;
    unsigned gained = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        m = (struct model){.now = 1,
                           .inserted = 1,
                           .flushed = 1,
                           .streamed = 1,
                           .async = seed % 2,
                           .topo = {.n_nodes = NODES, .timeline = 1}};
        prng_init(&m.prng, seed);
        for (int i = 0; i < NODES; i++) {
            m.shown[i] = 1;
            m.topo.nodes[i] = (struct topo_node){.timeline = 1, .incarnation = 1};
            ask(&m, i, true);
        }
        for (int i = 0; i < EVENTS; i++)
            run_event(&m);
        gained += m.gained;
    }
    assert_true(gained > SEEDS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_read_goes_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
