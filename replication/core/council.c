#include "council.h"

#include <string.h>

#include "council_private.h"

void council_policy_default(struct council_policy *p)
{
    *p = (struct council_policy){
        .decides = true,
        .patience = 5 * USEC_PER_SEC,
        .renew = USEC_PER_SEC,
        .office = 2500 * USEC_PER_MS,
        .vacancy = 2550 * USEC_PER_MS,
    };
}

void council_init(struct council *c, const struct council_self *self,
                  const struct council_policy *p)
{
    memset(c, 0, sizeof(*c));
    c->self = *self;
    c->policy = *p;
    c->followed = -1;
    council_compare(c);
    c->agreement.said = council_announcement(c);
}

bool council_mark_before(struct council_mark a, struct council_mark b)
{
    return a.reign < b.reign || (a.reign == b.reign && a.revision < b.revision);
}

enum authority council_authority(const struct council *c, usec_t now)
{
    const bool held = holds_office(c, now) && !c->trouble && !c->agreement.differs;
    return held ? AUTHORITY_HELD : AUTHORITY_LOST;
}

uint64_t council_term_held(const struct council *c, usec_t now)
{
    return council_authority(c, now) == AUTHORITY_HELD ? c->term : 0;
}

usec_t council_permit(const struct council *c)
{
    if (council_writes_barred(c))
        return 0;
    return council_counted(c) ? USEC_NEVER : c->permit_until;
}

/* ---- the shell's side ---- */

void council_ring(struct council *c)
{
    c->rung = true;
}

static bool says_same(const struct council_state *a, const struct council_state *b)
{
    return strcmp(a->writer, b->writer) == 0 && a->holding == b->holding &&
           strcmp(a->record, b->record) == 0;
}

bool council_record(struct council *c, const struct council_state *s, usec_t now)
{
    if (council_authority(c, now) != AUTHORITY_HELD)
        return false;
    if (!c->wished && c->state.reign && says_same(&c->state, s))
        return true;
    if (c->wished && says_same(&c->wish, s))
        return false;
    c->wish = *s;
    c->wish.mark = 0;
    c->wished = true;
    c->wished_on = c->state.reign;
    return false;
}

void council_follow(struct council *c)
{
    c->followed = c->state_revision;
}

void council_drained(struct council *c, uint64_t reign)
{
    c->drained = reign;
}

void council_heard(struct council *c, usec_t at)
{
    c->heard_at = at;
}

void council_doubts(struct council *c, bool doubts)
{
    c->doubts = doubts;
}

bool council_others_doubt(const struct council *c, usec_t now)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].doubts && now - c->members[i].changed_at < c->policy.patience)
            return true;
    return false;
}

bool council_barrier(const struct council *c, uint64_t reign, usec_t now, const char **who)
{
    /* Quorum mode: a member that died or is cut off can do no harm, and a living one is not silent for long. */
    const usec_t wait =
        c->policy.counted ? c->policy.renew + c->policy.renew / 2 : c->policy.patience + MARGIN;
    for (int i = 0; i < c->n_members; i++) {
        const struct council_member *m = &c->members[i];
        if (m->drained >= reign || now - m->changed_at >= wait)
            continue;
        if (who)
            *who = m->name;
        return false;
    }
    return c->state.reign >= reign;
}

usec_t council_heard_at(const struct council *c)
{
    usec_t at = 0;
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].heard_at > at)
            at = c->members[i].heard_at;
    return at;
}

void council_leave(struct council *c)
{
    c->leaving = true;
    c->permit_until = 0;
}
