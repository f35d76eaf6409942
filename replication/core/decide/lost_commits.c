#include "lost_commits.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/attrs.h"

/* A failover of the night must still show in the morning. */
static const usec_t REPORTED_FOR = 24 * 3600 * USEC_PER_SEC;

static bool defaults_are_weak(const struct observation *o)
{
    return !o->commit_flushes || strcasestr(o->commit_defaults, "\tlocal\n") ||
           strcasestr(o->commit_defaults, "\tremote_write\n");
}

enum lost_verdict lost_commits_judge(const struct lost_evidence *e)
{
    if (!e->by_quorum)
        return e->lacks_wal ? LOST_CERTAINLY : LOST_POSSIBLY;
    /* The minimum LSN covers older weak commits (exposed.h). Other WAL that the quorum lacks was never acknowledged. */
    const usec_t covered = e->old->sent_at - 3 * e->old->wal_writer_delay - 2 * e->check_interval;
    const bool weak = (e->weak_at && e->weak_at >= covered) || defaults_are_weak(e->old);
    return weak || !e->has_every_commit ? LOST_POSSIBLY : LOST_NOTHING;
}

bool lost_commits_recent(const struct lost_commits *l, usec_t wall)
{
    return l->at != 0 && wall - l->at < REPORTED_FOR;
}

void lost_commits_text(const struct lost_commits *l, usec_t wall, struct strbuf *out)
{
    const long long minutes = wall > l->at ? (wall - l->at) / USEC_PER_SEC / 60 : 0;
    strbuf_adds(out,
                l->from < l->to ? "a failover lost commits " : "a failover may have lost commits ");
    if (minutes >= 120)
        strbuf_addf(out, "%lld hours ago", minutes / 60);
    else if (minutes >= 2)
        strbuf_addf(out, "%lld minutes ago", minutes);
    else
        strbuf_adds(out, "just now");
    strbuf_adds(out, ": ");
    lost_commits_detail(l, out);
}

void lost_commits_detail(const struct lost_commits *l, struct strbuf *out)
{
    char from[24], to[24];
    if (l->from < l->to)
        strbuf_addf(out, "the promoted node lacked at least %llu bytes of WAL (%s to %s)",
                    (unsigned long long)(l->to - l->from), lsn_text(l->from, from),
                    lsn_text(l->to, to));
    else
        strbuf_addf(out, "it is not known what the old primary acknowledged after %s",
                    lsn_text(l->from, from));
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
        numbers[1] > numbers[2])
        return (struct lost_commits){0};
    return (struct lost_commits){.at = (usec_t)numbers[0], .from = numbers[1], .to = numbers[2]};
}
