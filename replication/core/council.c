#include "council.h"

#include <stdio.h>
#include <string.h>

#include "../base/bug.h"
#include "../base/str.h"
#include "council_text.h"

/* Both clocks may differ by a little in speed, and the last answer may be on its way. */
static const usec_t MARGIN = 250 * USEC_PER_MS;
static const usec_t RETRY = 50 * USEC_PER_MS;
static const usec_t RACE = 100 * USEC_PER_MS;
/* Bells of many members must not make everybody read all the time. */
static const usec_t LOOK_GAP = 5 * USEC_PER_MS;
enum { FORGET_AFTER = 12 /* times the patience: nobody's register is kept for ever */ };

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
}

bool council_mark_before(struct council_mark a, struct council_mark b)
{
    return a.reign < b.reign || (a.reign == b.reign && a.revision < b.revision);
}

static bool holds_office(const struct council *c, usec_t now)
{
    return c->office_until && now < c->office_until;
}

enum authority council_authority(const struct council *c, usec_t now)
{
    return holds_office(c, now) && !c->trouble ? AUTHORITY_HELD : AUTHORITY_LOST;
}

uint64_t council_term_held(const struct council *c, usec_t now)
{
    return council_authority(c, now) == AUTHORITY_HELD ? c->term : 0;
}

usec_t council_permit(const struct council *c)
{
    return c->policy.counted ? USEC_NEVER : c->permit_until;
}

/* ---- what to ask ---- */

static void own_key(const struct council *c, char key[REGISTER_KEY_MAX])
{
    snprintf(key, REGISTER_KEY_MAX, "member/%s.%llx", c->self.name,
             (unsigned long long)c->self.boot);
}

static void compare(struct register_txn *t, const char *key, int64_t revision)
{
    BUG_ON(t->n_compares == REGISTER_OPS_MAX);
    struct register_compare *r = &t->compares[t->n_compares++];
    (void)str_copy(r->key, sizeof(r->key), key);
    r->revision = revision;
}

static void change(struct register_txn *t, const char *key, const char *value)
{
    BUG_ON(t->n_changes == REGISTER_OPS_MAX);
    struct register_change *r = &t->changes[t->n_changes++];
    (void)str_copy(r->key, sizeof(r->key), key);
    r->value = value;
}

static void put_office(struct council *c, struct register_txn *t, const struct council_office *o)
{
    struct strbuf b;
    strbuf_init(&b, c->text[0], sizeof(c->text[0]));
    council_write_office(o, &b);
    compare(t, "decider", c->decider_revision);
    change(t, "decider", c->text[0]);
}

static struct council_office our_office(const struct council *c, uint64_t term, usec_t now)
{
    struct council_office o = {.boot = c->self.boot, .term = term, .safe = c->safe};
    if (term == c->term)
        o.held = now - c->decider_since;
    (void)str_copy(o.name, sizeof(o.name), c->self.name);
    return o;
}

static void put_member(struct council *c, struct register_txn *t, usec_t now)
{
    char key[REGISTER_KEY_MAX];
    struct strbuf b;
    struct council_member m = {.boot = c->self.boot,
                               .drained = c->leaving ? COUNCIL_GONE : c->drained,
                               .heard_at = c->heard_at,
                               .decides = c->policy.decides,
                               .doubts = c->doubts};
    (void)str_copy(m.name, sizeof(m.name), c->self.name);
    (void)str_copy(m.address, sizeof(m.address), c->self.address);
    (void)str_copy(m.version, sizeof(m.version), c->self.version);
    c->sent = m.drained;
    c->said_doubts = m.doubts;
    own_key(c, key);
    strbuf_init(&b, c->text[1], sizeof(c->text[1]));
    council_write_member(&m, now, &b);
    compare(t, key, c->member_revision);
    change(t, key, c->text[1]);
}

/* Registers that nobody has written for long are of processes that ended without a word. Those that said good-bye are
 * shown as long, unless many restarts in a row would fill the council with them. */
static void forget_one(const struct council *c, struct register_txn *t, usec_t now)
{
    for (int i = 0; i < c->n_members; i++) {
        const struct council_member *m = &c->members[i];
        const bool crowds = m->drained == COUNCIL_GONE && c->n_members > COUNCIL_MEMBERS_MAX / 4;
        if (m->vanished || (!crowds && now - m->changed_at < FORGET_AFTER * c->policy.patience))
            continue;
        char key[REGISTER_KEY_MAX];
        snprintf(key, sizeof(key), "member/%s.%llx", m->name, (unsigned long long)m->boot);
        compare(t, key, m->revision);
        change(t, key, NULL);
        return;
    }
}

static void fill_renew(struct council *c, struct register_txn *t, usec_t now)
{
    if (!c->leaving)
        compare(t, "state", c->followed);
    put_member(c, t, now);
    if (!holds_office(c, now))
        return;
    struct council_office o = our_office(c, c->term, now);
    if (c->leaving || !c->policy.decides)
        o.name[0] = '\0';
    put_office(c, t, &o);
    if (!c->leaving)
        forget_one(c, t, now);
}

static void fill_record(struct council *c, struct register_txn *t, usec_t now, uint64_t random)
{
    struct strbuf b;
    struct council_state *w = &c->wish;
    const bool same = strcmp(w->writer, c->state.writer) == 0 && w->holding == c->state.holding;
    /* An empty store goes on from our journal, so that the others find it no older than theirs. */
    w->reign = c->newest.reign + (same && c->state.reign ? 0 : 1);
    w->term = c->term;
    if (!w->mark)
        w->mark = random | 1;
    strbuf_init(&b, c->text[2], sizeof(c->text[2]));
    council_write_state(w, &b);
    BUG_ON(b.truncated);
    const struct council_office o = our_office(c, c->term, now);
    put_office(c, t, &o);
    compare(t, "state", c->state_revision);
    change(t, "state", c->text[2]);
}

/* Is the office free for us? Whoever held it last counted its time from an earlier moment than we do. */
static bool may_take(const struct council *c, usec_t now)
{
    const struct council_policy *p = &c->policy;
    if (!p->decides || c->leaving || holds_office(c, now))
        return false;
    if (!c->decider_revision || !c->decider[0] || c->decider_boot == c->self.boot)
        return true;
    return now - c->decider_changed_at >= p->vacancy + c->race_for;
}

usec_t council_look_at(const struct council *c)
{
    return c->rung && !c->asked ? c->sent_at + LOOK_GAP * c->n_members : USEC_NEVER;
}

static enum council_ask choose(const struct council *c, usec_t now)
{
    if (c->left || now < c->retry_at)
        return COUNCIL_NOTHING;
    if (!c->store)
        return COUNCIL_READ;
    if (c->trouble)
        return now >= c->renew_at ? COUNCIL_READ : COUNCIL_NOTHING;
    if (c->leaving)
        return COUNCIL_LEAVE;
    if (c->wished && holds_office(c, now))
        return COUNCIL_RECORD;
    if (may_take(c, now))
        return COUNCIL_TAKE;
    const bool news = c->said != c->drained || c->said_doubts != c->doubts ||
                      (holds_office(c, now) && !c->policy.decides);
    if ((now >= c->renew_at || news) && c->followed == c->state_revision)
        return COUNCIL_RENEW;
    return now >= council_look_at(c) ? COUNCIL_READ : COUNCIL_NOTHING;
}

bool council_next(struct council *c, usec_t now, uint64_t random, struct register_txn *t)
{
    if (c->asked)
        return false;
    t->n_compares = t->n_changes = 0;
    c->asked = choose(c, now);
    switch (c->asked) {
    case COUNCIL_NOTHING:
        return false;
    case COUNCIL_READ:
        break;
    case COUNCIL_RENEW:
    case COUNCIL_LEAVE:
        fill_renew(c, t, now);
        break;
    case COUNCIL_TAKE: {
        const uint64_t last = c->term > c->state.term ? c->term : c->state.term;
        const struct council_office o = our_office(c, last + 1, now);
        put_office(c, t, &o);
        break;
    }
    case COUNCIL_RECORD:
        fill_record(c, t, now, random);
        break;
    case COUNCIL_ASK_NR:
        BUG("no question");
    }
    c->rung = false;
    c->sent_at = now;
    c->race_for = (usec_t)(random >> 16) % RACE;
    return true;
}

/* ---- what the store shows ---- */

static enum council_trouble learn_office(struct council *c, const struct register_row *r,
                                         usec_t now)
{
    struct council_office o;
    if (r->revision == c->decider_revision)
        return COUNCIL_FINE;
    if (!council_read_office(r->value, &o))
        return COUNCIL_UNREADABLE;
    if (o.term != c->term)
        c->decider_since = now - o.held;
    c->decider_revision = r->revision;
    c->decider_changed_at = now;
    c->decider_boot = o.boot;
    c->term = o.term;
    c->safe = o.safe;
    (void)str_copy(c->decider, sizeof(c->decider), o.name);
    return COUNCIL_FINE;
}

static struct council_member *find_member(struct council *c, const struct council_member *m)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].boot == m->boot && strcmp(c->members[i].name, m->name) == 0)
            return &c->members[i];
    return NULL;
}

static enum council_trouble learn_member(struct council *c, const struct register_row *r,
                                         usec_t now)
{
    struct council_member m;
    if (!council_read_member(r->value, now, &m))
        return COUNCIL_UNREADABLE;
    if (m.boot == c->self.boot && strcmp(m.name, c->self.name) == 0) {
        c->member_revision = r->revision;
        return COUNCIL_FINE;
    }
    struct council_member *old = find_member(c, &m);
    if (!old) {
        if (c->n_members == COUNCIL_MEMBERS_MAX)
            return COUNCIL_CROWDED;
        old = &c->members[c->n_members++];
        old->revision = 0;
    }
    if (old->revision != r->revision) {
        m.revision = r->revision;
        m.changed_at = now;
        *old = m;
    }
    old->vanished = false;
    return COUNCIL_FINE;
}

static enum council_trouble learn_state(struct council *c, const struct register_row *r)
{
    struct council_state s;
    if (r->revision == c->state_revision)
        return COUNCIL_FINE;
    if (!council_read_state(r->value, &s))
        return COUNCIL_UNREADABLE;
    const struct council_mark mark = {s.reign, r->revision};
    if (council_mark_before(mark, c->newest))
        return COUNCIL_BEHIND;
    c->newest = mark;
    c->state = s;
    c->state_revision = r->revision;
    return COUNCIL_FINE;
}

static enum council_trouble learn_row(struct council *c, const struct register_row *r, usec_t now)
{
    if (strcmp(r->key, "state") == 0)
        return learn_state(c, r);
    if (strcmp(r->key, "decider") == 0)
        return learn_office(c, r, now);
    return strncmp(r->key, "member/", 7) == 0 ? learn_member(c, r, now) : COUNCIL_FINE;
}

/* Whose register is gone may have renewed it just before, while we did not look: it is waited for anew, unless it had been silent
 * for so long that one of us has forgotten it. */
static void look_for_vanished(struct council *c, const bool *before, int n, usec_t now)
{
    for (int i = 0; i < n; i++) {
        struct council_member *m = &c->members[i];
        if (m->vanished && !before[i] &&
            now - m->changed_at < (FORGET_AFTER - 1) * c->policy.patience)
            m->changed_at = now;
    }
}

/* Whose register is gone may have a permit for a while. */
static void drop_expired(struct council *c, usec_t now)
{
    int n = 0;
    for (int i = 0; i < c->n_members; i++) {
        const struct council_member *m = &c->members[i];
        if (!m->vanished ||
            (m->drained != COUNCIL_GONE && now - m->changed_at < c->policy.patience + MARGIN))
            c->members[n++] = *m;
    }
    c->n_members = n;
}

static bool has_row(const struct register_answer *a, const char *key)
{
    for (int i = 0; i < a->n_rows; i++)
        if (strcmp(a->rows[i].key, key) == 0)
            return true;
    return false;
}

static enum council_trouble learn_rows(struct council *c, const struct register_answer *a,
                                       usec_t now)
{
    /* Nobody of us deletes these two. */
    if ((c->store && a->store != c->store) || a->revision < c->revision ||
        (c->state_revision && !has_row(a, "state")) ||
        (c->decider_revision && !has_row(a, "decider")))
        return COUNCIL_OTHER_STORE;
    c->store = a->store;
    c->revision = a->revision;
    c->member_revision = 0;
    bool before[COUNCIL_MEMBERS_MAX];
    const int n = c->n_members;
    for (int i = 0; i < n; i++) {
        before[i] = c->members[i].vanished;
        c->members[i].vanished = true;
    }
    enum council_trouble trouble = COUNCIL_FINE;
    for (int i = 0; i < a->n_rows && !trouble; i++)
        trouble = learn_row(c, &a->rows[i], now);
    look_for_vanished(c, before, n, now);
    drop_expired(c, now);
    return trouble;
}

/* ---- our rights ---- */

static void learn_rights(struct council *c, enum council_ask asked, bool done)
{
    const bool ours = c->decider[0] && c->decider_boot == c->self.boot;
    if (!ours)
        c->office_until = 0;
    if (!done)
        return;
    if (asked == COUNCIL_TAKE || asked == COUNCIL_RECORD || (asked == COUNCIL_RENEW && ours))
        c->office_until = c->sent_at + c->policy.office;
    if (asked == COUNCIL_TAKE) {
        c->wished = false; /* of an earlier time in office: others have decided since */
        c->renew_at -= c->policy.renew / 2;
    }
    if (asked == COUNCIL_RENEW) {
        c->said = c->sent;
        c->permit_until = c->sent_at + c->policy.patience;
        c->renew_at = c->sent_at + (ours ? c->policy.renew / 2 : c->policy.renew);
    }
}

void council_learn(struct council *c, const struct register_answer *a, usec_t now)
{
    const enum council_ask asked = c->asked;
    BUG_ON(!asked);
    c->asked = COUNCIL_NOTHING;
    /* A member of the store that lags behind may answer a reading, never a write. */
    const bool stale = asked == COUNCIL_READ && a->store == c->store && a->revision < c->revision;
    if (a->outcome == REGISTER_UNKNOWN || stale) {
        c->retry_at = now + RETRY;
        return;
    }
    if (c->trouble != COUNCIL_OTHER_STORE)
        c->trouble = learn_rows(c, a, now);
    if (c->trouble) {
        c->office_until = c->permit_until = 0;
        c->renew_at = now + c->policy.renew;
        return;
    }
    learn_rights(c, asked, a->outcome == REGISTER_DONE);
    if (c->wished &&
        ((c->wish.mark && c->state.mark == c->wish.mark) || c->state.reign != c->wished_on))
        c->wished = false;
    if (asked == COUNCIL_LEAVE && a->outcome == REGISTER_DONE)
        c->left = true;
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
