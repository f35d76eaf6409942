#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/core/session/check_verdict.h"
#include "replication/base/str.h"

static void verdicts(void **state)
{
    static const struct {
        const char *sqlstate;
        int code;
        bool primary_up;
        enum check_verdict at_first, later;
    } rows[] = {
        {"42501", ERR_SERVER, true, CHECK_BROKEN, CHECK_BROKEN},
        {"28P01", ERR_AUTH, true, CHECK_BROKEN, CHECK_BROKEN},
        {"", ERR_TIMEOUT, true, CHECK_TOLERATED, CHECK_BROKEN},
        {"57014", ERR_SERVER, true, CHECK_TOLERATED, CHECK_BROKEN},
        {"53300", ERR_SERVER, true, CHECK_TOLERATED, CHECK_UNREACHABLE},
        {"57P03", ERR_SERVER, true, CHECK_TOLERATED, CHECK_UNREACHABLE},
        {"", ERR_EOF, true, CHECK_TOLERATED, CHECK_UNREACHABLE},
        {"", ERR_TIMEOUT, false, CHECK_TOLERATED, CHECK_UNREACHABLE},
        {"42501", ERR_SERVER, false, CHECK_TOLERATED, CHECK_UNREACHABLE},
    };
    const usec_t grace = CHECK_GRACE_S * USEC_PER_SEC;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct err e = {.code = rows[i].code};
        str_copy(e.sqlstate, sizeof(e.sqlstate), rows[i].sqlstate);
        if (check_verdict_of(&e, rows[i].primary_up, grace - 1) != rows[i].at_first ||
            check_verdict_of(&e, rows[i].primary_up, grace) != rows[i].later)
            fail_msg("row %zu", i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(verdicts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
