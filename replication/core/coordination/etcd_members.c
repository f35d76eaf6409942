#include "etcd_members.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static struct slice host_of_url(const char *url)
{
    const char *scheme_end = strstr(url, "://");
    const char *host = scheme_end ? scheme_end + strlen("://") : url;
    const char *port = strrchr(host, ':');
    return (struct slice){host, port && !strchr(port, ']') ? (size_t)(port - host) : strlen(host)};
}

static bool share_host(const struct etcd_member *a, const struct etcd_member *b)
{
    return slice_same(host_of_url(a->url), host_of_url(b->url));
}

/* Bit i: URL i is the first among `urls` that leads to its member, and that member votes. */
static unsigned distinct_voters(const struct etcd_members *e, unsigned urls)
{
    unsigned first = 0;
    for (int i = 0; i < e->n; i++) {
        bool counts = (urls >> i & 1) && !e->at[i].learner;
        for (int k = 0; k < i && e->at[i].id; k++)
            counts &= !(first >> k & 1) || e->at[k].id != e->at[i].id;
        first |= (unsigned)counts << i;
    }
    return first;
}

static unsigned in_state(const struct etcd_members *e, enum etcd_member_state state)
{
    unsigned urls = 0;
    for (int i = 0; i < e->n; i++)
        urls |= (unsigned)(e->at[i].state == state) << i;
    return urls;
}

static int count_voters(const struct etcd_members *e)
{
    return e->voters ? e->voters : __builtin_popcount(distinct_voters(e, ~0U));
}

static int count_working(const struct etcd_members *e)
{
    return __builtin_popcount(distinct_voters(e, in_state(e, ETCD_MEMBER_WORKS)));
}

static int majority(const struct etcd_members *e)
{
    return count_voters(e) / 2 + 1;
}

/* Returns a URL whose host the majority cannot do without, or -1. */
static int vital_host(const struct etcd_members *e)
{
    const unsigned working = distinct_voters(e, in_state(e, ETCD_MEMBER_WORKS));
    for (int i = 0; i < e->n; i++) {
        int left = 0;
        for (int k = 0; k < e->n; k++)
            left += (working >> k & 1) && !share_host(&e->at[i], &e->at[k]);
        if (left < majority(e))
            return i;
    }
    return -1;
}

enum etcd_reserve etcd_members_reserve(const struct etcd_members *e)
{
    BUG_ON(e->n < 1 || e->n > ETCD_MEMBERS_MAX);
    if (in_state(e, ETCD_MEMBER_UNASKED))
        return ETCD_RESERVE_UNKNOWN;
    if (count_working(e) <= majority(e))
        return ETCD_RESERVE_NONE;
    return vital_host(e) >= 0 ? ETCD_RESERVE_MEMBER : ETCD_RESERVE_HOST;
}

bool etcd_members_lack_one(const struct etcd_members *e)
{
    return in_state(e, ETCD_MEMBER_MISSING) || count_working(e) < count_voters(e);
}

void etcd_members_describe(const struct etcd_members *e, struct strbuf *out)
{
    const unsigned missing = in_state(e, ETCD_MEMBER_MISSING);
    const enum etcd_reserve reserve = etcd_members_reserve(e);
    strbuf_addf(out, "etcd has %d of %d members and needs %d", count_working(e), count_voters(e),
                majority(e));
    if (reserve == ETCD_RESERVE_MEMBER) {
        const struct slice host = host_of_url(e->at[vital_host(e)].url);
        strbuf_addf(out, ", but too many are on host %.*s", (int)host.n, host.p);
    }
    /* If every voter of etcd's own list works, a silent URL is not that of a broken voter. */
    const bool surplus = missing && e->voters && count_working(e) >= e->voters;
    const char *lead = surplus ? ": all of them work, but nothing answers at " : ": repair ";
    for (int i = 0, n = 0; i < e->n; i++)
        if (missing >> i & 1)
            strbuf_addf(out, "%s%s", n++ ? ", " : lead, e->at[i].url);
    if (surplus)
        strbuf_adds(out, ". Take the URL of a removed member out of the setting etcd");
    else if (!missing && etcd_members_lack_one(e))
        strbuf_adds(out, ": list the URL of each in [coordination] etcd");
    else if (!missing && reserve != ETCD_RESERVE_HOST)
        strbuf_adds(out, ": run three, each on a host of its own");
}
