#include "replication/cluster/cluster_agree.h"
#include "replication/core/coordination/etcd_members.h"
#include "replication/core/coordination/member_status.h"
#include "manager_private.h"
#include "status.h"
#include "replication/etcd/etcd.h"

/* The tanists that serve a cluster. */

static void cell_age(struct table *t, usec_t age)
{
    if (age < 0)
        table_cell(t, NULL);
    else
        table_cell_i64(t, age / USEC_PER_MS);
}

/* Appends what keeps this member from using etcd as it should. */
static void add_own_reason(const struct cluster *c, const struct member_status *s, struct strbuf *b)
{
    const struct etcd_usage u = etcd_usage(c->etcd);
    if (etcd_write_ms(c->etcd) >= ETCD_TIMEOUT_MS && !c->coord->trouble &&
        !etcd_trouble(c->etcd)[0] && s->state != MEMBER_DIFFERS) {
        strbuf_addf(b,
                    "etcd is too slow: a write took %d ms, and from %d ms on no failover is "
                    "possible. Check its disks and the load of its hosts",
                    etcd_write_ms(c->etcd), (int)(c->coord->policy.leader_lease / 2 / USEC_PER_MS));
        return;
    }
    const bool failsafe = !coord_counted(c->coord) && cluster_failsafe_describe(c, b);
    const char *trouble = cluster_claim_trouble(c);
    if (s->state == MEMBER_SILENT || s->failsafe)
        trouble = c->coord->trouble ? coord_trouble_text(c->coord->trouble) : etcd_trouble(c->etcd);
    else if (failsafe || cluster_describe_difference(c, b))
        return;
    if (trouble)
        strbuf_addf(b, "%s%s", failsafe && trouble[0] ? ". " : "", trouble);
    else
        (void)coord_quota_low(u.size, u.quota, b);
}

/* Why the member differs, or what is wrong between this one and etcd. Returns b's text, or NULL. */
static const char *reason(const struct cluster *c, const struct member_status *s, struct strbuf *b)
{
    if (s->here)
        add_own_reason(c, s, b);
    else if (s->state == MEMBER_DIFFERS)
        strbuf_addf(b, "its configuration differs: %s", s->difference);
    return b->n ? b->p : NULL;
}

/* Each member knows these of itself. */
static void own_cells(struct table *t, const struct cluster *c, const struct member_status *s,
                      usec_t now)
{
    const struct etcd_usage u = etcd_usage(c->etcd);
    const uint64_t bytes[] = {u.size, u.quota};
    if (s->here)
        table_cell(t, failsafe_state_name(failsafe_state_of(c->coord, now)));
    else
        table_cell(t, s->failsafe ? failsafe_state_name(FAILSAFE_ACTIVE) : NULL);
    for (size_t i = 0; i < ARRAY_LEN(bytes); i++) {
        if (s->here && bytes[i])
            table_cell_u64(t, bytes[i]);
        else
            table_cell(t, NULL);
    }
}

/* What follows the loss of a member takes etcd's majority for granted. */
static void if_lost_cell(struct table *t, const struct cluster *c, const struct member_status *s,
                         const char *text)
{
    const enum etcd_reserve reserve = etcd_members_reserve(etcd_members(c->etcd));
    if (*text && !s->failsafe && (reserve == ETCD_RESERVE_NONE || reserve == ETCD_RESERVE_MEMBER))
        table_cellf(t, "%s; but if etcd loses its majority with it, no failover can start", text);
    else
        table_cell(t, *text ? text : NULL);
}

static void member_row(struct table *t, const struct cluster *c, int i)
{
    const usec_t now = clock_now(c->clock);
    const struct member_status s = member_status_get(c->coord, i, now);
    char lost[TABLE_CELL_MAX], why[TABLE_CELL_MAX];
    struct strbuf b;
    strbuf_init(&b, why, sizeof(why));
    member_status_if_lost(c->coord, i, now, lost, sizeof(lost));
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
    table_cell(t, member_state_name(s.state));
    table_cell(t, s.primary);
    cell_age(t, s.write_lease_age);
    if_lost_cell(t, c, &s, lost);
    table_cell(t, s.version);
    table_cell(t, reason(c, &s, &b));
    table_cell_bool(t, s.may_write);
    own_cells(t, c, &s, now);
}

struct table *status_members(struct manager *m)
{
    static const char *const columns[] = {
        "cluster",  "member",     "address",   "here",     "decides",    "since",
        "since_ms", "may_decide", "state",     "writer",   "permit_ms",  "if_lost",
        "version",  "reason",     "may_write", "failsafe", "etcd_bytes", "etcd_quota_bytes"};
    struct table *t = table_new(columns, (int)ARRAY_LEN(columns));
    for (int i = 0; t && i < m->n_clusters; i++) {
        const struct cluster *c = m->clusters[i];
        const int n = c->coord ? member_status_count(c->coord) : 0;
        for (int k = 0; k < n; k++)
            member_row(t, c, k);
    }
    return t;
}
