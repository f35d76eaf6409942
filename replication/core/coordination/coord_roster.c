/* The roster of failsafe mode (coord_failsafe.h): which members it lists, when it changes, and which members a promotion waits for. */

#include "replication/base/bug.h"
#include "coord_private.h"

static bool lists(const struct roster *r, uint64_t id)
{
    for (int i = 0; i < r->n; i++)
        if (r->members[i].id == id)
            return true;
    return false;
}

static bool is_released(const struct failsafe *f)
{
    return f->roster.n > 0 && f->released == f->roster.mark;
}

/* A revocation is known only to the primary of its generation. After a failover the listed members would use another one. */
static bool is_revoked(const struct coord *c)
{
    const struct failsafe *f = &c->failsafe;
    return f->roster.n > 0 && f->revoked.mark == f->roster.mark &&
           f->revoked.generation == c->state.generation;
}

static bool is_outside(const struct failsafe *f)
{
    return f->roster.n > 0 && !lists(&f->roster, f->id);
}

/* ---- the record on disk ---- */

void failsafe_recall(struct coord *c, const struct failsafe_record *r, bool saved, usec_t now)
{
    struct failsafe *f = &c->failsafe;
    BUG_ON(!r->id);
    f->record = *r;
    f->promised_at = now;
    f->id = f->withdrawn_from = 0;
    f->unsaved = true;
    if (saved)
        failsafe_saved(c);
}

void failsafe_saved(struct coord *c)
{
    struct failsafe *f = &c->failsafe;
    f->unsaved = false;
    f->id = f->record.id;
    f->withdrawn_from = f->record.withdrawn ? f->record.roster.mark : 0;
}

/* A member that has no settings yet cannot write COORD_SETTINGS_GUARD. */
static bool is_guarded(const struct coord *c)
{
    return c->agreement.guarded || !c->agreement.own[0];
}

bool roster_armed(const struct coord *c)
{
    const struct failsafe *f = &c->failsafe;
    const struct failsafe_record *r = &f->record;
    if (!c->policy.failsafe || c->trouble || c->leaving || coord_difference(c))
        return false;
    if (!r->generation || r->generation != c->newest.generation ||
        r->settings != c->agreement.digest || r->withdrawn || !lists(&r->roster, f->id))
        return false;
    return !c->etcd_id || (r->roster.mark == f->roster.mark && !is_released(f) && is_guarded(c));
}

uint64_t roster_withdrawal(const struct coord *c)
{
    const struct failsafe *f = &c->failsafe;
    return f->withdrawn_from == f->roster.mark ? f->withdrawn_from : 0;
}

/* ---- leases that a promotion waits for ---- */

bool roster_promised(const struct coord *c, usec_t now)
{
    const usec_t at = c->failsafe.promised_at;
    return at && now - at < c->policy.lease_ttl + MARGIN;
}

/* A stopped member may start again without etcd, unless it has withdrawn. */
static bool has_drained(const struct coord *c, uint64_t id, uint64_t generation)
{
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->id == id && !m->retired && m->drained >= generation &&
            (m->drained != COORD_GONE || m->withdrawn_from == c->failsafe.roster.mark))
            return true;
    }
    return false;
}

const char *roster_undrained(const struct coord *c, uint64_t generation)
{
    const struct failsafe *f = &c->failsafe;
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].id && c->members[i].drained < generation)
            return c->members[i].name;
    for (int i = 0; i < f->roster.n; i++) {
        const struct roster_member *m = &f->roster.members[i];
        if (m->id != f->id && !has_drained(c, m->id, generation))
            return m->name;
    }
    return NULL;
}

bool roster_may_lead(const struct coord *c)
{
    return !is_outside(&c->failsafe) || is_released(&c->failsafe) || is_revoked(c) ||
           coord_counted(c);
}

/* A member that has left must not stay listed because an earlier process of it crashed and left a key. */
static void mark_outlived(struct coord *c, const struct coord_member *gone)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].id == gone->id && c->members[i].revision < gone->revision)
            c->members[i].outlived = true;
}

void roster_learn(struct coord *c, const struct roster *r, int64_t revision, usec_t now)
{
    struct failsafe *f = &c->failsafe;
    bool unknown = is_outside(f) && !is_released(f);
    if (revision != f->revision) {
        unknown = unknown || r->replaces != f->roster.mark;
        f->roster = *r;
        f->revision = revision;
        unknown = unknown || is_outside(f);
    }
    if (unknown)
        f->promised_at = now;
    for (int i = 0; i < c->n_members; i++) {
        const struct coord_member *m = &c->members[i];
        if (m->withdrawn_from && m->withdrawn_from == f->roster.mark)
            f->released = f->roster.mark;
        if (m->id && m->drained == COORD_GONE && !m->retired)
            mark_outlived(c, m);
    }
    /* A leader in quorum mode need not wait for members that are gone for good. */
    if (is_outside(f) && coord_counted(c) && is_leader(c, now))
        f->released = f->roster.mark;
    /* The next generation is this leader's own, so the revocation holds for good. */
    if (is_revoked(c) && c->leader_boot == c->self.boot)
        f->released = f->roster.mark;
}

/* ---- changes ---- */

/* A member whose key is gone counts while it may have a write lease, because a leader that starts takes a roster to be complete. */
bool roster_wanted(const struct coord *c)
{
    for (int i = 0; i < c->n_members; i++)
        if (c->members[i].drained != COORD_GONE && !c->members[i].id)
            return false;
    return c->policy.failsafe && c->failsafe.id;
}

static bool has_newcomer(const struct coord *c)
{
    for (int i = 0; i < c->n_members; i++)
        if (coord_member_present(&c->members[i]) && !lists(&c->failsafe.roster, c->members[i].id))
            return true;
    return false;
}

/* A silent member stays listed while its key exists, so that it can lead after a crash of the others. */
static bool stays(const struct coord *c, uint64_t id, usec_t now)
{
    for (int i = 0; i < c->n_members; i++)
        if (coord_member_present(&c->members[i]) && c->members[i].id == id)
            return true;
    return id == c->failsafe.id || (roster_promised(c, now) && !has_drained(c, id, COORD_GONE));
}

static bool is_outdated(const struct coord *c, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    if (!roster_wanted(c))
        return f->roster.n > 0;
    for (int i = 0; i < f->roster.n; i++)
        if (!stays(c, f->roster.members[i].id, now))
            return true;
    return is_released(f) || roster_withdrawal(c) || !lists(&f->roster, f->id) || has_newcomer(c);
}

/* Every listed member withdraws when it sees a new one, which may be the only member that can lead. */
static bool must_withdraw(const struct coord *c, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    if (f->retired || !lists(&f->roster, f->id) ||
        (f->record.withdrawn && f->record.roster.mark == f->roster.mark))
        return false;
    return c->leaving || !c->policy.failsafe || has_newcomer(c) ||
           (is_leader(c, now) && is_outdated(c, now));
}

static void adopt_assignment(struct coord *c)
{
    struct failsafe_record *r = &c->failsafe.record;
    if (!c->state.primary[0] || coord_difference(c) ||
        (r->generation == c->state.generation && r->settings == c->agreement.digest))
        return;
    r->generation = c->state.generation;
    r->settings = c->agreement.digest;
    (void)str_copy(r->primary, sizeof(r->primary), c->state.primary);
    c->failsafe.unsaved = true;
}

bool roster_adopt(struct coord *c, usec_t now)
{
    struct failsafe *f = &c->failsafe;
    f->renewed_with = f->roster.mark;
    if (!lists(&f->roster, f->id))
        return false;
    if (f->record.roster.mark != f->roster.mark) {
        f->record.roster = f->roster;
        f->record.withdrawn = false;
        f->unsaved = true;
    }
    adopt_assignment(c);
    if (!must_withdraw(c, now))
        return false;
    f->record.withdrawn = f->unsaved = true;
    return true;
}

static bool add(struct roster *r, uint64_t id, const char *name)
{
    if (lists(r, id))
        return true;
    if (r->n == ROSTER_MAX)
        return false;
    r->members[r->n].id = id;
    (void)str_copy(r->members[r->n++].name, TOPO_NAME_MAX, name);
    return true;
}

bool roster_next(const struct coord *c, usec_t now, struct roster *out)
{
    const struct failsafe *f = &c->failsafe;
    const bool may = !f->roster.n || (is_outside(f) ? is_released(f) : roster_withdrawal(c) != 0);
    if (!may || !is_outdated(c, now))
        return false;
    out->n = 0;
    out->replaces = f->roster.mark;
    if (!roster_wanted(c))
        return !roster_promised(c, now);
    bool fits = add(out, f->id, c->self.name);
    for (int i = 0; i < c->n_members; i++)
        if (coord_member_present(&c->members[i]))
            fits = fits && add(out, c->members[i].id, c->members[i].name);
    for (int i = 0; i < f->roster.n; i++)
        if (stays(c, f->roster.members[i].id, now))
            fits = fits && add(out, f->roster.members[i].id, f->roster.members[i].name);
    return fits;
}

bool roster_needs_renewal(const struct coord *c, usec_t now)
{
    const struct failsafe *f = &c->failsafe;
    return f->renewed_with != f->roster.mark || f->said != roster_withdrawal(c) ||
           must_withdraw(c, now);
}
