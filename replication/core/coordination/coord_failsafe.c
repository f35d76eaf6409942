/* The messages of failsafe mode, and the write lease that follows from them. */
#include "coord_failsafe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "coord_private.h"

/* A lease is three messages old when it is renewed, which has to fit into RISK_WRITE_LEASE. */
static const usec_t MESSAGE_EVERY = 80 * USEC_PER_MS;
static const usec_t MESSAGE_EVERY_ALONE = 500 * USEC_PER_MS, ALONE_AFTER = 3 * USEC_PER_SEC;
/* A session whose counter stands still for so long may be left over from a dead host. */
static const usec_t SESSION_SILENT = USEC_PER_SEC;
/* The delays of an answer from etcd, and of any member's renewal, after which failsafe mode starts. */
static const usec_t ANSWER_LATE = 200 * USEC_PER_MS, RENEWAL_LATE = 500 * USEC_PER_MS;

enum { COUNTER_DIGITS = 12, NUMBER_DIGITS = 16 };

/* ---- when a session is needed ---- */

static bool renewal_late(const struct coord *c, usec_t now)
{
    return !c->renewed_at || now - c->renewed_at >= coord_idle_renew(c) + RENEWAL_LATE;
}

static bool renews_in_etcd(const struct coord *c, uint64_t id, usec_t now)
{
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->id == id && !m->retired && coord_member_present(m) &&
            now - m->changed_at < coord_idle_renew(c) + RENEWAL_LATE)
            return true;
    }
    return false;
}

static bool somebody_misses_etcd(const struct coord *c, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    for (int i = 0; i < f->roster.n; i++)
        if (f->roster.members[i].id != f->id && !renews_in_etcd(c, f->roster.members[i].id, now))
            return true;
    return renewal_late(c, now) ||
           (c->unanswered_since && now - c->unanswered_since >= ANSWER_LATE);
}

/* A promotion by hand leaves no trace in etcd while that is away. */
static bool is_newest_primary(const struct view *v, int i, const struct decide_memory *m)
{
    const struct view_node *n = &v->nodes[i];
    return !coord_sees_later_timeline(v, m) && n->obs.role == ROLE_PRIMARY &&
           n->timeline == m->timeline && view_of_cluster(n, m->system_identifier);
}

/* A listed member that reaches etcd withdraws for a new one, so that no revocation is needed. */
static bool is_abandoned(const struct coord *c, usec_t now)
{
    const struct roster *r = &c->failsafe.roster;
    for (int i = 0; i < r->n; i++)
        if (renews_in_etcd(c, r->members[i].id, now))
            return false;
    return !roster_may_lead(c) && c->policy.decides && !c->trouble && coord_may_lead(c, now) &&
           !renewal_late(c, now);
}

int failsafe_node(const struct coord *c, const struct view *v, const struct decide_memory *m,
                  usec_t now)
{
    int i = -1;
    if (is_abandoned(c, now))
        i = view_find(v, c->state.primary);
    else if (roster_armed(c) && somebody_misses_etcd(c, now))
        i = view_find(v, c->failsafe.record.primary);
    return i >= 0 && is_newest_primary(v, i, m) ? i : -1;
}

/* ---- revocation ---- */

bool failsafe_revoke(struct coord *c, usec_t now)
{
    struct failsafe *f = &c->failsafe;
    if (!is_abandoned(c, now) || now - f->message_at < MESSAGE_EVERY_ALONE)
        return false;
    f->message_at = now;
    f->revoking =
        (struct failsafe_revocation){.mark = f->roster.mark, .generation = c->state.generation};
    return true;
}

void failsafe_revoked(struct coord *c)
{
    BUG_ON(!c->failsafe.revoking.mark);
    c->failsafe.revoked = c->failsafe.revoking;
}

/* ---- messages: PREFIX ID DIGEST COUNTER CONFIRMS ---- */

/* The digest covers all that the members must agree on. The mark is random, so no other cluster has this number. */
static uint64_t digest_of(const struct failsafe_record *r)
{
    return (r->roster.mark ^ r->settings) + r->generation * UINT64_C(0x9e3779b97f4a7c15);
}

/* A retired process needs its successor, which has the same id. */
static bool is_needed(const struct failsafe *f, uint64_t id)
{
    return id != f->id || f->retired;
}

static bool is_present(const struct failsafe *f, uint64_t id, usec_t now)
{
    bool present = !is_needed(f, id);
    for (int i = 0; i < f->n_sessions && !present; i++)
        present = f->sessions[i].id == id && now - f->sessions[i].moved_at < SESSION_SILENT;
    return present;
}

bool failsafe_hears_most(const struct coord *c, usec_t now)
{
    const struct roster *r = &c->failsafe.record.roster;
    int present = 0;
    for (int i = 0; i < r->n; i++)
        present += is_present(&c->failsafe, r->members[i].id, now);
    return 2 * present > r->n;
}

const char *failsafe_missing(const struct coord *c, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    for (int i = 0; i < f->record.roster.n; i++) {
        const struct roster_member *m = &f->record.roster.members[i];
        if (!is_present(f, m->id, now))
            return m->name;
    }
    return NULL;
}

bool failsafe_message(struct coord *c, usec_t now, char message[FAILSAFE_MESSAGE_MAX])
{
    struct failsafe *f = &c->failsafe;
    const bool alone = f->incomplete_since && now - f->incomplete_since >= ALONE_AFTER;
    if (!roster_armed(c) || now - f->message_at < (alone ? MESSAGE_EVERY_ALONE : MESSAGE_EVERY))
        return false;
    if (f->message_digest != digest_of(&f->record) || now - f->message_at >= ALONE_AFTER) {
        f->n_sessions = 0;
        f->incomplete_since = 0;
    }
    const bool confirms = !f->retired && !failsafe_missing(c, now);
    if (confirms)
        f->promised_at = now;
    f->message_at = now;
    f->message_digest = digest_of(&f->record);
    snprintf(message, FAILSAFE_MESSAGE_MAX,
             FAILSAFE_MESSAGE_PREFIX "%016" PRIx64 " %016" PRIx64 " %012" PRIx64 " %d", f->id,
             f->message_digest, ++f->counter, confirms);
    return true;
}

/* Parses `digits` hexadecimal digits that are followed by `end`. */
static bool take_number(const char **text, int digits, char end, uint64_t *out)
{
    *out = 0;
    for (int i = 0; i < digits; i++) {
        const int digit = str_hex_digit(*(*text)++);
        if (digit < 0)
            return false;
        *out = *out << 4 | (uint64_t)digit;
    }
    return *(*text)++ == end;
}

/* Returns false if the message is malformed, or does not agree with ours. */
static bool read_message(const struct failsafe *f, const char *message,
                         struct failsafe_session *out)
{
    uint64_t digest, confirms;
    if (!slice_starts(slice_of(message), FAILSAFE_MESSAGE_PREFIX))
        return false;
    message += strlen(FAILSAFE_MESSAGE_PREFIX);
    if (!take_number(&message, NUMBER_DIGITS, ' ', &out->id) ||
        !take_number(&message, NUMBER_DIGITS, ' ', &digest) ||
        !take_number(&message, COUNTER_DIGITS, ' ', &out->seen[0].counter) ||
        !take_number(&message, 1, '\0', &confirms))
        return false;
    out->confirms = confirms == 1;
    return digest == f->message_digest;
}

/* ---- the lease ---- */

static void add_history(const struct failsafe *f, struct failsafe_session *s)
{
    for (int i = 0; i < f->n_sessions; i++) {
        const struct failsafe_session *old = &f->sessions[i];
        if (old->pid != s->pid || old->id != s->id)
            continue;
        const bool same = old->seen[0].counter == s->seen[0].counter;
        s->seen[1] = old->seen[same];
        s->seen[2] = old->seen[same + 1];
        if (same)
            s->moved_at = old->moved_at;
    }
}

static void take_sessions(struct failsafe *f, const struct failsafe_answer *a, usec_t now)
{
    struct failsafe_session sessions[FAILSAFE_SESSIONS_MAX];
    int n = 0;
    BUG_ON(a->n_rows > FAILSAFE_SESSIONS_MAX);
    for (int i = 0; i < a->n_rows; i++) {
        struct failsafe_session s = {.pid = a->rows[i].pid,
                                     .moved_at = now,
                                     .seen = {{.sent_at = f->message_at, .lsn = a->lsn}}};
        if (!read_message(f, a->rows[i].message, &s))
            continue;
        add_history(f, &s);
        sessions[n++] = s;
    }
    memcpy(f->sessions, sessions, (size_t)n * sizeof(sessions[0]));
    f->n_sessions = n;
}

/* Returns the newest read that was sent before a confirmation of that member; its sent_at is 0 if there is none. */
static struct failsafe_sighting promised_after(const struct failsafe *f, uint64_t id)
{
    struct failsafe_sighting best = {0};
    for (int i = 0; i < f->n_sessions; i++) {
        const struct failsafe_session *s = &f->sessions[i];
        for (size_t k = 1; s->id == id && s->confirms && k < ARRAY_LEN(s->seen); k++)
            if (s->seen[k].counter + 2 <= s->seen[0].counter && s->seen[k].sent_at > best.sent_at)
                best = s->seen[k];
    }
    return best;
}

/* The roster stands in for the member keys until etcd answers. */
static void recall_state(struct coord *c, usec_t now)
{
    const struct failsafe_record *r = &c->failsafe.record;
    c->state.generation = r->generation;
    (void)str_copy(c->state.primary, sizeof(c->state.primary), r->primary);
    c->n_members = 0;
    for (int i = 0; i < r->roster.n && c->n_members < COORD_MEMBERS_MAX; i++) {
        if (r->roster.members[i].id == r->id)
            continue;
        struct coord_member *m = &c->members[c->n_members++];
        *m = (struct coord_member){
            .id = r->roster.members[i].id, .vanished = true, .changed_at = now};
        (void)str_copy(m->name, sizeof(m->name), r->roster.members[i].name);
    }
}

void failsafe_learn(struct coord *c, const struct failsafe_answer *a, const struct decide_memory *m,
                    usec_t now)
{
    struct failsafe *f = &c->failsafe;
    if (!roster_armed(c) || f->message_digest != digest_of(&f->record))
        return;
    f->position = (struct coord_position){m->system_identifier, m->timeline, a->lsn};
    take_sessions(f, a, now);
    if (!failsafe_missing(c, now))
        f->incomplete_since = 0;
    else if (!f->incomplete_since)
        f->incomplete_since = now;
    struct failsafe_sighting oldest = {.sent_at = f->message_at, .lsn = a->lsn};
    for (int i = 0; i < f->record.roster.n; i++) {
        const uint64_t id = f->record.roster.members[i].id;
        const struct failsafe_sighting s = is_needed(f, id) ? promised_after(f, id) : oldest;
        oldest = s.sent_at < oldest.sent_at ? s : oldest;
    }
    if (oldest.sent_at <= f->confirmed_at)
        return;
    f->confirmed_at = oldest.sent_at;
    /* Every member has read the primary's position since then. */
    c->position_said = f->position;
    c->position_said.lsn = oldest.lsn;
    if (!c->etcd_id && !c->state.generation)
        recall_state(c, now);
}

/* ---- for operators ---- */

/* A member learns a new roster only from etcd, and members with different rosters do not confirm each other. */
static bool all_have_roster(const struct coord *c)
{
    for (int i = 0; i < c->failsafe.roster.n; i++) {
        const uint64_t id = c->failsafe.roster.members[i].id;
        bool has = id == c->failsafe.id;
        for (int k = 0; k < c->n_members && !has; k++) {
            const struct coord_member *m = &c->members[k];
            has = m->id == id && m->roster == c->failsafe.roster.mark;
        }
        if (!has)
            return false;
    }
    return true;
}

enum failsafe_state failsafe_state_of(const struct coord *c, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    if (!roster_may_lead(c))
        return FAILSAFE_EXCLUDED;
    if (renewal_late(c, now) && f->confirmed_at > c->renewed_at &&
        now < f->confirmed_at + coord_lease_ttl(c))
        return FAILSAFE_ACTIVE;
    if (!c->policy.failsafe)
        return FAILSAFE_OFF;
    if (!roster_armed(c))
        return FAILSAFE_UNREADY;
    if (now >= c->write_lease_until)
        return FAILSAFE_WAITING;
    return all_have_roster(c) ? FAILSAFE_READY : FAILSAFE_UNREADY;
}

const char *failsafe_state_name(enum failsafe_state s)
{
    static const char *const names[FAILSAFE_STATE_NR] = {
        [FAILSAFE_OFF] = "off",         [FAILSAFE_UNREADY] = "unready",
        [FAILSAFE_READY] = "ready",     [FAILSAFE_ACTIVE] = "active",
        [FAILSAFE_WAITING] = "waiting", [FAILSAFE_EXCLUDED] = "excluded"};
    BUG_ON((unsigned)s >= FAILSAFE_STATE_NR);
    return names[s];
}
