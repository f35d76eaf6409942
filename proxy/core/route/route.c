#include "route.h"

#include "replication/base/attrs.h"
#include "replication/base/bug.h"

static const struct {
    const char *token, *text;
} reasons[RR_NR] = {
#define X(name, token, text) [name] = {token, text},
    ROUTE_REASONS(X)
#undef X
};

const char *route_reason_token(enum route_reason r)
{
    return r > RR_NONE && r < RR_NR ? reasons[r].token : "none";
}

const char *route_reason_text(enum route_reason r)
{
    return r > RR_NONE && r < RR_NR ? reasons[r].text : "";
}

/* What stands between a read and the replicas. Bit i: node i. */
struct field {
    uint64_t readable; /* may serve reads of this session's database at all */
    uint64_t fresh;    /* and has what this read needs */
    bool near;         /* one that is readable is not far behind: waiting may help */
};

static bool over(uint64_t value, uint64_t limit, int percent, bool before)
{
    if (limit == 0)
        return false;
    return value > (before ? limit / 100 * (uint64_t)percent : limit);
}

/* The manager judges by the cluster's limits; a database or user with its own is judged here, with its own memory. */
bool route_within_lag(struct route_lag *l, const struct topo_node *n, int i)
{
    const uint64_t bit = UINT64_C(1) << i;
    const bool lagging = n->unreadable == READ_LAG_TIME || n->unreadable == READ_LAG_BYTES;
    if (!l || !l->own)
        return n->unreadable == READ_OK;
    if (n->unreadable != READ_OK && !lagging)
        return false;
    if (!n->lag_known)
        return !lagging && !(l->over & bit);
    const bool before = (l->over & bit) != 0;
    const bool now = over((uint64_t)n->lag, (uint64_t)l->max_lag, l->resume_percent, before) ||
                     over(n->lag_bytes, l->max_lag_bytes, l->resume_percent, before);
    l->over = now ? l->over | bit : l->over & ~bit;
    return !now;
}

static bool is_fresh(const struct route_in *in, int i)
{
    const struct topo_node *n = &in->topo->nodes[i];
    if (in->max_lag > 0 && (n->fresh_at == 0 || n->fresh_at < in->began - in->max_lag))
        return false;
    return route_has(n, in->need) &&
           (in->level < CONSISTENCY_SESSION || freshness_has(in->fresh, in->topo, i));
}

static struct field survey_among(const struct route_in *in, uint64_t nodes)
{
    struct field f = {0};
    uint64_t weighted = 0;
    const struct topology *t = in->topo;
    for (int i = 0; i < t->n_nodes; i++) {
        const struct topo_node *n = &t->nodes[i];
        if (i == t->writer || n->role != ROLE_REPLICA || !route_within_lag(in->lag, n, i))
            continue;
        if (!(nodes >> i & 1) || (in->forbidden >> i & 1) || (in->only && !(in->only >> i & 1)))
            continue;
        f.readable |= UINT64_C(1) << i;
        f.near |= !n->lag_known || n->lag <= in->wait;
        weighted |= (uint64_t)(n->weight > 0) << i;
        if (is_fresh(in, i))
            f.fresh |= UINT64_C(1) << i;
    }
    /* A moment without any other one is no reason to use a node of weight 0. */
    if (in->may_wait && f.near && weighted && !(f.fresh & weighted))
        f.fresh = 0;
    return f;
}

static bool waits(const struct route_in *in, const struct field *f)
{
    return in->may_wait && f->near && !(f->fresh & ~in->avoid) && (f->readable & ~in->avoid);
}

/* A group is passed over if none of its replicas can serve the read now, or is worth waiting for. */
static struct field survey(const struct route_in *in)
{
    freshness_update(in->fresh, in->topo, in->now);
    for (int g = 0; g + 1 < in->n_groups; g++) {
        const struct field f = survey_among(in, in->group_nodes[in->groups[g]]);
        if ((f.fresh & ~in->avoid & ~in->full) || waits(in, &f))
            return f;
    }
    return survey_among(in, ~in->excluded);
}

/* The primary is out of bounds: what a replica lacks must be waited for. */
static bool no_primary(const struct route_in *in)
{
    return in->topo->writer != TOPO_NO_WRITER && (in->forbidden >> in->topo->writer & 1);
}

/* Would a read on the primary go back in time? The floor may be older than the snapshot if no replica was looked at. */
static bool shown(const struct route_in *in)
{
    if (LIKELY(freshness_shown(in->fresh)) || in->level < CONSISTENCY_SESSION)
        return true;
    freshness_update(in->fresh, in->topo, in->now);
    return freshness_shown(in->fresh);
}

static bool serves(const struct route_in *in, int writer)
{
    return writer != TOPO_NO_WRITER && !in->barred &&
           in->topo->nodes[writer].unreadable != READ_DOWN;
}

/* The primary takes a share of the reads that a replica could serve, too. */
static uint64_t primary_share(const struct route_in *in)
{
    const int writer = in->topo->writer;
    if (in->primary_weight == 0 || in->force_replica || !serves(in, writer) ||
        in->topo->nodes[writer].drained || !shown(in))
        return 0;
    const uint64_t bit = UINT64_C(1) << writer;
    return (in->only && !(in->only & bit)) || (in->forbidden & bit) ? 0 : bit;
}

static void loads_of(const struct route_in *in, uint64_t among,
                     struct balance_load loads[TOPO_NODES_MAX])
{
    const struct topology *t = in->topo;
    for (int i = 0; i < t->n_nodes; i++) {
        const struct topo_node *n = &t->nodes[i];
        const uint32_t weight = i == t->writer ? in->primary_weight : n->weight;
        if (!(among >> i & 1)) {
            loads[i].eligible = false;
            continue;
        }
        loads[i] = (struct balance_load){.eligible = true,
                                         .tier = in->tier ? in->tier[i] : 0,
                                         .weight = weight * topo_share(n, in->slow_start, in->now),
                                         .in_flight = in->in_flight[i],
                                         .latency = in->latency ? in->latency[i] : 0,
                                         .since = n->readable_since};
    }
}

static int pick_of(const struct route_in *in, uint64_t among)
{
    struct balance_load loads[TOPO_NODES_MAX];
    if (in->home && (among >> (in->home - 1) & 1))
        among = UINT64_C(1) << (in->home - 1);
    if (among == 0)
        return BALANCE_NONE;
    loads_of(in, among, loads);
    return balance_pick(&in->balance, loads, in->topo->n_nodes, in->balance_state, in->prng);
}

/* Those that may be chosen now. A node that takes no logins is passed over as long as another one can serve, the primary
 * included; if nobody else may, the client waits there. Full ones count: they will have room. */
static uint64_t candidates(const struct route_in *in, const struct field *f)
{
    const int writer = in->topo->writer;
    const bool primary = in->when_no_replica == 1 && !in->force_replica && serves(in, writer) &&
                         !(in->forbidden >> writer & 1);
    if (f->fresh & ~in->avoid)
        return (f->fresh & ~in->avoid) | primary_share(in);
    if (primary || (f->readable & ~in->avoid))
        return 0; /* another one may be waited for */
    return f->fresh;
}

static struct route_out to_primary(const struct route_in *in, enum route_reason reason)
{
    const int writer = in->topo->writer;
    /* A writer that does not answer is not given up yet (or a replica still hears it): nothing can be sent there. */
    if (!serves(in, writer))
        return (struct route_out){.kind = ROUTE_HOLD,
                                  .reason =
                                      writer >= 0 && in->barred ? RR_NO_WRITE_LEASE : RR_NO_WRITER,
                                  .node = -1};
    if (in->forbidden >> writer & 1)
        return (struct route_out){.kind = ROUTE_REFUSE, .reason = RR_ZONE, .node = -1};
    if (in->full >> writer & 1)
        return (struct route_out){
            .kind = ROUTE_QUEUE, .reason = RR_FULL, .node = -1, .wanted = UINT64_C(1) << writer};
    return (struct route_out){.kind = ROUTE_TO_NODE, .reason = reason, .node = writer};
}

/* Who has seen no more than another session that has waited in vain does not wait. */
static bool may_wait_shown(const struct route_in *in)
{
    const struct freshness *f = in->fresh;
    return in->may_wait_shown && (f->seen || f->seen_at > in->given_up);
}

/* The primary must show what the session has seen. A write needs that too, to find its rows. */
static struct route_out read_on_primary(const struct route_in *in, enum route_reason reason)
{
    struct route_out out = to_primary(in, reason);
    if (out.kind != ROUTE_TO_NODE || !in->monotonic || shown(in))
        return out;
    if (may_wait_shown(in))
        return (struct route_out){
            .kind = ROUTE_WAIT, .reason = RR_SHOWN, .node = -1, .want_sample = true};
    out.reason = RR_BACK;
    return out;
}

/* If the primary has a share of the reads, this is one of them. */
static struct route_out fall_back(const struct route_in *in, enum route_reason why)
{
    const struct route_out out = read_on_primary(in, why);
    if (out.kind == ROUTE_TO_NODE && in->primary_weight > 0)
        balance_charge(in->balance_state, out.node, in->primary_weight * BALANCE_UNIT);
    return out;
}

static bool leaves(const struct route_in *in, uint64_t among)
{
    struct balance_load loads[TOPO_NODES_MAX];
    loads_of(in, among, loads);
    return balance_leaves(&in->balance, loads, in->topo->n_nodes, in->balance_state,
                          (struct balance_stay){in->fresh->node, in->reads});
}

/* The session's last read binds it to its replica. Reads that follow each other faster than samples come would keep it there
 * for ever: when others are behind in their shares, a read waits for the sample that sets it free. */
static bool turns(const struct route_in *in, const struct field *f)
{
    const uint64_t at = UINT64_C(1) << in->fresh->node;
    const uint64_t all = f->readable & ~in->avoid & ~in->full;
    if (in->level < CONSISTENCY_SESSION || !in->may_wait || !f->near || !(all & ~at) || in->home)
        return false;
    if (!in->turning)
        return in->turn && in->fresh->open && f->fresh == at && leaves(in, all);
    /* Until one is fresh that is worth the change, or none is worth it any more. */
    return leaves(in, all) && !leaves(in, all & (f->fresh | at));
}

static bool any_has_writes(const struct route_in *in, const struct field *f)
{
    for (int i = 0; i < in->topo->n_nodes; i++)
        if ((f->readable >> i & 1) && route_has(&in->topo->nodes[i], in->need))
            return true;
    return false;
}

static enum route_reason why_not(const struct route_in *in, const struct field *f)
{
    if ((f->readable & ~in->avoid) == 0)
        return RR_NO_REPLICA;
    if (!any_has_writes(in, f))
        return RR_RECENT;
    if (in->level >= CONSISTENCY_SESSION && in->fresh->dirty)
        return RR_DIRTY;
    for (int i = 0; i < in->topo->n_nodes; i++)
        if ((f->readable >> i & 1) && in->level >= CONSISTENCY_SESSION &&
            freshness_has(in->fresh, in->topo, i))
            return route_has(&in->topo->nodes[i], in->need) ? RR_BOUND : RR_RECENT;
    return in->level >= CONSISTENCY_SESSION && in->fresh->open ? RR_OPEN : RR_FLOOR;
}

static struct route_out read_decide(const struct route_in *in)
{
    const struct field f = survey(in);
    if (turns(in, &f))
        return (struct route_out){
            .kind = ROUTE_WAIT, .reason = RR_OPEN, .node = -1, .want_sample = true, .turns = true};
    const uint64_t may = candidates(in, &f), now = may & ~in->full;
    const int node = pick_of(in, now);
    struct route_out out = {.kind = ROUTE_TO_NODE,
                            .reason = node == in->topo->writer ? RR_SHARE : RR_READ,
                            .node = node,
                            .chose = (now & (now - 1)) != 0};
    if (node < 0 && may) {
        out = (struct route_out){.kind = ROUTE_QUEUE, .reason = RR_FULL, .node = -1, .wanted = may};
    } else if (node < 0) {
        const enum route_reason why = why_not(in, &f);
        const bool nobody = why == RR_NO_REPLICA;
        if (waits(in, &f))
            out = (struct route_out){.kind = ROUTE_WAIT, .reason = why, .node = -1};
        else if (in->when_no_replica == 3 && nobody)
            out = (struct route_out){.kind = ROUTE_REFUSE, .reason = why, .node = -1};
        else if ((in->when_no_replica == 2 && nobody) || in->force_replica ||
                 (!nobody && no_primary(in)))
            out = (struct route_out){.kind = ROUTE_HOLD, .reason = why, .node = -1};
        else
            out = fall_back(in, why);
        out.want_sample |= !nobody;
    }
    return out;
}

/* The reason if only the primary will do. */
static enum route_reason needs_primary(const struct route_in *in)
{
    if (in->retry)
        return RR_RETRY;
    if (in->force_replica)
        return RR_NONE;
    if (in->force_primary)
        return RR_FORCED_PRIMARY;
    if (!in->split)
        return RR_SPLIT_OFF;
    if (UNLIKELY(in->locked) && !no_primary(in))
        return RR_LOCKED;
    return in->read ? RR_NONE : RR_WRITE;
}

bool route_balances(const struct route_in *in)
{
    return needs_primary(in) == RR_NONE;
}

bool route_waits(const struct route_in *in)
{
    const bool behind = in->monotonic && !shown(in) && may_wait_shown(in);
    if (needs_primary(in) != RR_NONE)
        return behind;
    const struct field f = survey(in);
    if (behind && !in->may_wait)
        return candidates(in, &f) == 0;
    return waits(in, &f) || (in->turning && turns(in, &f));
}

struct route_out route_decide(const struct route_in *in)
{
    const enum route_reason why = needs_primary(in);
    return why != RR_NONE ? read_on_primary(in, why) : read_decide(in);
}

bool route_stays(const struct route_in *in, int node)
{
    BUG_ON(node < 0 || node >= TOPO_NODES_MAX);
    const uint64_t bit = UINT64_C(1) << node;
    if (needs_primary(in) != RR_NONE || (in->only && !(in->only & bit)))
        return false;
    struct route_in one = *in;
    one.only = bit;
    /* A connection shows no less than it has shown, though the floor that bounds its reads may be the primary's position. */
    if (in->fresh->met)
        one.level = CONSISTENCY_EVENTUAL;
    return survey(&one).fresh != 0;
}

enum route_fit route_fit(const struct route_in *in, int node)
{
    if (route_stays(in, node))
        return FIT_SERVES;
    if (in->force_primary)
        return FIT_NOT_PRIMARY;
    if (node >= in->topo->n_nodes)
        return FIT_UNWANTED;
    const struct topo_node *n = &in->topo->nodes[node];
    struct route_in open = *in;
    if (in->fresh->met)
        open.level = CONSISTENCY_EVENTUAL;
    freshness_update(in->fresh, in->topo, in->now);
    if (!is_fresh(&open, node))
        return FIT_BEHIND;
    const bool up = n->unreadable == READ_OK || n->unreadable == READ_LAG_TIME ||
                    n->unreadable == READ_LAG_BYTES;
    return up && !route_within_lag(in->lag, n, node) ? FIT_LAGS : FIT_UNWANTED;
}

void route_note_behind(const struct route_out *out, usec_t *behind_since, usec_t now)
{
    if (out->kind != ROUTE_TO_NODE)
        return;
    if (out->reason != RR_DIRTY && out->reason != RR_FLOOR)
        *behind_since = 0;
    else if (*behind_since == 0)
        *behind_since = now;
}

usec_t route_wait_for(struct route_waits waits, usec_t *behind_since, usec_t now)
{
    /* Waits that fail cost the session at most a fifth of its time. */
    enum { PAUSE_FACTOR = 5 };
    if (waits.usual == 0 || waits.catch_up <= waits.usual || *behind_since == 0 ||
        now - *behind_since < PAUSE_FACTOR * waits.catch_up)
        return waits.usual;
    *behind_since = now;
    return waits.catch_up;
}
