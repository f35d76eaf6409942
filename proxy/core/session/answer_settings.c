#include "answer_settings.h"

#include <string.h>

#include "replication/base/bug.h"

static bool can_see(struct answer_request request, const char *name)
{
    return !params_get(request.own, name) &&
           (request.lent || strcmp(name, "statement_timeout") != 0);
}

const char *answer_settings_difference(const struct params *a, const struct params *b,
                                       struct answer_request request)
{
    const char *a_name = "", *a_value = "", *b_name = "", *b_value = "";
    uint32_t a_at = 0, b_at = 0;
    BUG_ON(!request.own);
    if (LIKELY(params_equal(a, b)))
        return NULL;
    bool has_a = params_next(a, &a_at, &a_name, &a_value);
    bool has_b = params_next(b, &b_at, &b_name, &b_value);
    while (has_a || has_b) {
        const int order = !has_a ? 1 : !has_b ? -1 : strcmp(a_name, b_name);
        const char *name = order <= 0 ? a_name : b_name;
        if ((order != 0 || strcmp(a_value, b_value) != 0) && can_see(request, name))
            return name;
        if (order <= 0)
            has_a = params_next(a, &a_at, &a_name, &a_value);
        if (order >= 0)
            has_b = params_next(b, &b_at, &b_name, &b_value);
    }
    return NULL;
}
