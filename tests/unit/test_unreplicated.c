#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "replication/core/decide/unreplicated.h"

static void entries_match_by_parts(void **state)
{
    static const struct {
        const char *list;
        /* Whether it names app.public.job_peers, and all tables of app. */
        bool table, database;
    } rows[] = {
        {"", false, false},
        {" , ", false, false},
        {"job_peers", true, false},
        {"cache, public.job_peers ", true, false},
        {"app.public.job_peers", true, false},
        {"other.public.job_peers", false, false},
        {"app.job_peers", false, false},
        {"job", false, false},
        {"Job_peers", false, false},
        {"job_*", true, false},
        {"app*", false, false},
        {"public.*", true, false},
        {"app.*.*", true, true},
        {"other.*.*", false, false},
        {"*", true, true},
        {"x.app.public.job_peers", false, false},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (unreplicated_is_disposable(rows[i].list, "app", "public", "job_peers") !=
                rows[i].table ||
            unreplicated_is_disposable(rows[i].list, "app", NULL, NULL) != rows[i].database)
            fail_msg("\"%s\"", rows[i].list);
}

static void an_unsearched_database_counts_as_a_loss(void **state)
{
    struct unreplicated_tables tables = {0};
    char text[256];
    struct strbuf b;
    (void)state;
    assert_false(unreplicated_loss(NULL, -1, &tables, NULL));
    unreplicated_add_name(&tables.unsearched, "closed");
    assert_true(unreplicated_loss(NULL, -1, &tables, NULL));
    for (int i = 0; i < 4; i++)
        unreplicated_add_name(&tables.filled, "app.public.a_long_name");
    strbuf_init(&b, text, sizeof(text));
    assert_true(unreplicated_loss(NULL, -1, &tables, &b));
    assert_string_equal(text, "the rows of unlogged tables (app.public.a_long_name, "
                              "app.public.a_long_name, ...) and any unlogged rows in databases "
                              "that were not searched (closed)");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_match_by_parts),
        cmocka_unit_test(an_unsearched_database_counts_as_a_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
