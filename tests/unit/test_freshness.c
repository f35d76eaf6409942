/* Floors: the rules one by one, then a model of a cluster that is sampled late, restarts and fails over, in which no session may
 * ever miss what it wrote or saw. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/route/freshness.h"
#include "replication/base/prng.h"

static struct topology cluster(void)
{
    struct topology t = {.timeline = 1, .writer = 0, .n_nodes = 3, .lineage_known = true};
    t.sample.flush_covers = true;
    for (int i = 0; i < 3; i++)
        t.nodes[i] = (struct topo_node){
            .role = i ? ROLE_REPLICA : ROLE_PRIMARY, .timeline = 1, .incarnation = 100 + i};
    return t;
}

static void set_sample(struct topology *t, usec_t at, lsn_t flush, lsn_t insert)
{
    t->sample.sent_at = at;
    t->sample.flush_lsn = flush;
    t->sample.insert_lsn = insert;
}

static void set_replay(struct topology *t, int i, usec_t at, lsn_t lsn)
{
    t->nodes[i].replay_at = at;
    t->nodes[i].replay_lsn = lsn;
}

/* -- dirty ---------------------------------------------------------------------------------------------------------- */

/* The floor covers an unflushed commit of the sender; only flushed WAL can be reported as lost. */
static void notification(void **state)
{
    (void)state;
    for (lsn_t fork = 40; fork <= 80; fork += 10) {
        struct topology t = cluster();
        struct freshness f = {0};
        freshness_notified(&f, 100);
        assert_false(freshness_has(&f, &t, 1));
        set_sample(&t, 101, 50, 70);
        freshness_update(&f, &t, 102);
        assert_int_equal(f.lsn, 70);
        t.timeline = 2;
        t.forks[t.n_forks++] = (struct topo_fork){.timeline = 1, .end = fork};
        freshness_update(&f, &t, 103);
        assert_int_equal(f.lsn, fork < 70 ? fork : 70);
        assert_int_equal(f.lost, fork < 50 ? 50 : 0);
    }
}

/* The primary had flushed 90 and the quorum had confirmed 50. The session wrote transaction 700. */
static void quorum_failover(void **state)
{
    (void)state;
    static const struct {
        bool has_quorum;
        lsn_t fork;
        uint64_t frontier;
        lsn_t lost;
        uint64_t lost_xid;
    } rows[] = {
        {true, 70, 701, 0, 0},   {true, 50, 701, 0, 0},    {false, 70, 701, 90, 0},
        {true, 70, 700, 0, 700}, {true, 40, 600, 50, 700},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct topology t = cluster();
        struct freshness f = {0};
        freshness_primary(&f, false, 100);
        freshness_wrote(&f, &t, 700, 99);
        set_sample(&t, 101, 90, 90);
        t.sample.has_quorum = rows[i].has_quorum;
        t.sample.confirmed_lsn = 50;
        freshness_update(&f, &t, 102);
        assert_int_equal(f.lsn, 90);
        t.timeline = 2;
        t.forks[t.n_forks++] = (struct topo_fork){.timeline = 1, .end = rows[i].fork};
        t.terms[t.n_terms++] = (struct topo_term){
            .after = 103, .by = 104, .watched = 1, .frontier = rows[i].frontier, .exact = true};
        freshness_update(&f, &t, 105);
        assert_int_equal(f.lsn, rows[i].fork);
        assert_int_equal(f.lost, rows[i].lost);
        assert_int_equal(f.lost_xid, rows[i].lost_xid);
    }
}

/* After pg_upgrade timelines and positions begin anew: a floor of before would never be reached. */
static void another_cluster(void **state)
{
    (void)state;
    struct topology t = cluster();
    struct freshness f = {0};
    t.system_identifier = 7;
    t.timeline = 3;
    set_sample(&t, 101, 5000, 5000);
    freshness_primary(&f, false, 100);
    freshness_update(&f, &t, 102);
    assert_true(f.lsn == 5000 && f.timeline == 3);
    t = cluster();
    t.system_identifier = 8;
    set_sample(&t, 200, 40, 40);
    set_replay(&t, 1, 202, 41);
    freshness_update(&f, &t, 201);
    assert_false(freshness_has(&f, &t, 1)); /* first a sample of what there is now */
    set_sample(&t, 202, 41, 41);
    freshness_update(&f, &t, 203);
    assert_true(f.lsn == 41 && f.timeline == 1);
    assert_true(freshness_has(&f, &t, 1));
}

static void only_later_samples_bound(void **state)
{
    (void)state;
    struct topology t = cluster();
    struct freshness f = {0};
    set_replay(&t, 1, 200, 50);
    assert_true(freshness_has(&f, &t, 1) && freshness_settled(&f));
    set_sample(&t, 100, 50, 60);
    freshness_primary(&f, false, 100);
    freshness_update(&f, &t, 0); /* asked at the same moment, not later */
    assert_true(f.dirty && f.lsn == 0);
    assert_false(freshness_has(&f, &t, 1));
    set_sample(&t, 101, 51, 61);
    freshness_update(&f, &t, 0);
    assert_true(freshness_settled(&f) && f.lsn == 51 && f.timeline == 1);
    assert_false(freshness_has(&f, &t, 1));
    set_replay(&t, 1, 201, 51);
    assert_true(freshness_has(&f, &t, 1));
    t.nodes[1].timeline = 2; /* the same number on another timeline is another place */
    assert_false(freshness_has(&f, &t, 1));

    freshness_primary(&f, false,
                      300); /* a later visit waits for a later sample; the old floor holds */
    freshness_update(&f, &t, 0);
    assert_true(f.dirty && f.lsn == 51);
    set_sample(&t, 301, 40, 45);
    freshness_update(&f, &t, 0);
    assert_true(!f.dirty && f.lsn == 51); /* never goes back */
}

static void flush_or_insert(void **state)
{
    (void)state;
    for (int covers = 0; covers < 2; covers++)
        for (int own = 0; own < 2; own++)
            for (int others = 0; others < 2; others++) {
                struct topology t = cluster();
                struct freshness f = {.async_commit = own != 0};
                freshness_primary(&f, others != 0, 10);
                f.async_commit = false; /* what it did before counts */
                set_sample(&t, 11, 50, 60);
                t.sample.flush_covers = covers != 0;
                freshness_update(&f, &t, 0);
                assert_int_equal(f.lsn, covers && !own && !others ? 50 : 60);
                freshness_primary(&f, false, 20);
                set_sample(&t, 21, 70, 80);
                freshness_update(&f, &t, 0);
                assert_int_equal(f.lsn, covers ? 70 : 80);
            }
}

static bool flushed(struct unflushed *u, usec_t at, lsn_t flush, lsn_t insert)
{
    return freshness_flushed(
        u, &(struct topo_sample){.sent_at = at, .flush_lsn = flush, .insert_lsn = insert});
}

static void commits_without_a_flush(void **state)
{
    struct unflushed u = {.at = 10};
    (void)state;
    assert_false(flushed(&u, 10, 50, 50)); /* asked too early */
    assert_false(flushed(&u, 11, 50, 70));
    assert_false(flushed(&u, 12, 60, 80));
    assert_true(flushed(&u, 13, 70, 90)); /* however much came since */
    assert_true(
        flushed(&(struct unflushed){.at = 10, .upto = 70}, 14, 60, 60)); /* the rest is lost */
}

/* -- open reads ------------------------------------------------------------------------------------------------------- */

static void open_reads(void **state)
{
    (void)state;
    static const struct {
        usec_t replay_at, sample_at;
        int64_t incarnation; /* at the snapshot; 101 served the read */
        lsn_t floor;         /* 0: still open */
    } rows[] = {
        {100, 0, 101, 0},
        {101, 0, 101, 70},
        {101, 101, 101, 70},
        {100, 101, 101, 0},
        {100, USEC_PER_SEC, 101, 90},
        {101, 100, 102, 0},
        {101, 101, 102, 90},
        {0, 100, 101, 0},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct topology t = cluster();
        struct freshness f = {0};
        freshness_replica(&f, 1, 101, 100);
        set_replay(&t, 1, rows[i].replay_at, 70);
        set_replay(&t, 2, 1000, 80);
        set_sample(&t, rows[i].sample_at, 90, 95);
        t.nodes[1].incarnation = rows[i].incarnation;
        freshness_update(&f, &t, 0);
        assert_int_equal(f.open, rows[i].floor == 0);
        assert_true(f.lsn == rows[i].floor);
        /* While it is open only the same server is certainly not older. */
        if (f.open) {
            assert_int_equal(freshness_has(&f, &t, 1), rows[i].incarnation == 101);
            assert_false(freshness_has(&f, &t, 2));
        } else {
            assert_int_equal(freshness_has(&f, &t, 2), rows[i].floor <= 80);
        }
    }
}

/* Replica 1 stands at 800, and may show the commit that begins there. */
static void a_replica_shows_more_than_its_position(void **state)
{
    (void)state;
    struct topology t = cluster();
    struct freshness f = {0}, other = {0};
    char token[FRESHNESS_TOKEN_MAX];
    freshness_replica(&f, 1, 101, 100);
    set_replay(&t, 1, 200, 800);
    set_replay(&t, 2, 200, 800);
    t.nodes[1].mid_record = true;
    set_sample(&t, 50, 800, 800);
    freshness_update(&f, &t, 0);
    assert_true(f.open);
    set_sample(&t, 200, 9000, 9000);
    /* A page ends within that commit. */
    t.sample.visible_lsn = 8192;
    freshness_update(&f, &t, 0);
    assert_true(freshness_settled(&f) && freshness_has(&f, &t, 1));
    assert_false(freshness_has(&f, &t, 2) || freshness_shown(&f));
    assert_int_equal(freshness_take_token(&other, freshness_token(&f, token)), 0);
    assert_false(freshness_has(&other, &t, 2));
    t.nodes[1].visible_at = 200;
    set_replay(&t, 2, 300, 9000);
    freshness_update(&f, &t, 0);
    assert_true(freshness_shown(&f) && freshness_has(&f, &t, 2) && freshness_has(&other, &t, 2));
    t.nodes[1].incarnation++;
    assert_false(freshness_has(&f, &t, 1));
    t.timeline = 2;
    t.forks[t.n_forks++] = (struct topo_fork){.timeline = 1, .end = 800};
    freshness_update(&f, &t, 0);
    freshness_update(&other, &t, 0);
    assert_true(f.lsn == 800 && !f.lost && !other.lost);
}

static void an_older_replica_closes_no_read_of_another(void **state)
{
    (void)state;
    struct topology t = cluster();
    struct freshness f = {0};
    freshness_replica(&f, 2, t.nodes[2].incarnation, 100);
    freshness_replica(&f, 1, t.nodes[1].incarnation, 101);
    freshness_replica(&f, 1, t.nodes[1].incarnation, 102);
    set_replay(&t, 1, 200, 70);
    freshness_update(&f, &t, 0);
    assert_true(f.open && !freshness_has(&f, &t, 1));
    set_sample(&t, 200, 90, 90);
    freshness_update(&f, &t, 0);
    assert_true(!f.open && f.lsn == 90);
}

static void unknown_incarnations_bound_nothing(void **state)
{
    (void)state;
    struct topology t = cluster();
    struct freshness f = {0};
    freshness_replica(&f, 1, 0, 100);
    set_replay(&t, 1, 200, 70);
    t.nodes[1].incarnation = 0;
    freshness_update(&f, &t, 0);
    assert_true(f.open && !freshness_has(&f, &t, 1));
    set_sample(&t, 200, 90, 90);
    freshness_update(&f, &t, 0);
    assert_true(!f.open && f.lsn == 90);
    assert_true(freshness_knows(&t.nodes[1], 199) && !freshness_knows(&t.nodes[1], 200));
}

/* -- what the primary shows ------------------------------------------------------------------------------------------- */

static void the_primary_may_show_less(void **state)
{
    (void)state;
    struct topology t = cluster();
    struct freshness f = {0};
    assert_true(freshness_shown(&f));
    freshness_replica(&f, 1, 101, 100);
    freshness_primary(&f, false, 110);
    for (t.sample.visible_at = 0; t.sample.visible_at <= 100; t.sample.visible_at += 50) {
        freshness_update(&f, &t, 0);
        assert_false(freshness_shown(&f)); /* flushed before that moment, not at it */
    }
    t.sample.visible_at = 101;
    freshness_update(&f, &t, 0);
    assert_true(f.dirty &&
                freshness_shown(&f)); /* what it did on the primary itself is shown there */

    t.sample.visible_lsn = 0x8f;
    assert_int_equal(freshness_take_token(&f, "1/0/90"), 0);
    freshness_update(&f, &t, 0);
    assert_false(freshness_shown(&f)); /* another session may have seen it on a replica */
    t.sample.visible_lsn = 0x90;
    freshness_update(&f, &t, 0);
    assert_true(freshness_shown(&f));
}

static void a_new_primary_shows_all(void **state)
{
    (void)state;
    for (int known = 0; known < 2; known++) {
        struct topology t = cluster();
        struct freshness f = {.lsn = 90, .seen = 80, .seen_at = 500, .timeline = 1};
        t.timeline = 2;
        t.lineage_known = known != 0;
        t.n_forks = 1;
        t.forks[0] = (struct topo_fork){1, 100};
        freshness_update(&f, &t, 1000);
        assert_true(f.seen == 0 && f.seen_at == 500); /* which may have been on the new timeline */
        f = (struct freshness){.lsn = 90, .seen = 80, .timeline = 3}; /* from the future */
        t.sample.visible_lsn = 500;
        freshness_update(&f, &t, 1000);
        assert_false(freshness_shown(&f));
    }
}

/* -- failover --------------------------------------------------------------------------------------------------------- */

static void floors_survive_failovers(void **state)
{
    (void)state;
    static const struct {
        uint32_t timeline;
        lsn_t lsn, want, lost;
        bool dirty, known;
    } rows[] = {
        {1, 90, 90, 0, false, true},     {1, 100, 100, 0, false, true},
        {1, 101, 100, 101, false, true}, {2, 150, 150, 0, false, true},
        {2, 201, 200, 201, false, true}, {1, 90, 0, 0, true, false},
        {3, 500, 500, 0, false, true},   {7, 600, 600, 0, false, true}, /* from the future: kept */
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct topology t = cluster();
        struct freshness f = {.lsn = rows[i].lsn, .timeline = rows[i].timeline};
        t.timeline = 3;
        t.lineage_known = rows[i].known;
        t.n_forks = rows[i].known ? 2 : 0;
        t.forks[0] = (struct topo_fork){1, 100};
        t.forks[1] = (struct topo_fork){2, 200};
        freshness_update(&f, &t, 1000);
        assert_true(f.lsn == rows[i].want);
        assert_true(f.lost == rows[i].lost);
        assert_int_equal(f.dirty, rows[i].dirty);
        if (f.lsn)
            assert_int_equal(f.timeline, rows[i].timeline == 7 ? 7 : 3);
    }
}

/* The transaction ids from 500 on were given to others by the writer whose term began between 200 and 210. */
static void writes_without_a_position(void **state)
{
    (void)state;
    static const struct {
        uint64_t xid;
        usec_t at;
        bool exact, lost;
    } rows[] = {
        {499, 100, true, false},  {500, 100, true, true},  {501, 200, true, true},
        {501, 100, false, false}, {600, 205, true, false}, /* asked too late to be sure */
        {600, 300, true, false},  {0, 100, true, false},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        for (int again = 0; again < 2; again++) {
            struct topology t = cluster();
            struct freshness f = {0};
            t.n_terms = 2;
            t.terms[0] = (struct topo_term){.timeline = 1, .by = 10};
            freshness_wrote(&f, &t, rows[i].xid, rows[i].at);
            freshness_primary(&f, false, rows[i].at + 1);
            t.terms[1] = (struct topo_term){.timeline = 2,
                                            .after = 200,
                                            .by = 210,
                                            .watched = 5,
                                            .frontier = 500,
                                            .exact = rows[i].exact};
            t.timeline = 2;
            if (again) /* another write before the session reads */
                freshness_wrote(&f, &t, 1000, 400);
            set_sample(&t, 500, 90, 90);
            freshness_update(&f, &t, 500);
            assert_true(f.xid == 0 && f.lsn == 90 && freshness_settled(&f));
            assert_true(f.lost_xid == (rows[i].lost ? rows[i].xid : 0));
        }
}

/* -- tokens ----------------------------------------------------------------------------------------------------------- */

static void tokens(void **state)
{
    (void)state;
    char text[FRESHNESS_TOKEN_MAX];
    struct freshness f = {0}, g = {0};
    assert_string_equal(freshness_token(&f, text), "0");
    f = (struct freshness){.lsn = UINT64_C(0x1600000148), .timeline = 4294967295u};
    assert_string_equal(freshness_token(&f, text), "4294967295/16/148");
    assert_int_equal(freshness_take_token(&g, text), 0);
    assert_true(g.lsn == f.lsn && g.timeline == f.timeline);
    g = (struct freshness){.lsn = 100, .timeline = 2};
    static const struct {
        const char *token;
        int rc;
        lsn_t lsn;
        uint32_t timeline;
    } rows[] = {
        {"2/0/63", 0, 100, 2},
        {"2/0/65", 0, 0x65, 2},
        {"1/F/0", 0, 0x65, 2},
        {"3/0/1", 0, 1, 3},
        {"0", 0, 1, 3},
        {"", ERR_INVALID, 1, 3},
        {"3", ERR_INVALID, 1, 3},
        {"/0/1", ERR_INVALID, 1, 3},
        {"0/0/1", ERR_INVALID, 1, 3},
        {"3/0/", ERR_INVALID, 1, 3},
        {"3/x/1", ERR_INVALID, 1, 3},
        {"99999999999/0/1", ERR_INVALID, 1, 3},
        {"-3/0/1", ERR_INVALID, 1, 3},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        assert_int_equal(freshness_take_token(&g, rows[i].token), rows[i].rc);
        assert_true(g.lsn == rows[i].lsn && g.timeline == rows[i].timeline);
    }
}

static void levels(void **state)
{
    (void)state;
    enum consistency c;
    for (int i = CONSISTENCY_EVENTUAL; i < CONSISTENCY_NR; i++) {
        assert_true(consistency_parse(slice_of(consistency_name((enum consistency)i)), &c));
        assert_int_equal(c, i);
    }
    assert_true(consistency_parse(slice_of("GLOBAL"), &c) && c == CONSISTENCY_GLOBAL);
    assert_false(consistency_parse(slice_of("strong"), &c));
    assert_string_equal(consistency_name(CONSISTENCY_NR), "?");
}

/* -- the model -------------------------------------------------------------------------------------------------------- */

enum { NODES = 4, SESSIONS = 3 };

struct model {
    struct prng r;
    usec_t now;
    lsn_t at[NODES]; /* the truth: what each node has */
    lsn_t shows;     /* and up to where the writer shows it */
    usec_t all_shown_at;
    int64_t incarnation[NODES];
    usec_t born[NODES];
    int writer;
    uint32_t timeline;
    struct topology t; /* what the workers know */
    struct {
        struct freshness f;
        lsn_t truth; /* what it wrote or saw, as far as it survived */
        lsn_t seen;  /* what it saw on replicas */
        usec_t connected[NODES];
    } s[SESSIONS];
    unsigned reads, refused, lost, shown, behind;
};

static bool chance(struct model *m, uint32_t n)
{
    return prng_below(&m->r, n) == 0;
}

/* Positions of a moment become known some time later; each node alone, and perhaps never. */
static void model_sample(struct model *m)
{
    const usec_t asked = m->now;
    for (int i = 0; i < NODES; i++) {
        if (chance(m, 3))
            continue;
        m->now++;
        if (i == m->writer && m->t.writer == i) {
            m->t.sample = (struct topo_sample){.sent_at = asked,
                                               .flush_lsn = m->at[i],
                                               .insert_lsn = m->at[i] + 5,
                                               .visible_lsn = m->shows,
                                               .visible_at = m->all_shown_at,
                                               .flush_covers = true};
            m->t.timeline = m->timeline;
        }
        m->t.nodes[i].replay_lsn = m->at[i];
        m->t.nodes[i].replay_at = asked;
        m->t.nodes[i].incarnation = m->incarnation[i];
        m->t.nodes[i].timeline = m->timeline;
    }
    m->now += prng_below(&m->r, 3);
}

static void model_restart(struct model *m)
{
    const int i = (int)prng_below(&m->r, NODES);
    m->incarnation[i]++;
    if (i != m->writer)
        m->at[i] -= prng_below(&m->r, 20) < m->at[i]
                        ? prng_below(&m->r, (uint32_t)(m->at[i] < 20 ? m->at[i] : 20))
                        : 0;
    m->born[i] = ++m->now;
    for (int k = 0; k < SESSIONS; k++)
        m->s[k].connected[i] = ++m->now; /* connections are made anew, at once or later */
}

/* Any replica may be the next writer, so that something may be lost; the others follow it, by a rewind if they must. */
static void model_failover(struct model *m)
{
    int next = (int)prng_below(&m->r, NODES);
    if (next == m->writer)
        return;
    const lsn_t fork = m->at[next];
    for (int i = 0; i < NODES; i++)
        if (m->at[i] > fork) {
            m->at[i] = fork;
            m->incarnation[i]++;
            for (int k = 0; k < SESSIONS; k++)
                m->s[k].connected[i] = ++m->now;
        }
    struct topology *t = &m->t;
    if (t->n_forks == TOPO_FORKS_MAX) {
        memmove(&t->forks[0], &t->forks[1], sizeof(t->forks[0]) * (TOPO_FORKS_MAX - 1));
        t->n_forks--;
    }
    t->forks[t->n_forks++] = (struct topo_fork){m->timeline, fork};
    t->lineage_known = !chance(m, 4);
    m->timeline++;
    m->writer = next;
    m->shows = fork;
    m->all_shown_at = m->now;
    t->writer = (int16_t)next;
    t->timeline = m->timeline;
    t->sample = (struct topo_sample){.flush_covers = true};
    for (int i = 0; i < NODES; i++) {
        t->nodes[i].role = i == next ? ROLE_PRIMARY : ROLE_REPLICA;
        t->nodes[i].timeline = 0; /* nobody is known to follow yet */
    }
    for (int k = 0; k < SESSIONS; k++) {
        if (m->s[k].truth > fork)
            m->s[k].truth = fork;
        if (m->s[k].seen > fork)
            m->s[k].seen = fork;
    }
}

static void model_session(struct model *m, int k)
{
    struct freshness *f = &m->s[k].f;
    m->now++;
    if (m->t.writer == m->writer) {
        freshness_update(f, &m->t, m->now);
        m->lost += f->lost != 0;
        f->lost = 0;
        if (freshness_shown(f))
            assert_true(m->shows >= m->s[k].seen);
        m->shown += freshness_shown(f);
        m->behind += !freshness_shown(f);
    }
    if (chance(m, 4)) { /* a write, or a read on the primary */
        if (chance(m, 2))
            m->at[m->writer]++;
        m->s[k].truth = m->at[m->writer];
        freshness_primary(f, false, ++m->now);
        return;
    }
    freshness_update(f, &m->t, m->now);
    m->lost += f->lost != 0;
    f->lost = 0;
    const int i = (int)prng_below(&m->r, NODES);
    if (i == m->writer || m->t.nodes[i].timeline != m->t.timeline || !freshness_has(f, &m->t, i) ||
        !freshness_knows(&m->t.nodes[i], m->s[k].connected[i])) {
        m->refused++;
        return;
    }
    m->reads++;
    assert_true(m->at[i] >= m->s[k].truth);
    m->s[k].truth = m->s[k].seen = m->at[i];
    freshness_replica(f, i, m->t.nodes[i].incarnation, ++m->now);
}

static void model_turn(struct model *m)
{
    const uint32_t what = prng_below(&m->r, 100);
    m->now++;
    if (what < 15) {
        m->at[m->writer] += prng_below(&m->r, 3);
        m->shows += prng_below(&m->r, (uint32_t)(m->at[m->writer] - m->shows) + 1);
        if (m->shows == m->at[m->writer])
            m->all_shown_at = m->now;
    } else if (what < 45) {
        const int i = (int)prng_below(&m->r, NODES);
        const lsn_t behind = m->at[m->writer] - m->at[i];
        if (i != m->writer)
            m->at[i] += behind ? prng_below(&m->r, (uint32_t)behind + 1) : 0;
    } else if (what < 65) {
        model_sample(m);
    } else if (what == 65) {
        model_restart(m);
    } else if (what == 66 && chance(m, 5)) {
        model_failover(m);
    } else {
        model_session(m, (int)prng_below(&m->r, SESSIONS));
    }
}

static void nobody_goes_back(void **state)
{
    (void)state;
    unsigned reads = 0, lost = 0, shown = 0, behind = 0;
    for (unsigned seed = 1; seed <= 300; seed++) {
        static struct model m;
        memset(&m, 0, sizeof(m));
        prng_init(&m.r, seed);
        m.now = 10;
        m.timeline = 1;
        m.t = (struct topology){.timeline = 1, .n_nodes = NODES, .lineage_known = true};
        m.t.sample.flush_covers = true;
        m.shows = 1000;
        for (int i = 0; i < NODES; i++) {
            m.at[i] = 1000;
            m.incarnation[i] = 1000 * (i + 1);
            m.t.nodes[i] =
                (struct topo_node){.role = i ? ROLE_REPLICA : ROLE_PRIMARY, .timeline = 1};
        }
        for (int i = 0; i < 4000; i++)
            model_turn(&m);
        reads += m.reads;
        lost += m.lost;
        shown += m.shown;
        behind += m.behind;
    }
    assert_true(reads > 50000 && lost > 10 && shown > 50000 && behind > 50000); /* it has tried */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(notification),
        cmocka_unit_test(quorum_failover),
        cmocka_unit_test(another_cluster),
        cmocka_unit_test(only_later_samples_bound),
        cmocka_unit_test(flush_or_insert),
        cmocka_unit_test(commits_without_a_flush),
        cmocka_unit_test(open_reads),
        cmocka_unit_test(a_replica_shows_more_than_its_position),
        cmocka_unit_test(an_older_replica_closes_no_read_of_another),
        cmocka_unit_test(unknown_incarnations_bound_nothing),
        cmocka_unit_test(the_primary_may_show_less),
        cmocka_unit_test(a_new_primary_shows_all),
        cmocka_unit_test(floors_survive_failovers),
        cmocka_unit_test(writes_without_a_position),
        cmocka_unit_test(tokens),
        cmocka_unit_test(levels),
        cmocka_unit_test(nobody_goes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
