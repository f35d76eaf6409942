#include "counters.h"

#include <string.h>

#include "replication/base/attrs.h"

void counters_inherit(struct group_stats *to, const struct group_stats *from)
{
    uint64_t sum[sizeof(*to) / sizeof(uint64_t)], more[ARRAY_LEN(sum)];
    static_assert(sizeof(sum) == sizeof(*to), "counters and nothing else");
    memcpy(sum, to, sizeof(sum));
    memcpy(more, from, sizeof(more));
    for (size_t i = 0; i < ARRAY_LEN(sum); i++)
        sum[i] += more[i];
    memcpy(to, sum, sizeof(sum));
}
