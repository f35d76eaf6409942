#include "recent_ddl.h"

#include <string.h>

#include "replication/base/bug.h"

void recent_ddl_reset(struct recent_ddl *r, lsn_t from)
{
    r->unknown_upto = from;
    r->n_added = 0;
    memset(r->dropped_upto, 0, sizeof(r->dropped_upto));
}

void recent_ddl_add(struct recent_ddl *r, const struct ddl_commit *c)
{
    BUG_ON(c->end < r->unknown_upto);
    if (c->state == MAP_CURRENT && c->lowest == 0)
        return;
    struct ddl_commit *oldest = &r->ring[r->n_added % RECENT_DDL_MAX];
    if (r->n_added >= RECENT_DDL_MAX && oldest->database == 0)
        r->unknown_upto = oldest->end;
    else if (r->n_added >= RECENT_DDL_MAX)
        r->dropped_upto[oldest->database % RECENT_DDL_BUCKETS] = oldest->end;
    *oldest = *c;
    r->n_added++;
}

static void check_commit(struct map_verdict *v, const struct ddl_commit *c,
                         const struct file_map *m)
{
    if ((c->database != 0 && c->database != m->database) || file_map_sees(m, c->xid, c->end))
        return;
    if (c->lowest != 0 && !file_map_has_relation(m, c->lowest, c->highest)) {
        v->doubt = v->doubt > c->end ? v->doubt : c->end;
        return;
    }
    const enum map_state state = c->lowest != 0 ? MAP_LACKS_DDL : c->state;
    v->state = state > v->state ? state : v->state;
    v->lacks = v->lacks && v->lacks < c->end ? v->lacks : c->end;
}

struct map_verdict recent_ddl_check(const struct recent_ddl *r, const struct file_map *m)
{
    const lsn_t dropped = r->dropped_upto[m->database % RECENT_DDL_BUCKETS];
    const struct ddl_commit unknown = {.end = dropped > r->unknown_upto ? dropped : r->unknown_upto,
                                       .state = MAP_UNPROVEN};
    struct map_verdict v = {.state = MAP_CURRENT};
    check_commit(&v, &unknown, m);
    for (size_t i = 0; i < r->n_added && i < RECENT_DDL_MAX; i++)
        check_commit(&v, &r->ring[i], m);
    return v;
}
