#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/metadata/server_hba_sql.h"

static void a_reload_is_told_from_a_new_session(void **state)
{
    static const struct server_hba_load seen = {.server = 1, .pid = 10, .loaded_at = 100};
    static const struct {
        struct server_hba_load now;
        bool reloaded;
    } cases[] = {
        {{.server = 1, .pid = 10, .loaded_at = 100}, false},
        {{.server = 1, .pid = 10, .loaded_at = 101}, true},
        /* The server's clock was set back. */
        {{.server = 1, .pid = 10, .loaded_at = 99}, true},
        /* A new session has the postmaster's time of the same reload. */
        {{.server = 1, .pid = 11, .loaded_at = 99}, false},
        {{.server = 1, .pid = 11, .loaded_at = 100}, false},
        {{.server = 1, .pid = 11, .loaded_at = 101}, true},
        {{.server = 2, .pid = 11, .loaded_at = 99}, true},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(server_hba_reloaded(&seen, &cases[i].now), cases[i].reloaded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_reload_is_told_from_a_new_session)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
