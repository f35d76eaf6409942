#include "reused_lsns.h"

#include <stdio.h>
#include <sys/param.h>

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "replication/base/str.h"

/* The given-up history may have gone on for some seconds after its last known position. */
static const lsn_t UNSEEN_BYTES = 16 * 1024 * 1024;

struct reused_lsns reused_lsns_of(uint32_t timeline, lsn_t kept, lsn_t known)
{
    return (struct reused_lsns){
        .timeline = timeline, .from = kept, .to = MAX(kept, known) + UNSEEN_BYTES};
}

bool reused_lsns_add(struct reused_lsns *r, struct reused_lsns more)
{
    BUG_ON(more.from > more.to);
    if (r->timeline == more.timeline) {
        if (r->from <= more.from && more.to <= r->to)
            return false;
        more.from = MIN(more.from, r->from);
        more.to = MAX(more.to, r->to);
    }
    *r = more;
    return true;
}

bool reused_lsns_contain(const struct reused_lsns *r, uint32_t timeline, lsn_t lsn)
{
    return r->timeline == timeline && r->from < lsn && lsn <= r->to;
}

void reused_lsns_encode(const struct reused_lsns *r, char out[REUSED_LSNS_TEXT_MAX])
{
    snprintf(out, REUSED_LSNS_TEXT_MAX, "%u %llu %llu", r->timeline, (unsigned long long)r->from,
             (unsigned long long)r->to);
}

struct reused_lsns reused_lsns_decode(const char *text)
{
    uint64_t n[3];
    if (!str_to_u64s(text, n, ARRAY_LEN(n)) || n[0] > UINT32_MAX || n[1] > n[2])
        return (struct reused_lsns){0};
    return (struct reused_lsns){.timeline = (uint32_t)n[0], .from = n[1], .to = n[2]};
}
