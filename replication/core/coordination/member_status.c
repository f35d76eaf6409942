#include "member_status.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"

static const usec_t TAKING = 500 * USEC_PER_MS; /* a race for the leader lease, and etcd's answer */

const char *member_state_name(enum member_state s)
{
    static const char *const names[MEMBER_STATE_NR] = {
        [MEMBER_FOLLOWING] = "following", [MEMBER_DRAINING] = "draining",
        [MEMBER_BEHIND] = "behind",       [MEMBER_SILENT] = "silent",
        [MEMBER_LEFT] = "left",           [MEMBER_DIFFERS] = "differs"};
    return s > 0 && s < MEMBER_STATE_NR ? names[s] : "?";
}

const char *coord_trouble_text(enum coord_trouble t)
{
    static const char *const texts[COORD_TROUBLE_NR] = {
        [COORD_OTHER_ETCD] =
            "etcd was restored or replaced: see doc/members.md, \"After a restore of etcd\"",
        [COORD_BEHIND] = "etcd has an older state than the journal: see doc/members.md, \"After "
                         "a restore of etcd\"",
        [COORD_UNREADABLE] = "another version of tanist has written what this one cannot read",
        [COORD_CROWDED] = "there are more members than a cluster may have",
        [COORD_UNKNOWN_SITE] = "the members use the etcd of a section [site] that this "
                               "configuration lacks: copy it from another member",
    };
    return t > 0 && t < COORD_TROUBLE_NR ? texts[t] : "";
}

bool coord_quota_low(uint64_t size, uint64_t quota, struct strbuf *b)
{
    if (!quota || size < quota / 2)
        return false;
    if (b)
        strbuf_addf(b,
                    "etcd has used %llu of its %llu MB, and takes no writes once that is full: "
                    "start it with --auto-compaction-retention=1h, then run etcdctl defrag",
                    (unsigned long long)(size >> 20), (unsigned long long)(quota >> 20));
    return true;
}

static bool tells_more(const struct coord *c, const struct coord_member *a,
                       const struct coord_member *b)
{
    if ((a->drained == COORD_GONE) != (b->drained == COORD_GONE))
        return b->drained == COORD_GONE;
    if ((a->boot == c->leader_boot) != (b->boot == c->leader_boot))
        return a->boot == c->leader_boot;
    return a->revision != b->revision ? a->revision > b->revision : a->boot > b->boot;
}

/* The key of the process before a restart stays for a while, also after a crash. Two hosts that
 * have one name by mistake are both shown, as long as both run. */
static bool is_replaced(const struct coord *c, const struct coord_member *m)
{
    const bool has_left = m->drained == COORD_GONE;
    bool again = strcmp(m->name, c->self.name) == 0 &&
                 (has_left || strcmp(m->address, c->self.address) == 0);
    for (const struct coord_member *o = c->members; o < c->members + c->n_members && !again; o++)
        again = strcmp(o->name, m->name) == 0 &&
                (has_left || strcmp(o->address, m->address) == 0) && tells_more(c, o, m);
    return again;
}

/* The i-th that is shown; NULL: ourselves, who come first. */
static const struct coord_member *member_at(const struct coord *c, int i)
{
    int k = 0;
    BUG_ON(i < 0);
    for (int left = i; left > 0; k++) {
        BUG_ON(k == c->n_members);
        left -= !is_replaced(c, &c->members[k]);
    }
    return k ? &c->members[k - 1] : NULL;
}

int member_status_count(const struct coord *c)
{
    int n = 1;
    for (int k = 0; k < c->n_members; k++)
        n += !is_replaced(c, &c->members[k]);
    return n;
}

static enum member_state judge_member_status(const struct coord *c, bool silent, bool follows,
                                             uint64_t drained)
{
    if (drained == COORD_GONE)
        return MEMBER_LEFT;
    if (silent)
        return MEMBER_SILENT;
    if (!follows)
        return MEMBER_BEHIND;
    return drained < c->state.generation ? MEMBER_DRAINING : MEMBER_FOLLOWING;
}

static struct member_status own_member_status(const struct coord *c, usec_t now)
{
    const bool has_write_lease = c->write_lease_until && now < c->write_lease_until;
    struct member_status s = {.name = c->self.name,
                              .address = c->self.address,
                              .version = c->self.version,
                              .here = true,
                              .may_decide = c->policy.decides,
                              .decides = coord_authority(c, now) == AUTHORITY_HELD};
    s.may_write = now < coord_write_lease(c);
    s.write_lease_age = c->write_lease_until ? now - c->renewed_at : -1;
    s.failsafe = failsafe_state_of(c, now) == FAILSAFE_ACTIVE;
    if (s.failsafe)
        s.write_lease_age = now - c->failsafe.confirmed_at;
    s.difference = coord_difference(c);
    s.writes_refused = coord_writes_refused(c);
    s.state = judge_member_status(c, !has_write_lease, c->followed == c->state_revision,
                                  c->leaving ? COORD_GONE : c->drained);
    return s;
}

/* A member that confirms sees all the others, and so gets its lease as we do. */
static bool confirms(const struct coord *c, const struct coord_member *m, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    for (int i = 0; i < f->n_sessions && now < f->confirmed_at + coord_lease_ttl(c); i++)
        if (f->sessions[i].id == m->id && f->sessions[i].confirms)
            return f->confirmed_at > m->changed_at || !m->revision;
    return false;
}

static struct member_status other_member_status(const struct coord *c, const struct coord_member *m,
                                                usec_t now)
{
    struct member_status s = {.name = m->name,
                              .address = m->address,
                              .version = m->version,
                              .may_decide = m->decides,
                              .write_lease_age = now - m->changed_at};
    s.decides = m->boot == c->leader_boot && strcmp(m->name, c->leader) == 0 &&
                now - c->leader_changed_at < c->policy.vacancy;
    s.difference = m->difference[0] ? m->difference : NULL;
    s.writes_refused = m->writes_refused;
    s.failsafe = confirms(c, m, now);
    s.may_write = !m->writes_refused && (coord_counted(c) || s.failsafe ||
                                         (m->revision && s.write_lease_age < coord_lease_ttl(c)));
    /* A member writes its key only while it follows the current state. */
    s.state = judge_member_status(c, m->vanished || s.write_lease_age >= c->policy.lease_ttl,
                                  m->revision > c->state_revision, m->drained);
    if (s.failsafe || !m->revision)
        s.write_lease_age = now - c->failsafe.confirmed_at;
    return s;
}

static struct member_status member_status_of(const struct coord *c, const struct coord_member *m,
                                             usec_t now)
{
    struct member_status s = m ? other_member_status(c, m, now) : own_member_status(c, now);
    const bool serves = s.state == MEMBER_FOLLOWING || s.state == MEMBER_DRAINING || s.failsafe;
    s.primary = serves && !s.writes_refused && c->state.primary[0] ? c->state.primary : NULL;
    if (s.difference && s.state != MEMBER_SILENT && s.state != MEMBER_LEFT)
        s.state = MEMBER_DIFFERS;
    s.decides_since = s.decides ? now - c->leader_since : -1;
    return s;
}

struct member_status member_status_get(const struct coord *c, int i, usec_t now)
{
    return member_status_of(c, member_at(c, i), now);
}

static bool lives(const struct member_status *s)
{
    return s->state != MEMBER_SILENT && s->state != MEMBER_LEFT;
}

static long long seconds(usec_t t)
{
    return (long long)((t + USEC_PER_SEC - 1) / USEC_PER_SEC);
}

/* Returns true if member k is the first live member with its name; index -1 is this member. Names
 * can repeat, because each start of a member has its own key, and after a cold boot all keys look
 * live for a while. */
static bool is_first_of_name(const struct coord *c, int k, usec_t now)
{
    for (int before = -1; before < k; before++) {
        const struct member_status s =
            member_status_of(c, before < 0 ? NULL : &c->members[before], now);
        if (lives(&s) && strcmp(s.name, c->members[k].name) == 0)
            return false;
    }
    return true;
}

void member_status_if_lost(const struct coord *c, int i, usec_t now, char *out, size_t cap)
{
    const struct coord_member *gone = member_at(c, i);
    const struct member_status lost = member_status_of(c, gone, now);
    const struct coord_policy *p = &c->policy;
    struct strbuf b;
    int others = 0, successors = 0;
    strbuf_init(&b, out, cap);
    if (lost.failsafe && !p->counted) {
        strbuf_addf(&b, "all writes stop within %lld s, until it or etcd is back",
                    seconds(p->lease_ttl));
        return;
    }
    if (!lives(&lost))
        return;
    for (int k = -1; k < c->n_members; k++) { /* -1: ourselves */
        const struct coord_member *m = k < 0 ? NULL : &c->members[k];
        const struct member_status s = member_status_of(c, m, now);
        if (m == gone || !lives(&s)) /* who was replaced has left */
            continue;
        if (strcmp(s.name, lost.name) == 0 || !is_first_of_name(c, k, now))
            continue;
        others += !s.writes_refused;
        if (lost.decides && s.may_decide && !s.difference)
            strbuf_addf(&b, "%s%s", successors++ ? " or " : "", s.name);
    }
    if (!others)
        strbuf_adds(&b, "clients have no other tanist to connect to");
    else if (successors)
        strbuf_addf(&b, " becomes the leader within %lld s", seconds(p->vacancy + TAKING));
    else if (lost.decides)
        strbuf_adds(&b, "no failover can start: no other tanist may become the leader");
    else if (p->counted)
        strbuf_adds(&b, "its clients connect to another tanist");
    else
        strbuf_addf(&b, "its clients connect to another tanist; a failover waits up to %lld s",
                    seconds(p->lease_ttl));
}
