/* Versions of collations: their comparison, the record of the primary's, and the databases that use them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"
#include "replication/core/coordination/coord_text.h"
#include "replication/core/decide/collation_record.h"
#include "replication/core/decide/collation_survey.h"

enum { LIBC = 1, ICU = 2, TAILORED = 4 };

static const struct collation_versions old = {{"2.36", "153.120", "153.120.42"}};
static const struct collation_versions new = {{"2.41", "153.128", "153.128.46"}};

static void comparison(void **state)
{
    (void)state;
    static const struct {
        struct collation_versions node;
        const char *equal;
        unsigned differ;
    } rows[] = {
        {{{"2.36", "153.120", "153.120.42"}}, "", 0},
        {{{"2.41", "153.120", "153.120.43"}}, "", LIBC | TAILORED},
        {{{"none", "", ""}}, "", LIBC},
        {{{"2.41", "153.128", ""}}, "2.31  2.41 2.36", ICU},
        {{{"2.41", "153.128", ""}}, "2.36 2.41, 153.128 153.120", 0},
        {{{"2.41", "", ""}}, "2.36 2.37, 2.40 2.41", LIBC},
        {{{"2.4", "", ""}}, "2.36 2.41", LIBC},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_true(collation_groups_valid(rows[i].equal));
        assert_int_equal(collation_versions_differ(&rows[i].node, &old, rows[i].equal),
                         rows[i].differ);
    }
    static const char *const invalid[] = {"on", "2.36, 2.41", "2.36 = 2.41", ", 2.36 2.41"};
    for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
        assert_false(collation_groups_valid(invalid[i]));
}

static void answers(void **state)
{
    (void)state;
    struct collation_answer a = {0};
    collation_answer_take(&a, 1, NULL);
    assert_int_equal(a.gap, COLLATION_QUERY_FAILED);
    collation_answer_take(&a, 1, (const char *[]){NULL, "153.120", "a,b", "t"});
    assert_int_equal(a.gap, COLLATION_LIBC_HIDDEN);
    assert_int_equal(collation_versions_known(&a.versions), ICU);
    collation_answer_take(&a, 1, (const char *[]){"2.36", NULL, NULL, "t"});
    assert_int_equal(a.gap, COLLATION_COMPLETE);
    assert_int_equal(collation_versions_known(&a.versions), LIBC | ICU);
    /* A restart may have loaded other libraries. */
    collation_answer_take(&a, 2, (const char *[]){NULL, NULL, NULL, "f"});
    assert_int_equal(collation_versions_known(&a.versions), 0);
}

static void record(void **state)
{
    (void)state;
    struct collation_record r = {0};
    collation_record_follow(&r, &(struct collation_versions){0}, "");
    assert_int_equal(r.serial, 0);
    collation_record_follow(&r, &old, "");
    collation_record_follow(&r, &old, "");
    collation_record_follow(&r, &(struct collation_versions){0}, "");
    assert_int_equal(r.serial, 1);
    assert_int_equal(collation_versions_known(&r.former), 0);

    collation_record_follow(&r, &new, "153.120 153.128");
    assert_int_equal(collation_versions_known(&r.former), LIBC | TAILORED);
    collation_record_trim(&r, LIBC, 0);
    assert_int_equal(collation_versions_known(&r.former), LIBC);
    /* The way back does not undo what was written meanwhile. */
    collation_record_follow(&r, &old, "");
    assert_string_equal(r.former.of[COLLATION_LIBC], "2.41");

    const uint64_t before = r.serial;
    collation_record_reindexed(&r, 1);
    assert_int_equal(r.serial, before + 1);
    assert_int_equal(collation_versions_known(&r.former), 0);
    collation_record_reindexed(&r, 5000);
    assert_int_equal(r.serial, 5000);
    collation_record_trim(&r, 0, LIBC);
    assert_int_equal(collation_versions_known(&r.primary), ICU | TAILORED);
}

static void stored_form(void **state)
{
    (void)state;
    char text[1024];
    struct strbuf b;
    struct coord_leader_lease lease = {.term = 1, .collations = {7, new, {{"2.36"}}}}, read;
    strbuf_init(&b, text, sizeof(text));
    coord_write_leader_lease(&lease, &b);
    /* Earlier versions skip a line that begins so. */
    assert_non_null(strstr(text, "\nnote.collations 2.41,2.36,153.128,,153.128.46,,7\n"));
    assert_true(coord_read_leader_lease(text, &read));
    assert_memory_equal(&read.collations, &lease.collations, sizeof(read.collations));

    static const char *const malformed[] = {"", "2.41,2.36,7", "2 41,,,,,,7", ",,,,,,7,8"};
    for (size_t i = 0; i < ARRAY_LEN(malformed); i++)
        assert_int_equal(collation_record_decode(malformed[i]).serial, 0);

    struct collation_record longest = {.serial = INT64_MAX};
    for (int k = 0; k < COLLATION_NR; k++)
        memset(longest.primary.of[k], '1', COLLATION_VERSION_MAX - 1);
    longest.former = longest.primary;
    collation_record_encode(&longest, text);
    assert_int_equal(collation_record_decode(text).serial, INT64_MAX);
}

static const char *names(const struct collation_survey *s, enum collation_set set, unsigned of)
{
    static char text[512];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    collation_survey_names(s, set, of, &b);
    return text;
}

static void survey(void **state)
{
    (void)state;
    static struct topology t = {.n_nodes = 3,
                                .nodes = {[1].other_collations = LIBC, [2].other_collations = ICU}};
    struct collation_database all[] = {{"shop", LIBC, LIBC, false, false},
                                       {"plain", 0, 0, false, false},
                                       {"a\nb", LIBC | ICU, ICU, false, false},
                                       {"changed", 0, 0, true, true}};
    struct collation_survey s = {0};
    assert_int_equal(collation_survey_union(&s, COLLATIONS_INDEXED), COLLATION_ALL);
    assert_string_equal(names(&s, COLLATIONS_USED, LIBC), "every database");
    s = (struct collation_survey){all, (int)ARRAY_LEN(all), true};
    collation_survey_sort(&s);
    assert_string_equal(names(&s, COLLATIONS_USED, LIBC), "databases a\\nb, shop");
    assert_string_equal(names(&s, COLLATIONS_INDEXED, LIBC), "database shop");

    collation_survey_publish(&s, &t);
    assert_true(t.other_collations);
    assert_int_equal(topology_other_collations(&t, "plain"), 0);
    assert_int_equal(topology_other_collations(&t, "shop"), 1 << 1);
    static const char *const unsafe[] = {"a\nb", "changed", "unlisted"};
    for (size_t i = 0; i < ARRAY_LEN(unsafe); i++)
        assert_int_equal(topology_other_collations(&t, unsafe[i]), 1 << 1 | 1 << 2);

    struct collation_database next;
    collation_survey_carry(&s, "plain", &next);
    assert_true(next.due && !next.stale && !next.used);
    collation_survey_carry(&s, "new", &next);
    assert_true(next.due && next.stale && next.used == COLLATION_ALL);
}

static void many_databases(void **state)
{
    (void)state;
    static struct topology t = {.n_nodes = 1, .nodes = {{.other_collations = LIBC}}};
    static struct collation_database all[TOPO_DATABASES_MAX + 1];
    const struct collation_survey s = {all, (int)ARRAY_LEN(all), true};
    for (int i = 0; i < s.n; i++) {
        snprintf(all[i].name, sizeof(all[i].name), "d%04d", i);
        all[i].used = ICU;
    }
    collation_survey_publish(&s, &t);
    assert_int_equal(topology_other_collations(&t, "d1023"), 0);
    assert_int_equal(topology_other_collations(&t, "d1024"), 1);
    assert_string_equal(names(&s, COLLATIONS_USED, ICU),
                        "databases d0000, d0001, d0002, d0003, d0004 and 1020 more");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(comparison),  cmocka_unit_test(answers), cmocka_unit_test(record),
        cmocka_unit_test(stored_form), cmocka_unit_test(survey),  cmocka_unit_test(many_databases),
    };
    return cmocka_run_group_tests_name("collations", tests, NULL, NULL);
}
