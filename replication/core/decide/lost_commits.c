#include "lost_commits.h"

#include <stdio.h>

#include "replication/base/attrs.h"

/* A failover of the night must still show in the morning. */
static const usec_t REPORTED_FOR = 24 * 3600 * USEC_PER_SEC;

bool lost_commits_recent(const struct lost_commits *l, usec_t wall)
{
    return l->at != 0 && wall - l->at < REPORTED_FOR;
}

void lost_commits_text(const struct lost_commits *l, usec_t wall, struct strbuf *out)
{
    char from[24], to[24];
    const long long minutes = wall > l->at ? (wall - l->at) / USEC_PER_SEC / 60 : 0;
    strbuf_adds(out, "a failover lost commits ");
    if (minutes >= 120)
        strbuf_addf(out, "%lld hours ago", minutes / 60);
    else if (minutes >= 2)
        strbuf_addf(out, "%lld minutes ago", minutes);
    else
        strbuf_adds(out, "just now");
    strbuf_addf(out, ": the promoted node lacked at least %llu bytes of WAL (%s to %s)",
                (unsigned long long)(l->to - l->from), lsn_text(l->from, from),
                lsn_text(l->to, to));
}

void lost_commits_encode(const struct lost_commits *l, char out[LOST_COMMITS_TEXT_MAX])
{
    snprintf(out, LOST_COMMITS_TEXT_MAX, "%lld %llu %llu", (long long)l->at,
             (unsigned long long)l->from, (unsigned long long)l->to);
}

struct lost_commits lost_commits_decode(const char *text)
{
    uint64_t numbers[3];
    if (!str_to_u64s(text, numbers, ARRAY_LEN(numbers)) || numbers[0] > INT64_MAX ||
        numbers[1] >= numbers[2])
        return (struct lost_commits){0};
    return (struct lost_commits){.at = (usec_t)numbers[0], .from = numbers[1], .to = numbers[2]};
}
