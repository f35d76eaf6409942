/* What a member learns from etcd's answer about the other members and its own leases. */
#include <string.h>
#include <sys/param.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "coord_private.h"
#include "coord_text.h"

static const usec_t RETRY = 50 * USEC_PER_MS;
/* A member gets an answer every second, so a gap of this length is an outage. */
static const usec_t OUTAGE = 2 * USEC_PER_SEC;

static enum coord_trouble learn_leader_lease(struct coord *c, const struct kv_row *r, usec_t now)
{
    struct coord_leader_lease o;
    if (r->revision == c->leader_revision)
        return COORD_FINE;
    if (!coord_read_leader_lease(r->value, &o))
        return COORD_UNREADABLE;
    if (o.term != c->term)
        c->leader_since = now - o.held;
    c->leader_revision = r->revision;
    c->leader_changed_at = now;
    c->leader_boot = o.boot;
    c->term = o.term;
    c->safe = o.safe;
    if (o.boot != c->self.boot)
        c->minimum = o.minimum;
    if (o.boot != c->self.boot && o.change[0])
        (void)str_copy(c->change_heard, sizeof(c->change_heard), o.change);
    if (o.reused.timeline)
        (void)reused_lsns_add(&c->reused, o.reused);
    if (o.lost.at > c->lost.at)
        c->lost = o.lost;
    if (o.collations.serial > c->collations.serial)
        c->collations = o.collations;
    c->forgotten_on = MAX(c->forgotten_on, o.forgotten_on);
    (void)str_copy(c->leader, sizeof(c->leader), o.name);
    return COORD_FINE;
}

static struct coord_member *find_member(struct coord *c, const struct coord_member *m)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].boot == m->boot && strcmp(c->members[i].name, m->name) == 0)
            return &c->members[i];
    return NULL;
}

static enum coord_trouble learn_member(struct coord *c, const struct kv_row *r, usec_t now)
{
    struct coord_member m;
    if (!coord_read_member(r->value, now, &m))
        return COORD_UNREADABLE;
    if (m.boot == c->self.boot && strcmp(m.name, c->self.name) == 0) {
        c->member_revision = r->revision;
        return COORD_FINE;
    }
    struct coord_member *old = find_member(c, &m);
    if (!old) {
        if (c->n_members == COORD_MEMBERS_MAX)
            return COORD_CROWDED;
        old = &c->members[c->n_members++];
        old->revision = 0;
    }
    if (old->revision != r->revision) {
        m.revision = r->revision;
        m.changed_at = now;
        *old = m;
    }
    old->vanished = false;
    return COORD_FINE;
}

static bool take_leader_renewal(struct coord *c, const char *text, usec_t now)
{
    struct coord_leader_lease o;
    if (!coord_read_leader_lease(text, &o) || o.term != c->term || o.safe != c->safe ||
        strcmp(o.name, c->leader) != 0)
        return false;
    c->leader_changed_at = now;
    return true;
}

static bool take_member_renewal(struct coord *c, const char *text, usec_t now)
{
    struct coord_member m;
    if (!coord_read_member(text, now, &m))
        return false;
    struct coord_member *old = find_member(c, &m);
    if (!old)
        return m.boot == c->self.boot;
    old->changed_at = now;
    return !m.doubts && !old->doubts && m.drained == old->drained && m.settings == old->settings &&
           m.withdrawn_from == old->withdrawn_from && strcmp(m.faults, old->faults) == 0;
}

bool coord_take_renewals(struct coord *c, const struct kv_answer *written, usec_t now)
{
    bool spares = c->policy.spares_reads && !c->trouble && !c->relocating;
    for (const struct kv_row *r = written->rows; spares && r < written->rows + written->n_rows; r++)
        spares = strcmp(r->key, "decider") == 0
                     ? take_leader_renewal(c, r->value, now)
                     : strncmp(r->key, "member/", 7) == 0 && take_member_renewal(c, r->value, now);
    if (spares)
        c->spared_at = now;
    return spares;
}

static enum coord_trouble learn_state(struct coord *c, const struct kv_row *r, usec_t now)
{
    struct coord_state s;
    if (r->revision == c->state_revision)
        return COORD_FINE;
    if (!coord_read_state(r->value, &s))
        return COORD_UNREADABLE;
    const struct coord_mark mark = {s.generation, r->revision};
    if (coord_mark_before(mark, c->newest))
        return COORD_BEHIND;
    if (s.generation != c->state.generation)
        c->generation_seen_at = now;
    c->newest = mark;
    c->state = s;
    c->state_revision = r->revision;
    return COORD_FINE;
}

static enum coord_trouble learn_settings(struct coord *c, const struct kv_row *r)
{
    struct coord_agreement *a = &c->agreement;
    if (r->revision == a->revision)
        return COORD_FINE;
    if (strlen(r->value) >= sizeof(a->recorded))
        return COORD_UNREADABLE;
    (void)str_copy(a->recorded, sizeof(a->recorded), r->value);
    a->guarded = coord_settings_cut_guard(a->recorded);
    a->revision = r->revision;
    return COORD_FINE;
}

static enum coord_trouble learn_row(struct coord *c, const struct kv_row *r, usec_t now)
{
    if (strcmp(r->key, "state") == 0)
        return learn_state(c, r, now);
    if (strcmp(r->key, "settings") == 0)
        return learn_settings(c, r);
    if (strcmp(r->key, "decider") == 0)
        return learn_leader_lease(c, r, now);
    return strncmp(r->key, "member/", 7) == 0 ? learn_member(c, r, now) : COORD_FINE;
}

/* A member whose key is gone may have renewed it since our last read. The wait for its lease therefore starts again, unless it
 * had been silent for so long that another member has deleted the key. In quorum mode the nodes can renew its lease without an end. */
static void note_vanished(struct coord *c, const bool *before, int n, usec_t now)
{
    for (int i = 0; i < n; i++) {
        struct coord_member *m = &c->members[i];
        if (!m->vanished || before[i])
            continue;
        if (now - m->changed_at < (FORGET_AFTER - 1) * c->policy.lease_ttl)
            m->changed_at = now;
        if (!coord_member_has_ended(c, m))
            c->forgotten_on = MAX(c->forgotten_on, c->timeline);
    }
}

/* A member whose key is gone may still have a write lease for a while. One that has not arrived from the last etcd counts for as
 * long as its key would have, or a member with a mistake in its file would find no other that disagrees. */
static void drop_expired(struct coord *c, usec_t now)
{
    int n = 0;
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        const usec_t kept_for =
            m->revision ? c->policy.lease_ttl + MARGIN : FORGET_AFTER * c->policy.lease_ttl;
        if (!m->vanished || (m->drained != COORD_GONE && now - m->changed_at < kept_for))
            c->members[n++] = *m;
    }
    c->n_members = n;
}

static enum coord_trouble learn_roster(struct coord *c, const struct kv_row *row, usec_t now)
{
    struct roster r;
    const int64_t revision = row ? row->revision : 0;
    if (revision != c->failsafe.revision && !coord_read_roster(row ? row->value : "", &r))
        return COORD_UNREADABLE;
    roster_learn(c, &r, revision, now);
    return COORD_FINE;
}

/* What failsafe mode has recalled gives way to what etcd shows. */
static void forget_recalled(struct coord *c)
{
    c->state.generation = 0;
    c->state.primary[0] = '\0';
    c->n_members = 0;
}

static enum coord_trouble learn_rows(struct coord *c, const struct kv_answer *a, usec_t now)
{
    /* Nobody of us deletes these two. */
    if ((c->etcd_id && a->etcd_id != c->etcd_id) || a->revision < c->revision ||
        (c->state_revision && !kv_find(a, "state")) ||
        (c->leader_revision && !kv_find(a, "decider")))
        return COORD_OTHER_ETCD;
    if (!c->etcd_id)
        forget_recalled(c);
    c->etcd_id = a->etcd_id;
    c->revision = a->revision;
    c->member_revision = 0;
    bool before[COORD_MEMBERS_MAX];
    const int n = c->n_members;
    for (int i = 0; i < n; i++) {
        before[i] = c->members[i].vanished;
        c->members[i].vanished = true;
    }
    const int64_t state_was = c->state_revision, settings_was = c->agreement.revision;
    if (!kv_find(a, "settings")) {
        c->agreement.revision = 0;
        c->agreement.guarded = false;
    }
    enum coord_trouble trouble = COORD_FINE;
    for (int i = 0; i < a->n_rows && !trouble; i++)
        trouble = learn_row(c, &a->rows[i], now);
    if (c->state_revision != state_was || c->agreement.revision != settings_was)
        coord_compare(c);
    note_vanished(c, before, n, now);
    drop_expired(c, now);
    return trouble ? trouble : learn_roster(c, kv_find(a, "failsafe"), now);
}

/* Returns how many of etcd's revisions after `since` have left no key in the answer. */
static int64_t count_hidden_writes(const struct kv_answer *a, int64_t since)
{
    int64_t hidden = a->revision - since;
    for (int i = 0; i < a->n_rows; i++) {
        bool counts = a->rows[i].revision > since;
        for (int k = 0; k < i && counts; k++)
            counts = a->rows[k].revision != a->rows[i].revision;
        hidden -= counts;
    }
    return hidden;
}

/* Returns true if a member may have got a write lease, and lost its key, between revision `since` and this answer. That takes two
 * writes, so an election in etcd does not count. After a start, the roster names the members that have no key. */
static bool may_hide_a_lease(const struct coord *c, const struct kv_answer *a, int64_t since)
{
    if (!c->state.generation || (!c->state.primary[0] && c->state_revision <= since))
        return false;
    return since ? count_hidden_writes(a, since) >= 2 : c->failsafe.roster.n == 0;
}

/* ---- our rights ---- */

static void learn_rights(struct coord *c, enum coord_ask asked, bool done)
{
    const bool ours = c->leader[0] && c->leader_boot == c->self.boot;
    if (!ours)
        c->leader_until = 0;
    if (!done)
        return;
    /* A renewal that was sent after the lease had ended has not rewritten its key. */
    if (asked == COORD_TAKE || asked == COORD_RECORD || asked == COORD_EXTEND ||
        (asked == COORD_RENEW && is_leader(c, c->sent_at)))
        c->leader_until = c->sent_at + c->policy.leader_lease;
    if (asked == COORD_TAKE) {
        c->has_pending = false; /* It is from an earlier term, and others have led since. */
        c->renew_at -= c->policy.renew / 2;
    }
    if (asked == COORD_RENEW) {
        c->said = c->sent;
        c->failsafe.said = c->failsafe.sent;
        c->agreement.said = c->agreement.sent;
        c->position_said = c->position_sent;
        c->renewed_at = c->sent_at;
        c->write_lease_until = c->sent_at + coord_lease_ttl(c);
        c->renew_at = c->sent_at + (ours ? c->policy.renew / 2 : c->policy.renew);
    }
}

void coord_learn(struct coord *c, const struct kv_answer *a, usec_t now)
{
    const enum coord_ask asked = c->asked;
    BUG_ON(!asked);
    c->asked = COORD_NOTHING;
    /* An etcd server that lags behind may answer a read, but never a write. */
    const bool stale = asked == COORD_READ && a->etcd_id == c->etcd_id && a->revision < c->revision;
    if (a->outcome == KV_UNKNOWN || stale) {
        c->retry_at = now + RETRY;
        return;
    }
    c->unanswered_since = 0;
    /* An answer that was not trusted has not shown all members. */
    const int64_t since = c->trouble ? 0 : c->revision;
    if (c->trouble != COORD_OTHER_ETCD)
        c->trouble = learn_rows(c, a, now);
    if (c->trouble) {
        c->leader_until = c->write_lease_until = c->failsafe.confirmed_at = 0;
        c->renew_at = now + c->policy.renew;
        return;
    }
    if (now - c->learned_at > OUTAGE) {
        if (now - c->spared_at > OUTAGE || !c->spared_at)
            c->learning_since = now;
        if (may_hide_a_lease(c, a, since))
            c->blind_until = now;
    }
    c->learned_at = c->sent_at;
    c->round_trip = now - c->sent_at;
    learn_rights(c, asked, a->outcome == KV_DONE);
    const bool written = (asked == COORD_RENEW || asked == COORD_LEAVE) && a->outcome == KV_DONE;
    const bool withdraws = written && roster_adopt(c, now);
    if (c->has_pending && ((c->pending.mark && c->state.mark == c->pending.mark) ||
                           c->state.generation != c->pending_base))
        c->has_pending = false;
    /* A second write announces the withdrawal. A member that stops during an outage makes none, and so can start again. */
    if (asked == COORD_LEAVE && written && !withdraws)
        c->left = true;
}

/* ---- another etcd (location.h) ---- */

void coord_leave_etcd(struct coord *c)
{
    c->relocating = true;
    c->leader_until = 0;
    c->has_pending = false;
}

void coord_forget_state(struct coord *c)
{
    BUG_ON(!c->relocating);
    forget_recalled(c);
    c->newest = (struct coord_mark){0};
    c->drained = 0;
    c->write_lease_until = c->failsafe.confirmed_at = 0;
    c->position = c->position_said = c->failsafe.position = (struct coord_position){0};
    c->failsafe.record.generation = 0;
    c->failsafe.unsaved = c->failsafe.record.id != 0;
}

/* The keys of the members are not copied, so their leases are awaited as if the keys were deleted. */
void coord_enter_etcd(struct coord *c, const struct kv_answer *a, usec_t now)
{
    BUG_ON(!c->relocating || c->asked != COORD_READ);
    c->relocating = false;
    c->trouble = COORD_FINE;
    c->etcd_id = c->etcd_id ? a->etcd_id : 0;
    c->revision = c->state_revision = c->leader_revision = c->newest.revision = 0;
    c->agreement.revision = 0;
    c->agreement.said = 0;
    c->followed = c->failsafe.revision = -1;
    c->blind_until = now;
    for (int i = 0; i < c->n_members; i++)
        c->members[i].revision = 0;
}
