#include "replication/cluster/cluster_agree.h"
#include "replication/core/coordination/seats.h"
#include "replication/manager_private.h"
#include "status.h"
#include "replication/etcd/store.h"

/* The tanists that serve a cluster. */

static void cell_age(struct table *t, usec_t age)
{
    if (age < 0)
        table_cell(t, NULL);
    else
        table_cell_i64(t, age / USEC_PER_MS);
}

/* Why the member differs, or why this one cannot use etcd. Returns borrowed text, perhaps b's, or NULL. */
static const char *reason(const struct cluster *c, const struct seat *s, struct strbuf *b)
{
    if (s->here && s->state == SEAT_SILENT)
        return c->council->trouble ? council_trouble_text(c->council->trouble)
                                   : store_trouble(c->store);
    if (s->here && cluster_describe_difference(c, b))
        return b->p;
    if (s->here)
        return cluster_claim_trouble(c);
    if (s->state != SEAT_DIFFERS)
        return NULL;
    strbuf_addf(b, "its configuration differs: %s", s->difference);
    return b->p;
}

static void member_row(struct table *t, const struct cluster *c, int i)
{
    const usec_t now = clock_now(c->clock);
    const struct seat s = seats_get(c->council, i, now);
    char lost[TABLE_CELL_MAX], why[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    seats_if_lost(c->council, i, now, lost, sizeof(lost));
    table_cell(t, c->conf.name);
    table_cell(t, s.name);
    table_cell(t, s.address);
    table_cell_bool(t, s.here);
    table_cell_bool(t, s.decides);
    if (s.decides)
        table_cell_time(t, clock_wall() - s.decides_since);
    else
        table_cell(t, NULL);
    cell_age(t, s.decides_since);
    table_cell_bool(t, s.may_decide);
    table_cell(t, seat_state_name(s.state));
    table_cell(t, s.writer);
    cell_age(t, s.permit_age);
    table_cell(t, lost[0] ? lost : NULL);
    table_cell(t, s.version);
    table_cell(t, reason(c, &s, &b));
    table_cell_bool(t, s.may_write);
}

struct table *status_members(struct manager *m)
{
    static const char *const columns[] = {
        "cluster", "member", "address",   "here",    "decides", "since",  "since_ms", "may_decide",
        "state",   "writer", "permit_ms", "if_lost", "version", "reason", "may_write"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        const struct cluster *c = m->clusters[i];
        const int n = c->council ? seats_n(c->council) : 0;
        for (int k = 0; k < n; k++)
            member_row(t, c, k);
    }
    return t;
}
