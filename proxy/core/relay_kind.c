#include "relay_kind.h"

#include <string.h>
#include <strings.h>

const char *relay_kind_name(enum relay_kind k)
{
    static const char *const names[RELAY_NR] = {"none", "physical", "logical"};
    return names[k];
}

/* PostgreSQL takes any unambiguous beginning of these words (parse_bool). */
static bool begins(const char *word, const char *value, size_t least)
{
    const size_t n = strlen(value);
    return n >= least && strncasecmp(word, value, n) == 0;
}

int relay_kind_of(const char *value)
{
    if (strcmp(value, "database") == 0)
        return RELAY_LOGICAL;
    if (begins("true", value, 1) || begins("yes", value, 1) || begins("on", value, 2) ||
        strcmp(value, "1") == 0)
        return RELAY_PHYSICAL;
    if (begins("false", value, 1) || begins("no", value, 1) || begins("off", value, 2) ||
        strcmp(value, "0") == 0)
        return RELAY_NONE;
    return -1;
}
