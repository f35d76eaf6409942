#include "txlimits.h"

#include <stdlib.h>
#include <string.h>

#include "replication/base/attrs.h"

static usec_t parse_time(struct slice value)
{
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"", 1},      {"us", 1e-3}, {"ms", 1},   {"s", 1e3},
                 {"min", 6e4}, {"h", 36e5},  {"d", 864e5}};
    char text[48], *end;
    if (value.n == 0 || !slice_copy(text, sizeof(text), value))
        return 0;
    /* PostgreSQL reads integers in octal and hexadecimal too. */
    double number = (double)strtoll(text, &end, 0);
    if (*end == '.' || *end == 'e' || *end == 'E')
        number = strtod(text, &end);
    end += strspn(end, " \t");
    end[strcspn(end, " \t")] = '\0';
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        const double rounded = number * units[i].ms + 0.5;
        if (strcmp(end, units[i].name) == 0 && rounded >= 1 && rounded <= INT32_MAX)
            return (usec_t)rounded * USEC_PER_MS;
    }
    return 0;
}

void txlimits_take(struct txlimits *l, struct slice name, struct slice value)
{
    if (slice_ieq(name, "idle_in_transaction_session_timeout"))
        l->idle = parse_time(value);
    else if (slice_ieq(name, "transaction_timeout"))
        l->total = parse_time(value);
    else if (slice_ieq(name, "statement_timeout"))
        l->statement = parse_time(value);
}
