#include "patroni.h"

#include "replication/base/bug.h"

/* Before a lease can expire, transactions get this long to end, and then the replicas as long to receive them. */
static const usec_t LEASE_MARGIN = USEC_PER_SEC;
/* An answer shows for this long that its Patroni is there to promote. */
static const usec_t ANSWER_FRESH = 5 * USEC_PER_SEC;

static bool answers(const struct patroni_node *n)
{
    return n->state == PATRONI_LEADER || n->state == PATRONI_NOT_LEADER;
}

void patroni_record(struct patroni_node *n, const struct patroni_answer *a, usec_t sent_at)
{
    BUG_ON(a->state <= PATRONI_NOT_ASKED || a->state >= PATRONI_STATE_NR);
    n->state = a->state;
    if (a->state == PATRONI_REFUSED && !n->refused_since)
        n->refused_since = sent_at;
    if (a->state == PATRONI_FOREIGN)
        *n = (struct patroni_node){.state = PATRONI_FOREIGN};
    if (!answers(n))
        return;
    n->unlocked = a->unlocked;
    n->paused = a->paused;
    n->answered_at = sent_at;
    n->refused_since = 0;
    n->leader_at = a->state == PATRONI_LEADER ? sent_at : 0;
    if (!n->leader_since || !n->leader_at)
        n->leader_since = n->leader_at;
}

/* What the APIs of all nodes but one say. */
struct others {
    /* The latest leader_since of those that say "leader"; 0: none does. */
    usec_t leader_since;
    int fresh, unlocked;
    bool paused, not_asked;
};

static struct others others_of(const struct patroni_node *nodes, int n, int but, usec_t now)
{
    struct others o = {0};
    for (int i = 0; i < n; i++) {
        const struct patroni_node *p = &nodes[i];
        o.not_asked |= p->state == PATRONI_NOT_ASKED;
        if (i == but || !p->answered_at || (!answers(p) && now - p->answered_at > ANSWER_FRESH))
            continue;
        if (p->leader_since > o.leader_since)
            o.leader_since = p->leader_since;
        o.fresh++;
        o.unlocked += p->unlocked;
        o.paused |= p->paused;
    }
    return o;
}

/* The leader's process is gone. With etcd's API v3 it renews the lease only if loop_wait has passed, so the last renewal may be two
 * loops old. A lease that outlasts its latest possible end is being renewed after all: a firewall rejects our connections. */
static enum patroni_verdict judge_lease(const struct patroni_node *p,
                                        const struct patroni_timing *t, usec_t now)
{
    const usec_t earliest_end = p->leader_at + t->ttl - 2 * t->loop_wait;
    const usec_t latest_end = p->refused_since + t->ttl + t->loop_wait;
    if (now < earliest_end - 2 * LEASE_MARGIN || now > latest_end + 2 * LEASE_MARGIN)
        return PATRONI_ALLOWS;
    const bool draining =
        now < earliest_end - LEASE_MARGIN || now < p->refused_since + LEASE_MARGIN;
    return draining ? PATRONI_LEASE_ENDING : PATRONI_LEASE_ENDED;
}

enum patroni_verdict patroni_judge(const struct patroni_node *nodes, int n, int i,
                                   const struct patroni_timing *timing, usec_t now)
{
    BUG_ON(i < 0 || i >= n);
    const struct patroni_node *p = &nodes[i];
    const struct others o = others_of(nodes, n, i, now);
    /* A leader that has lost its lease says "leader" until its next loop: the later of two counts. */
    if (o.leader_since > p->leader_since)
        return PATRONI_OTHER_LEADER;
    if (p->state == PATRONI_NOT_LEADER)
        return PATRONI_DENIES;
    if (p->state == PATRONI_LEADER)
        return PATRONI_ALLOWS;
    if (o.not_asked)
        return PATRONI_WAIT;
    if (o.fresh == 0 || o.paused)
        return PATRONI_ALLOWS;
    if (o.unlocked == o.fresh)
        return PATRONI_NO_LEADER;
    return p->refused_since && p->leader_at ? judge_lease(p, timing, now) : PATRONI_ALLOWS;
}

bool patroni_ends_transactions(enum patroni_verdict v)
{
    return v >= PATRONI_LEASE_ENDED;
}

const char *patroni_state_name(enum patroni_state s)
{
    static const char *const names[PATRONI_STATE_NR] = {
        [PATRONI_NOT_ASKED] = "not-asked",   [PATRONI_LEADER] = "leader",
        [PATRONI_NOT_LEADER] = "not-leader", [PATRONI_SILENT] = "silent",
        [PATRONI_REFUSED] = "refused",       [PATRONI_FOREIGN] = "foreign",
    };
    BUG_ON((unsigned)s >= PATRONI_STATE_NR);
    return names[s];
}

const char *patroni_verdict_text(enum patroni_verdict v)
{
    static const char *const texts[PATRONI_VERDICT_NR] = {
        [PATRONI_ALLOWS] = "may take writes",
        [PATRONI_WAIT] = "waits for the first answer of Patroni",
        [PATRONI_DENIES] = "is not the leader, according to its Patroni",
        [PATRONI_LEASE_ENDING] = "has no running Patroni, and its leader lease expires soon",
        [PATRONI_LEASE_ENDED] = "has no running Patroni, and its leader lease may have expired",
        [PATRONI_NO_LEADER] = "is not the leader: Patroni on the other nodes knows of no leader",
        [PATRONI_OTHER_LEADER] = "is not the leader: Patroni has chosen another node",
    };
    BUG_ON((unsigned)v >= PATRONI_VERDICT_NR);
    return texts[v];
}
