/* The next request of a member to etcd. */
#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "coord_private.h"
#include "coord_text.h"

static const usec_t RACE = 100 * USEC_PER_MS;
static const usec_t SLOW_ANSWER = 100 * USEC_PER_MS;
/* The least time between reads, so that the writes of many members do not keep all of them reading. */
static const usec_t READ_GAP = 5 * USEC_PER_MS;
/* A remote member gives the others this head start. If none of them has used it, it leads for so long
 * before it lets them try again. */
static const usec_t HEAD_START = USEC_PER_SEC, REMOTE_LEADS = 5 * USEC_PER_SEC;

static void own_key(const struct coord *c, char key[KV_KEY_MAX])
{
    snprintf(key, KV_KEY_MAX, "member/%s.%llx", c->self.name, (unsigned long long)c->self.boot);
}

static void put_leader_lease(struct coord *c, struct kv_txn *t, const struct coord_leader_lease *o)
{
    struct strbuf b;
    strbuf_init(&b, c->text[0], sizeof(c->text[0]));
    coord_write_leader_lease(o, &b);
    kv_compare(t, "decider", c->leader_revision);
    kv_change(t, "decider", c->text[0]);
}

static struct coord_leader_lease our_leader_lease(const struct coord *c, uint64_t term, usec_t now)
{
    struct coord_leader_lease o = {.boot = c->self.boot,
                                   .term = term,
                                   .safe = c->safe,
                                   .lost = c->lost,
                                   .minimum = c->minimum,
                                   .reused = c->reused,
                                   .collations = c->collations,
                                   .forgotten_on = c->forgotten_on};
    if (term == c->term)
        o.held = now - c->leader_since;
    (void)str_copy(o.name, sizeof(o.name), c->self.name);
    (void)str_copy(o.change, sizeof(o.change), c->change_told);
    return o;
}

void coord_set_secret(struct coord *c, const char *secret)
{
    (void)str_copy(c->self.secret, sizeof(c->self.secret), secret);
}

static void put_member(struct coord *c, struct kv_txn *t, usec_t now)
{
    char key[KV_KEY_MAX];
    struct strbuf b;
    struct coord_member m = {.boot = c->self.boot,
                             .drained = c->leaving ? COORD_GONE : c->drained,
                             .answered_at = c->answered_at,
                             .decides = c->policy.decides,
                             .remote = c->policy.remote,
                             .doubts = c->doubts,
                             .position = c->position,
                             .reused = c->reused,
                             .id = c->policy.failsafe ? c->failsafe.id : 0,
                             .withdrawn_from = roster_withdrawal(c),
                             .roster = c->failsafe.record.roster.mark,
                             .retired = c->failsafe.retired,
                             .defaults_to_quorum = true,
                             .settings = c->agreement.digest,
                             .writes_refused = coord_writes_refused(c)};
    (void)str_copy(m.difference, sizeof(m.difference), c->agreement.why);
    c->agreement.sent = coord_announcement(c);
    (void)str_copy(m.name, sizeof(m.name), c->self.name);
    (void)str_copy(m.address, sizeof(m.address), c->self.address);
    (void)str_copy(m.version, sizeof(m.version), c->self.version);
    (void)str_copy(m.secret, sizeof(m.secret), c->self.secret);
    (void)str_copy(m.faults, sizeof(m.faults), c->faults);
    c->position_sent = m.position;
    c->failsafe.sent = m.withdrawn_from;
    c->sent = m.drained;
    c->said_doubts = m.doubts;
    own_key(c, key);
    strbuf_init(&b, c->text[1], sizeof(c->text[1]));
    coord_write_member(&m, now, &b);
    kv_compare(t, key, c->member_revision);
    kv_change(t, key, c->text[1]);
}

static void delete_member(struct kv_txn *t, const struct coord_member *m)
{
    char key[KV_KEY_MAX];
    snprintf(key, sizeof(key), "member/%s.%llx", m->name, (unsigned long long)m->boot);
    kv_compare(t, key, m->revision);
    kv_change(t, key, NULL);
}

/* A key that has not been written for long belongs to a process that crashed. The key of one that left cleanly is kept
 * as long, unless many restarts in a row would fill the list of members. A member with a lease from failsafe
 * mode is silent in etcd, but alive. */
static void forget_one(const struct coord *c, struct kv_txn *t, usec_t now)
{
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->id && m->drained != COORD_GONE && roster_promised(c, now))
            continue;
        const bool crowds = m->drained == COORD_GONE && c->n_members > COORD_MEMBERS_MAX / 4;
        if (m->vanished || (!crowds && now - m->changed_at < FORGET_AFTER * c->policy.lease_ttl))
            continue;
        delete_member(t, m);
        return;
    }
}

/* The guard is written before the first roster, and removed after the last one. */
static bool needs_guard(const struct coord *c)
{
    return c->failsafe.roster.n > 0 || roster_wanted(c);
}

static bool guard_is_outdated(const struct coord *c)
{
    return c->agreement.own[0] && c->agreement.guarded != needs_guard(c);
}

/* Returns false if etcd has our settings already. */
static bool put_settings(struct coord *c, struct kv_txn *t)
{
    const struct coord_agreement *a = &c->agreement;
    struct strbuf b;
    if (!a->own[0] || (a->revision && strcmp(a->own, a->recorded) == 0 && !guard_is_outdated(c)))
        return false;
    strbuf_init(&b, c->text[2], sizeof(c->text[2]));
    strbuf_addf(&b, "%s%s", a->own, needs_guard(c) ? COORD_SETTINGS_GUARD : "");
    BUG_ON(b.truncated);
    kv_compare(t, "settings", a->revision);
    kv_change(t, "settings", c->text[2]);
    return true;
}

/* Returns false if the roster stays as it is. */
static bool put_roster(struct coord *c, struct kv_txn *t, usec_t now, uint64_t random)
{
    struct roster r;
    struct strbuf b;
    if (!roster_next(c, now, &r))
        return false;
    r.mark = random | 1;
    strbuf_init(&b, c->text[2], sizeof(c->text[2]));
    coord_write_roster(&r, &b);
    BUG_ON(b.truncated);
    kv_compare(t, "failsafe", c->failsafe.revision);
    kv_change(t, "failsafe", c->text[2]);
    return true;
}

/* Returns true if this member is remote, and one that is not may lead. */
static bool has_nearer_member(const struct coord *c, usec_t now)
{
    for (int i = 0; c->policy.remote && i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->decides && !m->remote && !m->difference[0] && !m->vanished &&
            m->drained == c->state.generation && now - m->changed_at < c->policy.lease_ttl)
            return true;
    }
    return false;
}

static bool gives_up_leader_lease(const struct coord *c, usec_t now)
{
    return c->leaving || !c->policy.decides || c->agreement.differs ||
           (now - c->leader_since >= REMOTE_LEADS && has_nearer_member(c, now));
}

static void fill_renew(struct coord *c, struct kv_txn *t, usec_t now, uint64_t random)
{
    if (!c->leaving)
        kv_compare(t, "state", c->followed);
    put_member(c, t, now);
    if (!is_leader(c, now))
        return;
    struct coord_leader_lease o = our_leader_lease(c, c->term, now);
    if (gives_up_leader_lease(c, now))
        o.name[0] = '\0';
    put_leader_lease(c, t, &o);
    /* The leader's settings are recorded anew if a node has moved, or the key was deleted. */
    if (!gives_up_leader_lease(c, now) && !put_settings(c, t) && !put_roster(c, t, now, random))
        forget_one(c, t, now);
    /* Another member may lead before the answer is here. */
    if (!o.name[0] && c->policy.remote)
        c->leader_until = 0;
}

static void fill_record(struct coord *c, struct kv_txn *t, usec_t now, uint64_t random)
{
    struct strbuf b;
    struct coord_state *w = &c->pending;
    const bool same = strcmp(w->primary, c->state.primary) == 0 && w->holding == c->state.holding;
    /* An empty etcd continues from our journal's generation, so that the others do not find it older than theirs. */
    w->generation = c->newest.generation + (same && c->state.generation ? 0 : 1);
    w->term = c->term;
    if (!w->mark)
        w->mark = random | 1;
    strbuf_init(&b, c->text[2], sizeof(c->text[2]));
    coord_write_state(w, &b);
    BUG_ON(b.truncated);
    const struct coord_leader_lease o = our_leader_lease(c, c->term, now);
    put_leader_lease(c, t, &o);
    kv_compare(t, "state", c->state_revision);
    kv_change(t, "state", c->text[2]);
}

/* Is the leader lease free for us? Whoever held it last counted its time from an earlier moment than we do. */
static bool may_take(const struct coord *c, usec_t now)
{
    const struct coord_policy *p = &c->policy;
    if (!p->decides || c->leaving || is_leader(c, now) || !coord_may_lead(c, now) ||
        !roster_may_lead(c))
        return false;
    const usec_t wait = has_nearer_member(c, now) ? HEAD_START : 0;
    if (!c->leader_revision || !c->leader[0] || c->leader_boot == c->self.boot)
        return now - c->leader_changed_at >= wait;
    return now - c->leader_changed_at >= p->vacancy + c->race_for + wait;
}

usec_t coord_read_at(const struct coord *c)
{
    return c->watch_fired && !c->asked ? c->sent_at + READ_GAP * c->n_members : USEC_NEVER;
}

static bool has_changes(const struct coord *c, usec_t now)
{
    struct roster next;
    if (c->said != c->drained || c->said_doubts != c->doubts ||
        c->agreement.said != coord_announcement(c) || roster_needs_renewal(c, now))
        return true;
    return is_leader(c, now) &&
           (gives_up_leader_lease(c, now) || guard_is_outdated(c) || roster_next(c, now, &next));
}

bool coord_can_wait(const struct coord *c, usec_t now)
{
    const usec_t renewed = now + 2 * c->round_trip + MARGIN;
    const bool just_answered = now - (c->learned_at + c->round_trip) < SLOW_ANSWER / 2;
    if (c->round_trip < SLOW_ANSWER || !just_answered || c->has_pending || c->leaving ||
        has_changes(c, now))
        return false;
    return renewed < coord_write_lease(c) && (!is_leader(c, now) || renewed < c->leader_until);
}

/* No other member urgently needs this one's view of the primary, and failsafe mode covers a late renewal. */
static bool is_idle(const struct coord *c, usec_t now)
{
    return roster_armed(c) && !c->risk && !c->doubts && !coord_others_doubt(c, now) &&
           c->leader[0] && now - c->leader_changed_at < c->policy.renew;
}

static enum coord_ask choose(const struct coord *c, usec_t now)
{
    if (c->left || now < c->retry_at)
        return COORD_NOTHING;
    if (!c->etcd_id || c->relocating)
        return COORD_READ;
    if (c->trouble)
        return now >= c->renew_at ? COORD_READ : COORD_NOTHING;
    if (c->leaving)
        return COORD_LEAVE;
    if (c->has_pending && coord_authority(c, now) == AUTHORITY_HELD)
        return COORD_RECORD;
    if (may_take(c, now))
        return COORD_TAKE;
    const bool idle = is_idle(c, now) && coord_idle_renew(c) > c->policy.renew;
    const bool due = now >= (idle ? c->renewed_at + coord_idle_renew(c) : c->renew_at) ||
                     (c->risk && now >= c->renewed_at + RISK_RENEW);
    if (c->followed == c->state_revision && (due || has_changes(c, now)))
        return COORD_RENEW;
    if ((idle || c->followed != c->state_revision) && is_leader(c, now) &&
        !gives_up_leader_lease(c, now) &&
        now >= c->leader_until - c->policy.leader_lease + c->policy.renew / 2)
        return COORD_EXTEND;
    if (coord_forget_next(c, now))
        return COORD_FORGET;
    /* The leader's writes fire the watch twice a second. If they do not, an outage has begun or the watch is broken. */
    const bool watches = c->policy.spares_reads && now - c->spared_at < IDLE_READ + MARGIN;
    if (now - c->sent_at >= IDLE_READ && roster_armed(c) && !watches)
        return COORD_READ;
    return now >= coord_read_at(c) ? COORD_READ : COORD_NOTHING;
}

bool coord_next(struct coord *c, usec_t now, uint64_t random, struct kv_txn *t)
{
    if (c->asked)
        return false;
    kv_begin(t);
    c->asked = choose(c, now);
    switch (c->asked) {
    case COORD_NOTHING:
        return false;
    case COORD_READ:
        break;
    case COORD_RENEW:
    case COORD_LEAVE:
        fill_renew(c, t, now, random);
        break;
    case COORD_TAKE: {
        const uint64_t last = c->term > c->state.term ? c->term : c->state.term;
        const struct coord_leader_lease o = our_leader_lease(c, last + 1, now);
        put_leader_lease(c, t, &o);
        if (!put_settings(c, t))
            kv_compare(t, "settings", c->agreement.revision);
        break;
    }
    case COORD_EXTEND: {
        const struct coord_leader_lease o = our_leader_lease(c, c->term, now);
        put_leader_lease(c, t, &o);
        break;
    }
    case COORD_RECORD:
        fill_record(c, t, now, random);
        break;
    case COORD_FORGET:
        delete_member(t, coord_forget_next(c, now));
        break;
    case COORD_ASK_NR:
        BUG("no question");
    }
    c->watch_fired = false;
    c->sent_at = now;
    if (!c->unanswered_since)
        c->unanswered_since = now;
    c->race_for = (usec_t)(random >> 16) % RACE;
    return true;
}
