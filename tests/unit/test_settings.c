/* SET, SHOW and RESET of tanist.*: what is ours, what is the server's, what is neither. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <string.h>

#include "proxy/core/session/settings.h"

static struct slice text(const char *s)
{
    return (struct slice){s, strlen(s)};
}

static void ours(void **state)
{
    (void)state;
    static const struct {
        const char *sql;
        enum settings_verb verb;
        enum settings_name name;
        const char *value;
        bool is_default, local;
    } rows[] = {
        {"SET tanist.consistency = 'global'", SETTINGS_SET, SETTINGS_CONSISTENCY, "global", 0, 0},
        {"  set session Tanist.Consistency to session ;", SETTINGS_SET, SETTINGS_CONSISTENCY,
         "session", 0, 0},
        {"SET LOCAL tanist.route = primary", SETTINGS_SET, SETTINGS_ROUTE, "primary", 0, 1},
        {"SET tanist.max_lag TO DEFAULT", SETTINGS_SET, SETTINGS_MAX_LAG, "DEFAULT", 1, 0},
        {"SET tanist.max_lag = 500", SETTINGS_SET, SETTINGS_MAX_LAG, "500", 0, 0},
        {"/* x */ SHOW tanist.floor", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SHOW tanist.floor", SETTINGS_SHOW, SETTINGS_FLOOR, "", 0, 0},
        {"show /* x */ tanist . node;", SETTINGS_SHOW, SETTINGS_NODE, "", 0, 0},
        {"RESET tanist.floor", SETTINGS_RESET, SETTINGS_FLOOR, "", 1, 0},
        {"SHOW tanist.colour", SETTINGS_SHOW, SETTINGS_UNKNOWN, "", 0, 0},
        {"SET tanist.floor = 'a''b'", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SET tanist.floor = 1, 2", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SET tanist.floor", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SHOW tanist.floor; SELECT 1", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SELECT 1 FROM tanist.floor", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SET search_path = tanist", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SET tanistic.x = 1234", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SHOW tanist_version", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
        {"SET", SETTINGS_NONE, SETTINGS_UNKNOWN, "", 0, 0},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct settings_command c = {0};
        const bool yes = settings_parse(text(rows[i].sql), false, &c);
        assert_int_equal(yes, rows[i].verb != SETTINGS_NONE);
        if (!yes)
            continue;
        assert_int_equal(c.verb, rows[i].verb);
        assert_int_equal(c.name, rows[i].name);
        assert_int_equal(c.local, rows[i].local);
        assert_int_equal(c.is_default, rows[i].is_default);
        assert_string_equal(c.value, rows[i].value);
    }
}

static void outcomes(void **state)
{
    (void)state;
    static const struct {
        struct settings_change change;
        enum settings_outcome outcome;
    } rows[] = {
        {{.after = ""}, SETTINGS_UNCHANGED},
        {{.after = "a", .named = true}, SETTINGS_WAS_SET},
        /* A function has set it. */
        {{.before = "a", .after = "b"}, SETTINGS_WAS_SET},
        /* The statement that named it was rolled back. */
        {{.before = "a", .after = "a", .resets = true, .named = true}, SETTINGS_UNCHANGED},
        /* A query for all settings finds the role's default. */
        {{.after = "r", .initial = "r", .resets = true}, SETTINGS_UNCHANGED},
        {{.before = "a", .after = "r", .initial = "r", .named = true}, SETTINGS_WAS_SET},
        {{.before = "a", .after = "r", .initial = "r", .resets = true}, SETTINGS_WAS_RESET},
        {{.before = "a", .resets = true}, SETTINGS_WAS_RESET},
        {{.before = "a", .named = true}, SETTINGS_WAS_RESET},
        /* The server connection had not got the session's value yet. */
        {{.resets = true, .named = true}, SETTINGS_WAS_RESET},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (settings_outcome(&rows[i].change) != rows[i].outcome)
            fail_msg("row %zu", i);
}

static void the_query_names_every_writable_setting(void **state)
{
    (void)state;
    for (int i = SETTINGS_UNKNOWN + 1; i < SETTINGS_NR; i++)
        assert_int_equal(strstr(SETTINGS_SQL, settings_full_name((enum settings_name)i)) != NULL,
                         i <= SETTINGS_LAST_WRITABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(ours), cmocka_unit_test(outcomes),
                                       cmocka_unit_test(the_query_names_every_writable_setting)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
