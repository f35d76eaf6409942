/* Whether this member's configuration agrees with the cluster's, and what follows if it does not. */
#include <string.h>

#include "replication/base/bug.h"
#include "coord_private.h"

static void compare_with_record(struct coord *c, struct strbuf *why)
{
    struct coord_agreement *a = &c->agreement;
    const struct coord_settings_pair texts = {.own = a->own, .recorded = a->recorded};
    const enum coord_difference d = a->revision ? coord_settings_compare(texts, why) : COORD_EQUAL;
    const bool lacks_primary =
        a->own[0] && c->state.primary[0] && !coord_settings_has_node(a->own, c->state.primary);
    a->differs = d != COORD_EQUAL;
    a->writes_refused = d == COORD_SWAPPED || lacks_primary;
    a->change = a->differs ? coord_settings_change(texts) : (struct coord_change){0};
    const uint64_t recorded = a->revision ? coord_settings_digest(a->recorded) : 0;
    a->agreed = !a->differs || a->agreed == recorded ? recorded : 0;
    /* etcd has no settings yet, or their key was deleted. */
    if (lacks_primary && !a->differs)
        strbuf_addf(why, "[node %s] is missing", c->state.primary);
}

void coord_compare(struct coord *c)
{
    struct coord_agreement *a = &c->agreement;
    const struct coord_lease_rules none = {.quorum_mode = true, .lease_ttl = USEC_NEVER};
    struct strbuf why;
    strbuf_init(&why, a->why, sizeof(a->why));
    a->lease = a->revision ? coord_settings_lease(a->recorded, none) : none;
    if (a->claim != COORD_CLAIM_OTHER) {
        compare_with_record(c, &why);
        return;
    }
    a->differs = a->writes_refused = true;
    strbuf_addf(&why, "the name of [cluster]: these servers are cluster %s in etcd", a->claimed_by);
}

void coord_set_settings(struct coord *c, const char *text)
{
    struct coord_agreement *a = &c->agreement;
    BUG_ON(!str_copy(a->own, sizeof(a->own), text));
    a->digest = coord_settings_digest(text);
    coord_compare(c);
}

void coord_set_claim(struct coord *c, enum coord_claim claim, const char *owner)
{
    struct coord_agreement *a = &c->agreement;
    BUG_ON(claim == COORD_CLAIM_OTHER && !owner[0]);
    a->claim = claim;
    (void)str_copy(a->claimed_by, sizeof(a->claimed_by), owner);
    coord_compare(c);
}

const char *coord_difference(const struct coord *c)
{
    return c->agreement.why[0] ? c->agreement.why : NULL;
}

bool coord_writes_refused(const struct coord *c)
{
    return c->agreement.writes_refused;
}

bool coord_counted(const struct coord *c)
{
    return c->policy.counted && c->agreement.lease.quorum_mode;
}

usec_t coord_lease_ttl(const struct coord *c)
{
    const usec_t recorded = c->agreement.lease.lease_ttl;
    return recorded < c->policy.lease_ttl ? recorded : c->policy.lease_ttl;
}

/* Returns the lease TTL in etcd's settings, which no member's write lease exceeds, or our own if there is none. */
static usec_t coord_recorded_ttl(const struct coord *c)
{
    const usec_t recorded = c->agreement.lease.lease_ttl;
    return recorded == USEC_NEVER ? c->policy.lease_ttl : recorded;
}

/* Returns for how long etcd has shown the member's key unchanged. No member can renew during an outage, so the time starts anew. */
static usec_t coord_member_silence(const struct coord *c, const struct coord_member *m)
{
    const usec_t since = m->changed_at > c->learning_since ? m->changed_at : c->learning_since;
    return c->learned_at > since ? c->learned_at - since : 0;
}

bool coord_member_absent(const struct coord *c, const struct coord_member *m)
{
    return m->drained == COORD_GONE || coord_member_silence(c, m) >= coord_recorded_ttl(c) + MARGIN;
}

static bool has_later_process(const struct coord *c, const struct coord_member *m)
{
    bool later = strcmp(m->name, c->self.name) == 0;
    for (int i = 0; i < c->n_members && !later; i++)
        later = c->members[i].revision > m->revision && strcmp(c->members[i].name, m->name) == 0;
    return later;
}

/* The process has ended or is silent, and a later one has its name. */
static bool is_superseded(const struct coord *c, const struct coord_member *m, usec_t now)
{
    if (m->drained != COORD_GONE && now - m->changed_at < coord_recorded_ttl(c) + MARGIN)
        return false;
    return has_later_process(c, m);
}

static bool wants_same(const struct coord *c, const struct coord_member *m)
{
    return m->difference[0] && m->settings == c->agreement.digest;
}

static bool majority_wants_same(const struct coord *c)
{
    int lead = 1;
    for (int i = 0; i < c->n_members; i++)
        if (!has_later_process(c, &c->members[i]))
            lead += wants_same(c, &c->members[i]) ? 1 : -1;
    return lead > 0;
}

/* Returns how long an absent member holds up our settings, or USEC_NEVER. Its key stays, so a promotion still waits for its lease.
 *
 * Other nodes alone change no lease, and a majority shows that they are no mistake in one file. Where one of the two is lacking, the
 * wait is as long as a leader's before it forgets the member. A minority must have had the recorded settings before a reload:
 * otherwise a removed member that returns could bring its old file back. */
static usec_t wait_for_absent(const struct coord *c)
{
    const struct coord_agreement *a = &c->agreement;
    const usec_t until_forgotten = FORGET_AFTER * coord_recorded_ttl(c);
    if (!a->change.nodes || a->writes_refused)
        return USEC_NEVER;
    if (majority_wants_same(c))
        return a->change.values ? until_forgotten : 0;
    return a->agreed && !a->change.values ? until_forgotten : USEC_NEVER;
}

const char *coord_dissenter(const struct coord *c, usec_t now)
{
    const usec_t wait = wait_for_absent(c);
    const char *absent = NULL;
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (wants_same(c, m) || is_superseded(c, m, now))
            continue;
        if (!coord_member_absent(c, m))
            return m->name;
        if (!absent && coord_member_silence(c, m) < wait)
            absent = m->name;
    }
    return absent;
}

/* Returns true if the member announces settings that are neither of ours. */
static bool wants_neither(const struct coord_member *m, struct coord_settings_choice texts)
{
    return m->settings != coord_settings_digest(texts.quorum) &&
           m->settings != coord_settings_digest(texts.asynchronous);
}

bool coord_stays_asynchronous(const struct coord *c, struct coord_settings_choice texts)
{
    const struct coord_agreement *a = &c->agreement;
    /* Failsafe mode works only with the settings that it has recorded. */
    if (!c->etcd_id)
        return c->failsafe.record.settings == coord_settings_digest(texts.asynchronous);
    if (!a->revision || a->lease.quorum_mode)
        return false;
    /* A member that has asked for quorum mode does not go back for one that differs. Two that differ only in quorum mode would
     * otherwise change back and forth. */
    const bool has_stayed = strcmp(a->own, texts.asynchronous) == 0;
    bool is_held_up = false;
    for (const struct coord_member *m = c->members; m < c->members + c->n_members; m++) {
        if (coord_member_absent(c, m))
            is_held_up |= !has_later_process(c, m);
        else if (!m->defaults_to_quorum)
            return true;
        else
            is_held_up |= has_stayed && wants_neither(m, texts);
    }
    /* A file with further changes waits for that member in either mode. */
    const struct coord_change change = coord_settings_change(
        (struct coord_settings_pair){.own = texts.asynchronous, .recorded = a->recorded});
    return is_held_up && !change.nodes && !change.values;
}

bool coord_may_lead(const struct coord *c, usec_t now)
{
    const struct coord_agreement *a = &c->agreement;
    if (a->claim != COORD_CLAIM_OURS)
        return false;
    /* The answer to our own announcement has shown the members as they are now. */
    return !a->differs || (a->said == coord_announcement(c) && !coord_dissenter(c, now));
}
