#include "member_secrets.h"

#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/table.h"
#include "replication/core/coordination/coord.h"
#include "manager_private.h"

void member_secrets_announce(struct manager *m, const char *secret)
{
    BUG_ON(strlen(secret) >= COORD_SECRET_MAX);
    for (int i = 0; i < m->n_clusters; i++) {
        if (m->clusters[i]->coord)
            coord_set_secret(m->clusters[i]->coord, secret);
    }
}

/* A process has a key in each of its clusters. */
static bool has_secret(const struct table *t, const char *secret)
{
    for (int i = 0; i < table_n_rows(t); i++) {
        if (slice_eq(slice_of(table_value(t, i, "secret")), secret))
            return true;
    }
    return false;
}

struct table *member_secrets_list(const struct manager *m)
{
    static const char *const columns[] = {"member", "address", "secret"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        const struct coord *c = m->clusters[i]->coord;
        for (int k = 0; c && k < c->n_members; k++) {
            const struct coord_member *other = &c->members[k];
            if (!other->secret[0] || other->drained == COORD_GONE || has_secret(t, other->secret))
                continue;
            table_cell(t, other->name);
            table_cell(t, other->address);
            table_cell(t, other->secret);
        }
    }
    return t;
}
