/* Whether this member's configuration agrees with the cluster's, and what follows if it does not. */
#include <string.h>

#include "replication/base/bug.h"
#include "council_private.h"

static void compare_with_record(struct council *c, struct strbuf *why)
{
    struct council_agreement *a = &c->agreement;
    const struct council_settings_pair texts = {.own = a->own, .recorded = a->recorded};
    const enum council_difference d =
        a->revision ? council_settings_compare(texts, why) : COUNCIL_EQUAL;
    const bool lacks_primary =
        a->own[0] && c->state.writer[0] && !council_settings_has_node(a->own, c->state.writer);
    a->differs = d != COUNCIL_EQUAL;
    a->writes_barred = d == COUNCIL_SWAPPED || lacks_primary;
    /* The leader is of a version that records no settings. */
    if (lacks_primary && !a->differs)
        strbuf_addf(why, "[node %s] is missing", c->state.writer);
}

void council_compare(struct council *c)
{
    struct council_agreement *a = &c->agreement;
    const struct council_lease_rules none = {.quorum_mode = true, .patience = USEC_NEVER};
    struct strbuf why;
    strbuf_init(&why, a->why, sizeof(a->why));
    a->lease = a->revision ? council_settings_lease(a->recorded, none) : none;
    if (a->claim != COUNCIL_CLAIM_OTHER) {
        compare_with_record(c, &why);
        return;
    }
    a->differs = a->writes_barred = true;
    strbuf_addf(&why, "the name of [cluster]: these servers are cluster %s in etcd", a->claimed_by);
}

void council_set_settings(struct council *c, const char *text)
{
    struct council_agreement *a = &c->agreement;
    BUG_ON(!str_copy(a->own, sizeof(a->own), text));
    a->digest = council_settings_digest(text);
    council_compare(c);
}

void council_set_claim(struct council *c, enum council_claim claim, const char *owner)
{
    struct council_agreement *a = &c->agreement;
    BUG_ON(claim == COUNCIL_CLAIM_OTHER && !owner[0]);
    a->claim = claim;
    (void)str_copy(a->claimed_by, sizeof(a->claimed_by), owner);
    council_compare(c);
}

const char *council_difference(const struct council *c)
{
    return c->agreement.why[0] ? c->agreement.why : NULL;
}

bool council_writes_barred(const struct council *c)
{
    return c->agreement.writes_barred;
}

bool council_counted(const struct council *c)
{
    return c->policy.counted && c->agreement.lease.quorum_mode;
}

usec_t council_patience(const struct council *c)
{
    const usec_t recorded = c->agreement.lease.patience;
    return recorded < c->policy.patience ? recorded : c->policy.patience;
}

/* The process has ended or is silent, and a later one has its name. */
static bool is_superseded(const struct council *c, const struct council_member *m, usec_t now)
{
    const usec_t recorded = c->agreement.lease.patience;
    const usec_t patience = recorded == USEC_NEVER ? c->policy.patience : recorded;
    if (m->drained != COUNCIL_GONE && now - m->changed_at < patience + MARGIN)
        return false;
    bool later = strcmp(m->name, c->self.name) == 0;
    for (int i = 0; i < c->n_members && !later; i++)
        later = c->members[i].revision > m->revision && strcmp(c->members[i].name, m->name) == 0;
    return later;
}

const char *council_dissenter(const struct council *c, usec_t now)
{
    for (int i = 0; i < c->n_members; i++) {
        const struct council_member *m = &c->members[i];
        const bool wants_same = m->difference[0] && m->settings == c->agreement.digest;
        if (!wants_same && !is_superseded(c, m, now))
            return m->name;
    }
    return NULL;
}

bool council_may_lead(const struct council *c, usec_t now)
{
    const struct council_agreement *a = &c->agreement;
    if (a->claim != COUNCIL_CLAIM_OURS)
        return false;
    /* The answer to our own announcement has shown the members as they are now. */
    return !a->differs || (a->said == council_announcement(c) && !council_dissenter(c, now));
}
