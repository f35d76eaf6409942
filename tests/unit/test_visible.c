/* What the writer shows: the rules one by one, then a model of a writer whose commits take their time, and of a replica that is
 * asked. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/prng.h"
#include "replication/core/observe/visible.h"

static void take(struct visible *v, lsn_t lsn, uint64_t next, uint64_t xmin)
{
    const struct visible_sample s = {
        .sent_at = (usec_t)lsn + 1, .flush_lsn = lsn, .next = next, .xmin = xmin};
    visible_take(v, &s);
}

static void a_later_snapshot_shows(void **state)
{
    (void)state;
    struct visible v;
    visible_reset(&v, 1);
    take(&v, 100, 10, 10); /* nothing runs */
    assert_true(v.lsn == 100 && v.at == 101 && v.n == 0);
    take(&v, 200, 12, 11); /* 11 does */
    assert_true(v.lsn == 100 && v.n == 1);
    take(&v, 300, 15, 11);
    take(&v, 400, 16, 14); /* 11 to 13 are done */
    assert_true(v.lsn == 200 && v.n == 2);
    take(&v, 500, 16, 14); /* with the same end the older position is of no use */
    assert_true(v.lsn == 200 && v.n == 2);
    take(&v, 500, 16, 16);
    assert_true(v.lsn == 500 && v.at == 501 && v.n == 0);
    take(&v, 600, 0, 100); /* not known */
    take(&v, 0, 100, 100);
    assert_true(v.lsn == 500);
    take(&v, 700, 20, 18);
    take(&v, 650, 20, 18); /* a server that goes back: all is forgotten */
    assert_true(v.lsn == 0 && v.n == 1 && v.timeline == 1);
}

static void overlapping_samples(void **state)
{
    (void)state;
    struct visible v;
    visible_reset(&v, 1);
    struct visible_sample s = {
        .sent_at = 10, .received_at = 20, .flush_lsn = 200, .next = 12, .xmin = 11};
    visible_take(&v, &s);
    assert_false(visible_is_held_back(&v, 20));
    assert_true(visible_is_held_back(&v, USEC_PER_SEC));
    s = (struct visible_sample){
        .sent_at = 19, .received_at = 30, .flush_lsn = 100, .next = 11, .xmin = 11};
    visible_take(&v, &s);
    assert_true(v.lsn == 0 && v.n == 1 && v.flushed == 200);
    s = (struct visible_sample){
        .sent_at = 20, .received_at = 40, .flush_lsn = 300, .next = 12, .xmin = 12};
    visible_take(&v, &s);
    assert_true(v.lsn == 300 && v.at == 20);
    assert_false(visible_is_held_back(&v, USEC_PER_SEC));
}

static void the_oldest_are_kept(void **state)
{
    (void)state;
    struct visible v;
    visible_reset(&v, 1);
    for (uint64_t i = 1; i <= 3 * VISIBLE_PENDING_MAX; i++)
        take(&v, 100 * i, 10 + i, 5);
    assert_int_equal(v.n, VISIBLE_PENDING_MAX);
    assert_true(v.pending[0].lsn == 100 &&
                v.pending[v.n - 1].lsn == UINT64_C(300) * VISIBLE_PENDING_MAX);
    take(&v, 100000, 1000, 12);
    assert_true(v.lsn == 200);
    take(&v, 100001, 2000, 1000);
    assert_true(v.lsn == 100000);
}

static void replicas_are_asked(void **state)
{
    (void)state;
    struct visible v;
    char text[64];
    visible_reset(&v, 7);
    assert_false(visible_ask(&v, text, sizeof(text)));
    take(&v, 100, 20, 15);
    struct visible_sample s = {.flush_lsn = 200,
                               .next = 30,
                               .xmin = 15,
                               .detailed = true,
                               .xmax = 28,
                               .n_xids = 3,
                               .xids = {15, 22, 27}};
    visible_take(&v, &s);
    assert_true(visible_ask(&v, text, sizeof(text)));
    assert_string_equal(text, "15,22,27");
    assert_true(v.upto == 200 && v.before == 30 && v.xmax == 28);
    assert_false(visible_ask(&v, text, 4));

    static const struct visible_said no[] = {
        {.given = false, .timeline = 7, .upto = 200, .replayed = 500},
        {.given = true, .timeline = 6, .upto = 200, .replayed = 500},
        {.given = true, .timeline = 7, .upto = 200, .replayed = 99},
        {.given = true, .timeline = 7, .upto = 200, .replayed = 500, .ended = 15},
    };
    for (size_t i = 0; i < sizeof(no) / sizeof(no[0]); i++) {
        visible_answer(&v, &no[i]);
        assert_true(v.lsn == 0);
    }
    struct visible w = v;
    /* 22 has committed there: up to 100 nothing after 19 can have. */
    visible_answer(&w,
                   &(struct visible_said){
                       .given = true, .timeline = 7, .upto = 200, .replayed = 500, .ended = 22});
    assert_true(w.lsn == 100 && w.n == 1);
    w = v; /* it has replayed only that much */
    visible_answer(
        &w, &(struct visible_said){.given = true, .timeline = 7, .upto = 200, .replayed = 150});
    assert_true(w.lsn == 100 && w.n == 1);
    w = v;
    take(&w, 300, 40, 15); /* not among what it was asked about */
    visible_answer(
        &w, &(struct visible_said){.given = true, .timeline = 7, .upto = 200, .replayed = 500});
    assert_true(w.lsn == 200 && w.n == 1);

    /* It has replayed less than anybody remembers: all that was flushed before the snapshot is shown up to there. */
    w = v;
    s.flush_lsn = 400;
    s.next = 50;
    visible_take(&w, &s);
    assert_true(w.known == 200);
    const struct visible_said stuck = {
        .given = true, .timeline = 7, .upto = 400, .known = w.known, .replayed = 60};
    visible_answer(&w, &stuck);
    assert_true(w.lsn == 60 && w.at == 0 && w.n == 3);

    s.xmax = 10; /* too many that nothing is known of */
    s.next = 100000;
    visible_take(&v, &s);
    assert_false(visible_ask(&v, text, sizeof(text)));
}

static void texts(void **state)
{
    (void)state;
    static const struct {
        const char *snapshot, *age;
        bool ok, detailed;
        uint64_t xmin, next, xmax;
        int n;
    } rows[] = {
        {"745", "742", true, false, 745, 745, 0, 0},
        {"745", "750", true, false, 745, 753, 0, 0},
        {"745:750:", "750", true, true, 745, 753, 750, 0},
        {"745:750:745,747", "750", true, true, 745, 753, 750, 2},
        {"745:750:745,x", "750", true, false, 745, 753, 750, 1},
        {"745:750", "750", true, false, 745, 753, 750, 0},
        /* The age is of 32 bits, and goes around. */
        {"4294967290", "-4", true, false, 4294967290, 4294967295, 0, 0},
        {"4294967290", "5", true, false, 4294967290, 4294967304, 0, 0},
        {"8589934592", "7", true, false, 8589934592, 8589934602, 0, 0},
        {"3000000000", "-1294967299", true, false, 3000000000, 3000000000, 0, 0},
        {"", "1", false, false, 0, 0, 0, 0},
        {"1", "", false, false, 0, 0, 0, 0},
        {"1x", "1", false, false, 0, 0, 0, 0},
        {"1", "1x", false, false, 0, 0, 0, 0},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        static struct visible_sample s;
        memset(&s, 0, sizeof(s));
        assert_int_equal(visible_parse(rows[i].snapshot, rows[i].age, &s), rows[i].ok);
        if (!rows[i].ok)
            continue;
        assert_true(s.xmin == rows[i].xmin && s.detailed == rows[i].detailed);
        assert_true(s.next == rows[i].next);
        if (s.detailed)
            assert_true(s.xmax == rows[i].xmax && s.n_xids == rows[i].n);
    }
    char many[16 * VISIBLE_XIDS_MAX];
    struct visible_sample s = {0};
    size_t n = (size_t)snprintf(many, sizeof(many), "100:5000:1000");
    for (int i = 0; i < VISIBLE_XIDS_MAX; i++)
        n += (size_t)snprintf(many + n, sizeof(many) - n, ",1000");
    assert_true(visible_parse(many, "5000", &s) && !s.detailed && s.next == 5003);
}

/* -- the model -------------------------------------------------------------------------------------------------------- */

enum { XIDS = 2000, RUNNING_MAX = 12 };

struct model {
    struct prng r;
    lsn_t lsn, replayed, replayed_known;
    uint64_t next, latest; /* the next id; one more than the newest that is done */
    lsn_t committed[XIDS]; /* where; 0: not (yet) */
    bool running[XIDS], long_one[XIDS];
    uint64_t runs[RUNNING_MAX];
    int n_running;
    struct visible v;
    struct visible_sample sampled; /* is on its way */
    bool on_its_way;
    struct visible_said said; /* likewise */
    unsigned advances;
};

static void model_transaction(struct model *m)
{
    if (m->n_running == 0 || (m->n_running < RUNNING_MAX && prng_below(&m->r, 3) == 0)) {
        m->long_one[m->next] = prng_below(&m->r, 40) == 0;
        m->running[m->next] = true;
        m->runs[m->n_running++] = m->next++;
        return;
    }
    const uint32_t i = prng_below(&m->r, (uint32_t)m->n_running);
    const uint64_t x = m->runs[i];
    if (m->committed[x] == 0 && !(m->long_one[x] && prng_below(&m->r, 400))) {
        m->committed[x] = ++m->lsn;
    } else if (m->committed[x] && prng_below(&m->r, 4) == 0) { /* it has been waiting */
        m->running[x] = false;
        m->runs[i] = m->runs[--m->n_running];
        m->latest = x >= m->latest ? x + 1 : m->latest;
    }
}

/* The snapshot, some time, the position, some time, the next id. */
static void model_sample(struct model *m)
{
    struct visible_sample *s = &m->sampled;
    s->detailed = prng_below(&m->r, 2) == 0;
    s->n_xids = 0;
    s->xmax = s->xmin = m->latest;
    for (uint64_t x = m->latest; x-- > 3;)
        if (m->running[x]) {
            s->xmin = x;
            s->xids[s->n_xids++] = x;
        }
    while (prng_below(&m->r, 3))
        model_transaction(m);
    s->flush_lsn = m->lsn;
    while (prng_below(&m->r, 3))
        model_transaction(m);
    s->next = m->next;
    m->on_its_way = true;
}

static void model_ask(struct model *m)
{
    char text[16 * VISIBLE_XIDS_MAX];
    uint64_t m_xmax = 3;
    if (!visible_ask(&m->v, text, sizeof(text)))
        return;
    for (uint64_t x = 3; x < m->next; x++) /* of the replica */
        if (m->committed[x] && m->committed[x] <= m->replayed)
            m_xmax = x + 1;
    m->said = (struct visible_said){.given = true,
                                    .timeline = 1,
                                    .upto = m->v.upto,
                                    .known = m->v.known,
                                    .replayed = m->replayed_known};
    for (uint64_t x = m_xmax; x-- > 3;) {
        bool asked = x >= m->v.xmax && x < m->v.before;
        for (int i = 0; i < m->v.n_xids; i++)
            asked |= m->v.xids[i] == x;
        if (asked && m->committed[x] && m->committed[x] <= m->replayed)
            m->said.ended = x;
    }
}

static void model_check(struct model *m, lsn_t before)
{
    if (m->v.lsn == before)
        return;
    m->advances++;
    for (uint64_t x = 3; x < m->next; x++)
        assert_false(m->running[x] && m->committed[x] && m->committed[x] <= m->v.lsn);
}

static void nothing_below_is_hidden(void **state)
{
    (void)state;
    unsigned advances = 0;
    for (unsigned seed = 1; seed <= 40; seed++) {
        static struct model m;
        memset(&m, 0, sizeof(m));
        prng_init(&m.r, seed);
        m.next = m.latest = 3;
        m.lsn = 1;
        visible_reset(&m.v, 1);
        while (m.next < XIDS - 50) {
            const lsn_t before = m.v.lsn;
            switch (prng_below(&m.r, 12)) {
            case 0:
                if (!m.on_its_way)
                    model_sample(&m);
                break;
            case 1:
                if (m.on_its_way)
                    visible_take(&m.v, &m.sampled);
                m.on_its_way = false;
                break;
            case 2:
                m.replayed += prng_below(&m.r, (uint32_t)(m.lsn - m.replayed) + 1);
                break;
            case 3:
                m.replayed_known = m.replayed;
                break;
            case 4:
                if (!m.said.given)
                    model_ask(&m);
                break;
            case 5:
                visible_answer(&m.v, &m.said);
                m.said.given = false;
                break;
            default:
                model_transaction(&m);
            }
            model_check(&m, before);
        }
        advances += m.advances;
        assert_true(m.v.lsn + 500 > m.lsn);
    }
    assert_true(advances > 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_snapshot_shows),  cmocka_unit_test(the_oldest_are_kept),
        cmocka_unit_test(replicas_are_asked),      cmocka_unit_test(texts),
        cmocka_unit_test(nothing_below_is_hidden), cmocka_unit_test(overlapping_samples),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
