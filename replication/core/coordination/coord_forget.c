#include "coord_forget.h"

#include <string.h>

#include "replication/base/bug.h"
#include "coord_private.h"

static bool has_key_as(const struct coord_member *m, const char *name)
{
    return !m->vanished && strcmp(m->name, name) == 0;
}

enum coord_forget coord_forget_verdict(const struct coord *c, const char *name, usec_t now)
{
    enum coord_forget verdict = COORD_FORGET_DONE;
    if (strcmp(name, c->self.name) == 0)
        return COORD_FORGET_SELF;
    if (!c->etcd_id || c->trouble || now - c->learned_at >= coord_lease_ttl(c))
        return COORD_FORGET_NO_ETCD;
    for (const struct coord_member *m = c->members; m < c->members + c->n_members; m++) {
        if (!has_key_as(m, name))
            continue;
        if (!coord_member_absent(c, m))
            return COORD_FORGET_MAY_RUN;
        if (m->id && m->drained != COORD_GONE && roster_promised(c, now))
            return COORD_FORGET_FAILSAFE;
        verdict = COORD_FORGET_DUE;
    }
    return verdict;
}

void coord_forget(struct coord *c, const char *name)
{
    BUG_ON(!str_copy(c->forgetting, sizeof(c->forgetting), name));
}

const struct coord_member *coord_forget_next(const struct coord *c, usec_t now)
{
    if (!c->forgetting[0] || coord_forget_verdict(c, c->forgetting, now) != COORD_FORGET_DUE)
        return NULL;
    for (int i = 0; i < c->n_members; i++)
        if (has_key_as(&c->members[i], c->forgetting))
            return &c->members[i];
    return NULL;
}
