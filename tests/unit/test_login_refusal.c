/* Which refused logins make a node down, and which never do. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "replication/base/attrs.h"
#include "replication/core/observe/health.h"
#include "replication/core/observe/login_refusal.h"

#define SEC USEC_PER_SEC

static void errors_are_classified(void **state)
{
    static const struct {
        const char *sqlstate, *text;
        enum login_result result;
    } rows[] = {
        {"3D000", "The database subdirectory \"base/5\" is missing.", LOGIN_DAMAGE},
        {"3D000", "Das Datenbankunterverzeichnis »base/5« fehlt.", LOGIN_DAMAGE},
        {"3D000", "The database subdirectory \"pg_tblspc/16400/PG_15/5\" is missing", LOGIN_DAMAGE},
        {"22023", "\"base/5\" is not a valid data directory", LOGIN_DAMAGE},
        {"58P01", "could not open file \"global/pg_filenode.map\"", LOGIN_DAMAGE},
        {"42501", "could not access directory \"base/5\": Permission denied", LOGIN_DAMAGE},
        {"XX002", "index \"pg_class_oid_index\" contains unexpected zero page", LOGIN_DAMAGE},
        {"58P01", "could not access file \"no_such_library\"", LOGIN_FAULT},
        {"XX000", "could not write init file", LOGIN_FAULT},
        {"3D000", "database \"shop\" does not exist", LOGIN_DENIED},
        {"3D000", "socket \"/srv/base/1/.s.PGSQL.5432\" failed: no database", LOGIN_DENIED},
        {"3D000", "database \"database/1\" does not exist base/", LOGIN_DENIED},
        {"42501", "permission denied for database \"shop\"", LOGIN_DENIED},
        {"28P01", "password authentication failed for user \"base/1\"", LOGIN_DENIED},
        {"55000", "database \"shop\" is not currently accepting connections", LOGIN_DENIED},
        {"22023", "invalid value for parameter \"work_mem\"", LOGIN_UNDECIDED},
        {"53300", "sorry, too many clients already", LOGIN_UNDECIDED},
        {"53000", "could not open file \"base/5/1259\": Too many open files", LOGIN_UNDECIDED},
        {"53100", "could not write to file \"base/5/1259\": No space left", LOGIN_UNDECIDED},
        {"57P03", "the database system is starting up", LOGIN_UNDECIDED},
        {"", "no answer within the deadline", LOGIN_UNDECIDED},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        if (login_refusal_classify(rows[i].sqlstate, slice_of(rows[i].text)) != rows[i].result)
            fail_msg("%s %s", rows[i].sqlstate, rows[i].text);
        assert_true(rows[i].result < LOGIN_FAULT || login_refusal_possible(rows[i].sqlstate));
    }
    assert_false(login_refusal_possible("28P01"));
    assert_false(login_refusal_possible(""));
}

static void only_damage_everywhere_is_down(void **state)
{
    static const struct {
        const char *name;
        struct login_round round;
        enum login_scope scope;
        bool down;
    } rows[] = {
        /* clang-format off */
        {"all files are gone", {{[LOGIN_DAMAGE] = 3}, false}, REFUSES_ALL, true},
        {"beside a forbidden database", {{[LOGIN_DAMAGE] = 2, [LOGIN_DENIED] = 1}, false}, REFUSES_ALL, true},
        {"one database works", {{[LOGIN_DAMAGE] = 7, [LOGIN_ACCEPTED] = 1}, true}, REFUSES_SOME, false},
        {"one may work", {{[LOGIN_DAMAGE] = 2, [LOGIN_UNDECIDED] = 1}, true}, REFUSES_SOME, false},
        {"the monitor's only database", {{[LOGIN_DAMAGE] = 1, [LOGIN_DENIED] = 2}, false}, REFUSES_SOME, false},
        {"and that of clients", {{[LOGIN_DAMAGE] = 1, [LOGIN_DENIED] = 2}, true}, REFUSES_ALL, true},
        {"a library of the monitor", {{[LOGIN_FAULT] = 3}, false}, REFUSES_NONE, false},
        {"a library of everybody", {{[LOGIN_FAULT] = 3}, true}, REFUSES_ALL, false},
        {"a wrong password", {{[LOGIN_DENIED] = 3}, true}, REFUSES_NONE, false},
        {"too many connections", {{[LOGIN_UNDECIDED] = 3}, true}, REFUSES_NONE, false},
        {"only clients are refused", {{[LOGIN_ACCEPTED] = 3}, true}, REFUSES_NONE, false},
        /* clang-format on */
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct login_refusal r = {0};
        for (int second = 1; second < 100; second++)
            login_refusal_take(&r, &rows[i].round, second * SEC);
        if (r.scope != rows[i].scope || r.down != rows[i].down)
            fail_msg("%s: scope %d, down %d", rows[i].name, r.scope, r.down);
    }
}

static void damage_must_last(void **state)
{
    const struct login_round bad = {{[LOGIN_DAMAGE] = 3}, false};
    const struct login_round good = {{[LOGIN_ACCEPTED] = 3}, false};
    struct login_refusal r = {0};
    (void)state;
    for (int second = 1; second <= 5; second++) {
        assert_false(r.down);
        login_refusal_take(&r, &bad, second * SEC);
    }
    assert_true(r.down);
    login_refusal_take(&r, &good, 6 * SEC);
    assert_false(r.down);
    /* Time alone is not enough: the machine may have been paused. */
    login_refusal_take(&r, &bad, 7 * SEC);
    login_refusal_take(&r, &bad, 700 * SEC);
    assert_false(r.down);
}

static void a_damaged_node_is_down_although_it_answers(void **state)
{
    struct health h;
    struct health_policy p;
    struct observation o = {.outcome = OBSERVE_OK, .sent_at = SEC, .received_at = SEC};
    (void)state;
    health_policy_default(&p);
    health_init(&h);
    h.damaged = true;
    assert_true(health_probed(&h, &p, &o));
    assert_int_equal(h.verdict, HEALTH_DOWN);
    assert_true(health_down_but_running(&h));
    o.sent_at = o.received_at = 2 * SEC;
    o.outcome = OBSERVE_AUTH;
    assert_false(health_probed(&h, &p, &o));
    assert_true(h.suspect_at == SEC && h.since == SEC);
    h.damaged = false;
    o.outcome = OBSERVE_OK;
    assert_true(health_probed(&h, &p, &o));
    assert_int_equal(h.verdict, HEALTH_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_are_classified),
        cmocka_unit_test(only_damage_everywhere_is_down),
        cmocka_unit_test(damage_must_last),
        cmocka_unit_test(a_damaged_node_is_down_although_it_answers),
    };
    return cmocka_run_group_tests_name("login_refusal", tests, NULL, NULL);
}
