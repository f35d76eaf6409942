#include "node_share.h"

#include <sys/param.h>

#include "replication/base/bug.h"

/* An idle process keeps this fraction of an equal part, so that its first clients need not wait. */
enum { IDLE_PART_DIVISOR = 4 };

struct node_share node_share_begin(int open)
{
    const int limit = MAX(open, 1);
    return (struct node_share){.limit = limit, .next = limit, .target = limit};
}

struct node_claim node_share_claim(const struct node_share *s, struct node_use use)
{
    BUG_ON(s->next < s->limit);
    return (struct node_claim){.reserved = MIN(MAX(s->next, use.open), NODE_SHARE_COUNT_MAX),
                               .open = MIN(MAX(use.open - use.logins, 0), NODE_SHARE_COUNT_MAX),
                               .wanted = MIN(use.wanted, NODE_SHARE_COUNT_MAX)};
}

int node_share_capacity(const struct node_claims *c, int unpooled)
{
    const int left_to_others = MAX(c->headroom, unpooled + MIN(c->headroom, NODE_SHARE_SPARE));
    return MAX(c->connections_max - left_to_others, 0);
}

/* Raises the smallest parts first, each up to its wish, until `left` is used up. Returns the rest. */
static int raise_parts(int *parts, const int *wishes, int n, int left)
{
    int low = 0, high = NODE_SHARE_COUNT_MAX;
    while (low < high) {
        const int level = (low + high + 1) / 2;
        int cost = 0;
        for (int i = 0; i < n; i++)
            cost += MAX(MIN(wishes[i], level) - parts[i], 0);
        if (cost <= left)
            low = level;
        else
            high = level - 1;
    }
    for (int level = low; level <= low + 1; level++)
        for (int i = 0; i < n; i++) {
            const int more = MIN(MAX(MIN(wishes[i], level) - parts[i], 0), left);
            parts[i] += more;
            left -= more;
        }
    return left;
}

void node_share_divide(const struct node_claims *c, int capacity, int parts[NODE_SHARE_MEMBERS_MAX])
{
    const int n = c->n_claims;
    int wishes[NODE_SHARE_MEMBERS_MAX];
    BUG_ON(n < 1 || n > NODE_SHARE_MEMBERS_MAX);
    BUG_ON(capacity < 0);
    const int idle_part = MAX(capacity / n / IDLE_PART_DIVISOR, 1);
    for (int i = 0; i < n; i++) {
        parts[i] = 0;
        wishes[i] = MAX(c->claims[i].wanted, idle_part);
    }
    int left = raise_parts(parts, wishes, n, capacity);
    for (int i = 0; i < n; i++)
        wishes[i] = c->claims[i].open;
    left = raise_parts(parts, wishes, n, left);
    /* One part stays unclaimed, so that a process can start or grow before others have given way. */
    for (int i = 0; i < n; i++)
        parts[i] += left / (n + 1);
}

static void record_unpooled(struct node_share *s, const struct node_claims *c)
{
    int unpooled = c->backends;
    for (int i = 0; i < c->n_claims; i++)
        unpooled -= c->claims[i].open;
    unpooled = MAX(unpooled, 0);
    for (int i = NODE_SHARE_SAMPLES - 1; i > 0; i--)
        s->unpooled[i] = s->equal > 0 ? s->unpooled[i - 1] : unpooled;
    s->unpooled[0] = unpooled;
}

static int own_part(const struct node_claims *c, int capacity)
{
    int parts[NODE_SHARE_MEMBERS_MAX];
    node_share_divide(c, capacity, parts);
    return MAX(parts[c->own], 1);
}

void node_share_decide(struct node_share *s, const struct node_claims *c)
{
    BUG_ON(c->own < 0 || c->own >= c->n_claims);
    record_unpooled(s, c);
    int lowest = s->unpooled[0], highest = lowest, second_highest = 0;
    for (int i = 1; i < NODE_SHARE_SAMPLES; i++) {
        lowest = MIN(lowest, s->unpooled[i]);
        second_highest = MAX(second_highest, MIN(highest, s->unpooled[i]));
        highest = MAX(highest, s->unpooled[i]);
    }
    const int capacity = node_share_capacity(c, second_highest);
    int room = capacity;
    for (int i = 0; i < c->n_claims; i++)
        room -= i == c->own ? 0 : c->claims[i].reserved;

    s->target = own_part(c, capacity);
    s->equal = MAX(capacity / c->n_claims, 1);
    /* A larger capacity can mean a smaller part, because idle processes keep more of it. */
    const int part_of_lowest = own_part(c, node_share_capacity(c, lowest));
    const int kept = MIN(s->limit, MAX(s->target, part_of_lowest));
    s->next = MAX(kept, MIN(s->target, room));
    s->limit = MAX(kept, MIN(s->next, c->claims[c->own].reserved));
}

bool node_share_is_urgent(const struct node_share *s, const struct node_claim *announced,
                          const struct node_claim *now)
{
    if (now->open != announced->open || now->open > s->target)
        return true;
    return now->wanted > s->limit && (now->wanted > announced->wanted || s->limit < s->target);
}
