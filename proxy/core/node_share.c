#include "node_share.h"

#include "replication/base/bug.h"

/* An idle process keeps this fraction of an equal part, so that its first clients need not wait. */
enum { IDLE_PART_DIVISOR = 4 };

static int least(int a, int b)
{
    return a < b ? a : b;
}

static int most(int a, int b)
{
    return a > b ? a : b;
}

struct node_share node_share_begin(int open)
{
    const int limit = most(open, 1);
    return (struct node_share){.limit = limit, .next = limit, .target = limit};
}

struct node_claim node_share_claim(const struct node_share *s, struct node_use use)
{
    BUG_ON(s->next < s->limit);
    return (struct node_claim){.reserved = least(most(s->next, use.open), NODE_SHARE_COUNT_MAX),
                               .open = least(most(use.open - use.logins, 0), NODE_SHARE_COUNT_MAX),
                               .wanted = least(use.wanted, NODE_SHARE_COUNT_MAX)};
}

int node_share_capacity(const struct node_claims *c, int unpooled)
{
    const int left_to_others = most(c->headroom, unpooled + least(c->headroom, NODE_SHARE_SPARE));
    return most(c->connections_max - left_to_others, 0);
}

/* Raises the smallest parts first, each up to its wish, until `left` is used up. Returns the rest. */
static int raise_parts(int *parts, const int *wishes, int n, int left)
{
    int low = 0, high = NODE_SHARE_COUNT_MAX;
    while (low < high) {
        const int level = (low + high + 1) / 2;
        int cost = 0;
        for (int i = 0; i < n; i++)
            cost += most(least(wishes[i], level) - parts[i], 0);
        if (cost <= left)
            low = level;
        else
            high = level - 1;
    }
    for (int level = low; level <= low + 1; level++)
        for (int i = 0; i < n; i++) {
            const int more = least(most(least(wishes[i], level) - parts[i], 0), left);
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
    const int idle_part = most(capacity / n / IDLE_PART_DIVISOR, 1);
    for (int i = 0; i < n; i++) {
        parts[i] = 0;
        wishes[i] = most(c->claims[i].wanted, idle_part);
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
    unpooled = most(unpooled, 0);
    for (int i = NODE_SHARE_SAMPLES - 1; i > 0; i--)
        s->unpooled[i] = s->equal > 0 ? s->unpooled[i - 1] : unpooled;
    s->unpooled[0] = unpooled;
}

static int own_part(const struct node_claims *c, int capacity)
{
    int parts[NODE_SHARE_MEMBERS_MAX];
    node_share_divide(c, capacity, parts);
    return most(parts[c->own], 1);
}

void node_share_decide(struct node_share *s, const struct node_claims *c)
{
    BUG_ON(c->own < 0 || c->own >= c->n_claims);
    record_unpooled(s, c);
    int lowest = s->unpooled[0], highest = lowest, second_highest = 0;
    for (int i = 1; i < NODE_SHARE_SAMPLES; i++) {
        lowest = least(lowest, s->unpooled[i]);
        second_highest = most(second_highest, least(highest, s->unpooled[i]));
        highest = most(highest, s->unpooled[i]);
    }
    const int capacity = node_share_capacity(c, second_highest);
    int room = capacity;
    for (int i = 0; i < c->n_claims; i++)
        room -= i == c->own ? 0 : c->claims[i].reserved;

    s->target = own_part(c, capacity);
    s->equal = most(capacity / c->n_claims, 1);
    /* A larger capacity can mean a smaller part, because idle processes keep more of it. */
    const int kept = least(s->limit, most(s->target, own_part(c, node_share_capacity(c, lowest))));
    s->next = most(kept, least(s->target, room));
    s->limit = most(kept, least(s->next, c->claims[c->own].reserved));
}

bool node_share_is_urgent(const struct node_share *s, const struct node_claim *announced,
                          const struct node_claim *now)
{
    if (now->open != announced->open || now->open > s->target)
        return true;
    return now->wanted > s->limit && (now->wanted > announced->wanted || s->limit < s->target);
}
