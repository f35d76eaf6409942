/* Several daemons share the connections of node 0 while they crash, stand still and lose the node. Follows proxy/pool/shares.c.
 * The model has its own generator and no events, so the rest of a run does not depend on it. */
#include "replication/base/bug.h"
#include "sim.h"

#define INTERVAL        (500 * SIM_MS)
#define INTERVAL_URGENT (100 * SIM_MS)
/* A daemon without a claim query for so long takes an equal part; a little later its claim ends. */
#define TIMEOUT   (3 * SIM_SEC)
#define CLAIM_TTL (5 * SIM_SEC)
/* The time in which the daemons must agree. */
#define SETTLE (8 * SIM_SEC)

enum { NODE = 0, HEADROOM = 5, DIRECT_MAX = 25 };

void sim_shares_init(struct sim *s)
{
    struct sim_shares *m = &s->shares;
    prng_init(&m->prng, s->seed ^ UINT64_C(0x7368617265735f30));
    m->connections_max = 45 + (int)prng_below(&m->prng, 200);
}

/* Changes come in bursts, with pauses in which the shares can settle. */
static void change_clients(struct sim *s)
{
    struct sim_shares *m = &s->shares;
    struct sim_sharer *k = &m->of[prng_below(&m->prng, (uint32_t)s->n_daemons)];
    const uint32_t what = prng_below(&m->prng, 10);
    if (what == 0)
        m->direct = (int)prng_below(&m->prng, DIRECT_MAX);
    else
        k->wanted = what < 4 ? 0 : (int)prng_below(&m->prng, (uint32_t)m->connections_max);
    m->changed_at = s->now;
    m->change_at = s->now + (prng_below(&m->prng, 10) == 0 ? SETTLE + SIM_SEC
                                                           : prng_below(&m->prng, 600) * SIM_MS);
}

static struct node_claims claims_of(const struct sim *s, const struct sim_sharer *own)
{
    const struct sim_shares *m = &s->shares;
    struct node_claims c = {
        .connections_max = m->connections_max, .headroom = HEADROOM, .backends = m->direct};
    for (const struct sim_sharer *k = m->of; k < m->of + s->n_daemons; k++) {
        c.backends += k->open;
        if (k == own)
            c.own = c.n_claims;
        if (k == own || (k->claimed_at && s->now - k->claimed_at < CLAIM_TTL))
            c.claims[c.n_claims++] = k->claim;
    }
    return c;
}

static struct node_claim present_claim(const struct sim *s, const struct sim_sharer *k)
{
    const int wanted = s->bug == SIM_BUG_SHARE_NO_DEMAND ? 0 : k->wanted;
    return node_share_claim(&k->share, (struct node_use){.open = k->open, .wanted = wanted});
}

/* Other daemons act between a claim and the claim query that follows it. */
static void exchange(struct sim *s, struct sim_sharer *k)
{
    if (k->phase == SHARER_WAITS) {
        const struct node_claim claim = present_claim(s, k);
        const bool urgent = node_share_is_urgent(&k->share, &k->claim, &claim);
        if (s->now - k->asked_at < (urgent ? INTERVAL_URGENT : INTERVAL))
            return;
        k->asked_at = s->now;
        k->phase = SHARER_READS;
    } else {
        const struct node_claims c = claims_of(s, k);
        node_share_decide(&k->share, &c);
        if (s->bug == SIM_BUG_SHARE_UNANNOUNCED)
            k->share.limit = k->share.next;
        k->phase = k->phase == SHARER_READS && k->share.next > k->share.limit ? SHARER_CONFIRMS
                                                                              : SHARER_WAITS;
        if (k->phase == SHARER_WAITS)
            return;
    }
    k->claim = present_claim(s, k);
    k->claimed_at = s->now;
}

static void step_daemon(struct sim *s, const struct sim_daemon *d)
{
    struct sim_shares *m = &s->shares;
    struct sim_sharer *k = &m->of[d->index];
    const struct sim_node *n = &s->nodes[NODE];
    const int end = sim_manager_end(d->index);
    if (k->boot != d->boot) {
        *k =
            (struct sim_sharer){.boot = d->boot, .share = node_share_begin(0), .wanted = k->wanted};
        m->changed_at = s->now;
    }
    if (!k->boot)
        return;
    if (!n->up || n->incarnation != m->incarnation) {
        k->phase = SHARER_WAITS;
        k->claimed_at = k->open = 0;
        m->changed_at = s->now;
    }
    const bool lapsed = !k->claimed_at || s->now - k->claimed_at >= TIMEOUT;
    if (lapsed && k->share.equal > 0)
        m->apart_at = s->now;
    if (d->stopped || !n->up || n->frozen || s->cut[end][NODE] || s->cut[NODE][end]) {
        m->changed_at = s->now;
        if (lapsed && k->share.equal > 0 && !d->stopped)
            k->share.limit = k->share.next = k->share.equal;
        k->phase = lapsed ? SHARER_WAITS : k->phase;
        return;
    }
    const uint32_t what = prng_below(&m->prng, 4);
    if (what > 1)
        exchange(s, k);
    /* The pools keep idle connections as long as the limit allows. */
    if (what == 1) {
        k->open = k->wanted > k->open ? k->wanted : k->open;
        k->open = k->open > k->share.limit ? k->share.limit : k->open;
    }
}

/* A daemon may always have one connection, so a limit of one is not counted. */
static void check_sum(struct sim *s)
{
    const struct sim_shares *m = &s->shares;
    int sum = 0;
    for (const struct sim_sharer *k = m->of; k < m->of + s->n_daemons; k++) {
        const int most = k->open > k->share.limit ? k->open : k->share.limit;
        sum += most > 1 ? most : 0;
    }
    if (sum > m->connections_max - HEADROOM)
        sim_check_fail(s, "daemons that see each other's claims stay within the node's limit",
                       "%d of %d", sum, m->connections_max - HEADROOM);
}

static void check_settled(struct sim *s)
{
    const struct sim_shares *m = &s->shares;
    const struct node_claims c = claims_of(s, NULL);
    const int capacity = node_share_capacity(&c, m->direct);
    int sum = 0;
    bool lacking = false;
    for (int i = 0; i < s->n_daemons; i++) {
        const struct sim_sharer *k = &m->of[i];
        if (!k->boot)
            continue;
        const struct node_claim claim = present_claim(s, k);
        BUG_ON(c.n_claims < 1);
        if (k->open < k->wanted && k->open < capacity / c.n_claims)
            sim_check_fail(s, "a daemon gets what it wants, or an equal part", "t%d has %d of %d",
                           i, k->open, capacity);
        if (node_share_is_urgent(&k->share, &k->claim, &claim))
            sim_check_fail(s, "settled shares need no urgent claim query", "t%d", i);
        sum += k->share.limit;
        lacking |= k->open < k->wanted;
    }
    if (sum > capacity || (lacking && sum < capacity))
        sim_check_fail(s, "settled shares fit the node, and fill it if clients wait", "%d of %d",
                       sum, capacity);
}

void sim_shares_step(struct sim *s)
{
    struct sim_shares *m = &s->shares;
    if (s->n_daemons == 1)
        return;
    if (s->now >= m->change_at)
        change_clients(s);
    for (int i = 0; i < s->n_daemons; i++)
        step_daemon(s, &s->daemons[i]);
    m->incarnation = s->nodes[NODE].incarnation;
    if (!m->apart_at || s->now - m->apart_at > SETTLE)
        check_sum(s);
    if (s->now - m->changed_at > SETTLE)
        check_settled(s);
}
