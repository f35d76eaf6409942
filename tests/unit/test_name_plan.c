#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "proxy/core/session/name_plan.h"
#include "replication/base/str.h"

/* Sets of requests and of what a server holds. */
enum {
    PARSE = 1 << NAME_PARSE,
    USE = 1 << NAME_BIND | 1 << NAME_DESCRIBE,
    CLOSE = 1 << NAME_CLOSE
};
enum { LACKS = 1 << HELD_NOTHING, HAS = 1 << HELD_STATEMENT, CHANGED = 1 << HELD_CHANGED };
enum { ANY = LACKS | HAS | CHANGED };
enum {
    RESERVED = 1,
    MAYBE_MADE = 2,
    OVER_LIMIT = 4,
    DESCRIBED = 8,
    DESCRIBING = 16,
    FLAGS_NR = 32
};

/* Flags that a row names neither in `with` nor in `without` must not matter. */
static const struct row {
    unsigned requests;
    enum name_meaning meaning;
    unsigned held, with, without;
    enum name_plan plan;
} rows[] = {
    {PARSE | CLOSE, NAME_UNNAMED, ANY, 0, 0, PLAN_SET_UNNAMED},
    {USE, NAME_UNNAMED, HAS, 0, 0, PLAN_PASS},
    {USE, NAME_UNNAMED, LACKS, 0, 0, PLAN_RESTORE_UNNAMED},

    {PARSE, NAME_PARSED, ANY, 0, 0, PLAN_DUPLICATE},
    {USE, NAME_PARSED, HAS, 0, 0, PLAN_RENAME},
    {USE, NAME_PARSED, LACKS | CHANGED, DESCRIBING, 0, PLAN_WAIT},
    {USE, NAME_PARSED, CHANGED, 0, DESCRIBING, PLAN_REFUSE_CHANGED},
    {USE, NAME_PARSED, LACKS, DESCRIBED, DESCRIBING, PLAN_VERIFY},
    {USE, NAME_PARSED, LACKS, 0, DESCRIBED | DESCRIBING, PLAN_PREPARE},
    {CLOSE, NAME_PARSED, ANY, 0, 0, PLAN_CLOSE_LOCALLY},

    {PARSE, NAME_MADE, HAS, 0, 0, PLAN_PASS},
    {PARSE, NAME_MADE, LACKS, 0, 0, PLAN_DUPLICATE},
    {USE, NAME_MADE, ANY, 0, RESERVED, PLAN_PASS},
    {USE, NAME_MADE, ANY, RESERVED, 0, PLAN_HIDE},
    {CLOSE, NAME_MADE, ANY, 0, 0, PLAN_CLOSE_MADE},

    {PARSE, NAME_UNKNOWN, ANY, OVER_LIMIT, 0, PLAN_REFUSE_MEMORY},
    {PARSE, NAME_UNKNOWN, ANY, MAYBE_MADE, OVER_LIMIT, PLAN_PROBE},
    {PARSE, NAME_UNKNOWN, ANY, 0, MAYBE_MADE | OVER_LIMIT, PLAN_ADD},
    {USE, NAME_UNKNOWN, HAS, 0, 0, PLAN_HIDE},
    {USE, NAME_UNKNOWN, LACKS, RESERVED, 0, PLAN_HIDE},
    {USE, NAME_UNKNOWN, LACKS, 0, RESERVED, PLAN_PASS},
    {CLOSE, NAME_UNKNOWN, ANY, MAYBE_MADE, 0, PLAN_CLOSE_MADE},
    {CLOSE, NAME_UNKNOWN, ANY, 0, MAYBE_MADE, PLAN_CLOSE_LOCALLY},
};

static void check(enum name_request request, enum name_meaning meaning, enum name_held held,
                  unsigned flags)
{
    const struct name_facts f = {.request = request,
                                 .meaning = meaning,
                                 .held = held,
                                 .reserved = flags & RESERVED,
                                 .maybe_made = flags & MAYBE_MADE,
                                 .over_limit = flags & OVER_LIMIT,
                                 .described = flags & DESCRIBED,
                                 .describing = flags & DESCRIBING};
    unsigned matches = 0;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct row *r = &rows[i];
        if (!(r->requests >> request & 1) || r->meaning != meaning || !(r->held >> held & 1) ||
            (flags & r->with) != r->with || (flags & r->without))
            continue;
        matches++;
        if (name_plan_of(&f) != r->plan)
            fail_msg("row %zu, request %d, held %d, flags %u", i, request, held, flags);
    }
    if (matches != 1)
        fail_msg("%u rows for request %d, meaning %d, held %d, flags %u", matches, request, meaning,
                 held, flags);
}

static void every_case_has_one_row(void **state)
{
    (void)state;
    for (enum name_request request = 0; request < NAME_REQUEST_NR; request++)
        for (enum name_meaning meaning = 0; meaning < NAME_MEANING_NR; meaning++)
            for (enum name_held held = 0; held < HELD_NR; held++)
                for (unsigned flags = 0; flags < FLAGS_NR; flags++)
                    if (held != HELD_CHANGED || meaning == NAME_PARSED)
                        check(request, meaning, held, flags);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_case_has_one_row)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
