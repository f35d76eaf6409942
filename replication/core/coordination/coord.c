#include "coord.h"

#include <string.h>

#include "coord_private.h"

void coord_policy_default(struct coord_policy *p)
{
    *p = (struct coord_policy){
        .decides = true,
        .lease_ttl = 5 * USEC_PER_SEC,
        .renew = USEC_PER_SEC,
        .leader_lease = 2500 * USEC_PER_MS,
        .vacancy = 2550 * USEC_PER_MS,
    };
}

void coord_init(struct coord *c, const struct coord_self *self, const struct coord_policy *p)
{
    memset(c, 0, sizeof(*c));
    c->self = *self;
    c->policy = *p;
    c->followed = -1;
    coord_compare(c);
    c->agreement.said = coord_announcement(c);
}

bool coord_mark_before(struct coord_mark a, struct coord_mark b)
{
    return a.generation < b.generation || (a.generation == b.generation && a.revision < b.revision);
}

enum authority coord_authority(const struct coord *c, usec_t now)
{
    const bool held = is_leader(c, now) && !c->trouble && !c->agreement.differs;
    return held ? AUTHORITY_HELD : AUTHORITY_LOST;
}

uint64_t coord_term_held(const struct coord *c, usec_t now)
{
    return coord_authority(c, now) == AUTHORITY_HELD ? c->term : 0;
}

usec_t coord_write_lease(const struct coord *c)
{
    if (coord_writes_refused(c))
        return 0;
    const usec_t confirmed = c->failsafe.confirmed_at;
    /* A promotion waits only for the members that have a key, or are on the roster. */
    if (coord_counted(c))
        return c->renewed_at || confirmed ? USEC_NEVER : 0;
    const bool failsafe = confirmed > c->renewed_at;
    const usec_t whole = failsafe ? confirmed + coord_lease_ttl(c) : c->write_lease_until;
    if (c->risk != LOSS_RISK_HIGH)
        return whole;
    const usec_t renewed = (failsafe ? confirmed : c->renewed_at) + RISK_WRITE_LEASE;
    const usec_t grace = c->risk_since + RISK_GRACE;
    const usec_t until = renewed > grace ? renewed : grace;
    return until < whole ? until : whole;
}

bool coord_member_has_ended(const struct coord *c, const struct coord_member *m)
{
    if (m->drained == COORD_GONE || m->outlived)
        return true;
    if (!m->id || m->retired)
        return false;
    for (const struct coord_member *o = c->members; o < c->members + c->n_members; o++)
        if (o->id == m->id && o->revision > m->revision && !o->retired &&
            strcmp(o->name, m->name) == 0)
            return true;
    return m->id == c->failsafe.id && !c->failsafe.retired && strcmp(m->name, c->self.name) == 0;
}

bool coord_has_others(const struct coord *c)
{
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->drained != COORD_GONE && !m->outlived && strcmp(m->name, c->self.name) != 0)
            return true;
    }
    return false;
}

bool coord_sees_later_timeline(const struct view *v, const struct decide_memory *m)
{
    for (int i = 0; i < v->n_nodes; i++)
        if (view_of_cluster(&v->nodes[i], m->system_identifier) &&
            v->nodes[i].timeline > m->timeline && !view_must_not(&v->nodes[i], MARK_SUCCEED))
            return true;
    return false;
}

/* ---- the bound of a failover's loss ---- */

static lsn_t lsn_on(struct coord_position p, uint64_t system_identifier, uint64_t timeline)
{
    return p.system_identifier == system_identifier && p.timeline == timeline ? p.lsn : 0;
}

void coord_watch_lag(struct coord *c, const struct view *v, int primary, uint64_t max_lag,
                     usec_t now)
{
    const struct view_node *n = primary >= 0 ? &v->nodes[primary] : NULL;
    if (coord_counted(c) || !n || !n->seen || n->obs.role != ROLE_PRIMARY) {
        c->risk = LOSS_RISK_NONE;
        return;
    }
    c->position = (struct coord_position){.system_identifier = n->obs.system_identifier,
                                          .timeline = n->timeline,
                                          .lsn = view_position(v, primary)};
    const struct loss_facts f = {
        .view = v,
        .primary = primary,
        .max_lag = max_lag,
        .reported = lsn_on(c->position_said, n->obs.system_identifier, n->timeline)};
    if (c->risk == LOSS_RISK_NONE)
        c->risk_since = now;
    c->risk = loss_risk_of(&f);
}

lsn_t coord_reported_lsn(const struct coord *c, const struct decide_memory *m)
{
    lsn_t highest = lsn_on(c->failsafe.position, m->system_identifier, m->timeline);
    for (int i = 0; i < c->n_members; i++) {
        const lsn_t lsn = lsn_on(c->members[i].position, m->system_identifier, m->timeline);
        highest = lsn > highest ? lsn : highest;
    }
    return highest;
}

usec_t coord_silent_until(const struct coord *c)
{
    const usec_t promised = c->failsafe.promised_at;
    usec_t until =
        promised && roster_undrained(c, c->state.generation) ? promised + c->policy.lease_ttl : 0;
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->drained < c->state.generation && m->changed_at + c->policy.lease_ttl > until)
            until = m->changed_at + c->policy.lease_ttl;
    }
    return until;
}

/* ---- the shell's side ---- */

void coord_watch_fired(struct coord *c)
{
    c->watch_fired = true;
}

static bool says_same(const struct coord_state *a, const struct coord_state *b)
{
    return strcmp(a->primary, b->primary) == 0 && a->holding == b->holding &&
           strcmp(a->record, b->record) == 0;
}

bool coord_record(struct coord *c, const struct coord_state *s, usec_t now)
{
    if (coord_authority(c, now) != AUTHORITY_HELD)
        return false;
    if (!c->has_pending && c->state.generation && says_same(&c->state, s))
        return true;
    if (c->has_pending && says_same(&c->pending, s))
        return false;
    c->pending = *s;
    c->pending.mark = 0;
    c->has_pending = true;
    c->pending_base = c->state.generation;
    return false;
}

void coord_follow(struct coord *c)
{
    c->followed = c->state_revision;
}

void coord_drained(struct coord *c, uint64_t generation)
{
    c->drained = generation;
}

void coord_primary_answered(struct coord *c, usec_t at)
{
    c->answered_at = at;
}

void coord_doubts(struct coord *c, bool doubts)
{
    c->doubts = doubts;
}

bool coord_others_doubt(const struct coord *c, usec_t now)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].doubts && now - c->members[i].changed_at < c->policy.lease_ttl)
            return true;
    return false;
}

bool coord_vouches(const struct coord *c, const struct coord_member *m, usec_t now)
{
    return !m->doubts && !m->vanished && m->drained != COORD_GONE &&
           now - m->changed_at < coord_lease_ttl(c);
}

bool coord_others_vouch(const struct coord *c, usec_t now)
{
    for (int i = 0; i < c->n_members; i++)
        if (coord_vouches(c, &c->members[i], now))
            return true;
    return false;
}

/* Quorum mode: a member that died or is cut off can commit nothing, and a living one is not silent for long. One that has been idle gets a
 * moment to notice the new generation. */
static bool is_given_up(const struct coord *c, const struct coord_member *m, usec_t now)
{
    const usec_t silence = now - m->changed_at, late = c->policy.renew / 2;
    if (!c->policy.counted)
        return silence >= c->policy.lease_ttl + MARGIN;
    return silence >= c->policy.renew + late &&
           (!m->id || silence >= IDLE_RENEW + late || now - c->generation_seen_at >= late);
}

static bool may_miss_a_lease(const struct coord *c, usec_t now)
{
    return !c->policy.counted && c->blind_until &&
           now - c->blind_until < c->policy.lease_ttl + MARGIN;
}

bool coord_barrier(const struct coord *c, uint64_t generation, usec_t now, const char **who)
{
    const char *awaited = NULL;
    for (int i = 0; i < c->n_members && !awaited; i++)
        if (c->members[i].drained < generation && !is_given_up(c, &c->members[i], now))
            awaited = c->members[i].name;
    if (!awaited && !c->policy.counted && roster_promised(c, now))
        awaited = roster_undrained(c, generation);
    if (awaited && who)
        *who = awaited;
    return !awaited && !may_miss_a_lease(c, now) && c->state.generation >= generation;
}

static bool has_drained_namesake(const struct coord *c, const struct coord_member *m,
                                 uint64_t generation)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].drained >= generation && c->members[i].drained != COORD_GONE &&
            strcmp(c->members[i].name, m->name) == 0)
            return true;
    return strcmp(c->self.name, m->name) == 0;
}

bool coord_undrained_are_silent(const struct coord *c, uint64_t generation, usec_t now,
                                struct strbuf *silent)
{
    bool all = true;
    for (int i = 0; i < c->n_members && c->policy.counted; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->drained >= generation)
            continue;
        all = all && now - m->changed_at >= c->policy.lease_ttl;
        strbuf_addf(silent, "%s%s%s", silent->n ? ", " : "",
                    has_drained_namesake(c, m, generation) ? "an earlier process of " : "",
                    m->name);
    }
    return all;
}

usec_t coord_answered_at(const struct coord *c)
{
    usec_t at = 0;
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].answered_at > at)
            at = c->members[i].answered_at;
    return at;
}

void coord_leave(struct coord *c)
{
    c->leaving = true;
    c->write_lease_until = c->failsafe.confirmed_at = 0;
}
