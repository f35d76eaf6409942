#include "cluster_takeover.h"

#include <stdlib.h>
#include <time.h>

#include "cluster_history.h"
#include "cluster_location.h"
#include "cluster_publish.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/site_takeover.h"
#include "replication/core/decide/sites.h"

static const usec_t RECORD_MAX = 5 * USEC_PER_SEC, PROMOTE_MAX = 100 * USEC_PER_SEC;

/* The state after the takeover. */
struct plan {
    struct view view;
    struct journal_record record;
    struct coord_state state;
    int primary;
    /* As in struct site_takeover. */
    bool assumes_loss;
};

/* ---- the plan ---- */

static int check_etcd(const struct cluster *c, int node, struct err *e)
{
    const struct locator *l = &c->location->core;
    const int etcd = cluster_etcd_of(c, node);
    const char *site = sites_name(&c->view, node);
    if (!locator_all_tried(l) || l->proposing || c->retired)
        return err_set(e, ERR_AGAIN, "this tanist is starting or waits for etcd: try again");
    if (locator_answers(l, etcd, clock_now(c->clock)))
        return 0;
    if (etcd == 0 && c->view.nodes[node].site != 0)
        return err_set(e, ERR_REFUSED,
                       "site %s has no etcd: start one there, and name it in a section [site %s] "
                       "of its members",
                       site, site);
    return err_set(e, ERR_REFUSED,
                   "the etcd of site %s does not answer: start a majority of its members, or see "
                   "sites.md if they are gone",
                   site);
}

/* After a restart, this member's journal may be newer than every copy in reach. */
static void take_newest_record(const struct cluster *c, struct journal_record *r)
{
    if (c->location && !coord_mark_before(c->location->core.newest.mark, c->coord->newest) &&
        cluster_location_record(c, r))
        return;
    memset(r, 0, sizeof(*r));
    cluster_fill_record(c, &c->memory, r);
}

static int make_plan(const struct cluster *c, const char *site, struct plan *p, struct err *e)
{
    const usec_t now = clock_now(c->clock);
    const struct locator *l = c->location ? &c->location->core : NULL;
    const struct site_takeover t = {.node = sites_find(&c->view, site, e),
                                    .can_decide = !l || locator_answers(l, locator_active(l), now),
                                    .assumes_loss = p->assumes_loss,
                                    .policy = &c->policy.decide,
                                    .now = now};
    if (t.node < 0)
        return e->code;
    if (c->policy.decide.mode == FAILOVER_FOLLOW)
        return err_set(e, ERR_REFUSED,
                       "failover.mode is follow: another manager changes this cluster");
    if (c->takeover.done)
        return err_set(e, ERR_REFUSED, "site %s is taking over already: see tanist status",
                       c->takeover.site);
    p->view = c->view;
    take_newest_record(c, &p->record);
    p->primary = site_takeover_plan(&t, &p->view, &p->record.memory, e);
    /* No stopped server is started without the site's etcd, so that obstacle comes first. */
    if (p->primary < 0 && l && cluster_site_boot_facts(c).lost_active_site)
        (void)check_etcd(c, t.node, e);
    if (p->primary < 0)
        return e->code;
    if (failover_running(&c->failover) && !p->assumes_loss)
        return err_set(e, ERR_REFUSED, "a failover is under way: wait, or run tanist cancel");
    /* The takeover would be proposed to an etcd that has just fallen silent, and get no answer. */
    if (l && t.can_decide && !p->assumes_loss && c->coord->unanswered_since &&
        now - c->coord->unanswered_since > USEC_PER_SEC)
        return err_set(e, ERR_AGAIN, "the active etcd has answered until a moment ago: try again");
    return l ? check_etcd(c, t.node, e) : 0;
}

int cluster_takeover_check(const struct cluster *c, int node, bool assumes_loss, struct err *e)
{
    struct plan *p = calloc(1, sizeof(*p));
    BUG_ON(!p);
    p->assumes_loss = assumes_loss;
    const int rc = make_plan(c, sites_name(&c->view, node), p, e);
    free(p);
    return rc;
}

static void describe_plan(const struct cluster *c, const struct plan *p, struct strbuf *b)
{
    const struct view_node *n = &p->view.nodes[p->primary];
    const lsn_t has = view_position(&p->view, p->primary), known = p->record.memory.writer_lsn;
    const time_t until = (clock_wall() - (clock_now(c->clock) - n->received_until)) / USEC_PER_SEC;
    char text[32];
    struct tm tm;
    strbuf_addf(b, "primary: %s\nkept: all commits up to %s", n->name, lsn_text(has, text));
    if (n->received_until && strftime(text, sizeof(text), "%F %T", gmtime_r(&until, &tm)))
        strbuf_addf(b, ", which include those before %s UTC", text);
    strbuf_adds(b, "\nmay be lost: all later commits");
    if (known > has)
        strbuf_addf(b, "; at least %llu bytes of WAL", (unsigned long long)(known - has));
    strbuf_adds(b, "\nwarning: tanist cannot tell a lost site from a cut link. Make sure that the "
                   "other sites serve nobody, because their further commits are lost too\n");
}

/* ---- the command ---- */

static void propose(struct cluster *c, struct plan *p, struct err *e)
{
    struct locator *l = &c->location->core;
    struct journal_record *r = &p->record;
    const uint64_t own = c->coord->newest.generation, copied = l->newest.mark.generation;
    r->memory.epoch = r->version_reserved = 0;
    r->switchover_at = r->n_followers = 0;
    /* The record may be older than a switchover that has fenced the primary. The next leader lifts
     * the fence of a run that was interrupted. */
    if (!r->memory.kind && p->view.nodes[p->primary].obs.role == ROLE_PRIMARY)
        r->memory.kind = FAILOVER_UNPLANNED;
    if (journal_encode(r, p->state.record, sizeof(p->state.record), e) < 0)
        return;
    p->state.holding = true;
    p->state.generation = own > copied ? own : copied;
    p->state.mark = c->takeover.id = cluster_random();
    c->takeover.former_id = l->newest.location.takeover_id;
    locator_take_over(l, cluster_etcd_of(c, p->primary), c->takeover.id, &p->state,
                      clock_now(c->clock));
}

static int record(struct cluster *c, struct plan *p, struct err *e)
{
    if (c->location) {
        propose(c, p, e);
    } else if (cluster_journal(c, &p->record.memory, e) == 0) {
        c->memory = p->record.memory;
        /* This site may have commits that a failover of the lost one has given up. */
        cluster_history_forget(c);
        log_event(LOG_WARNING, "site.takeover",
                  LOG_KV({"cluster", c->conf.name}, {"site", sites_name(&c->view, p->primary)}), 2,
                  "a site has taken over, and the others are given up");
    }
    cluster_mark_dirty(c);
    return e->code;
}

void cluster_takeover(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                      void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    struct plan *p = calloc(1, sizeof(*p));
    BUG_ON(!p);
    strbuf_init(&b, text, sizeof(text));
    if (make_plan(c, cmd->node, p, &e) == 0)
        describe_plan(c, p, &b);
    const bool waits = !e.code && !cmd->dry_run && record(c, p, &e) == 0;
    free(p);
    if (!waits) {
        done(arg, &e, text);
        return;
    }
    c->takeover.done = done;
    c->takeover.arg = arg;
    c->takeover.began = clock_now(c->clock);
    (void)str_copy(c->takeover.site, sizeof(c->takeover.site), cmd->node);
}

void cluster_takeover_end(struct cluster *c, const struct err *e)
{
    const struct cluster_takeover command = c->takeover;
    char text[4 * TOPO_NAME_MAX] = "";
    c->takeover = (struct cluster_takeover){0};
    if (!e->code)
        (void)snprintf(text, sizeof(text), "site %s is the active one, and %s is the primary\n",
                       command.site, cluster_node_name(c, c->topo.writer));
    if (command.done)
        command.done(command.arg, e, text);
}

void cluster_takeover_tick(struct cluster *c)
{
    struct err e = {0};
    if (!c->takeover.done)
        return;
    const uint64_t id = c->coord ? c->location->core.newest.location.takeover_id : 0;
    const usec_t waited = clock_now(c->clock) - c->takeover.began;
    const bool recorded = id == c->takeover.id;
    if (!recorded && id != c->takeover.former_id)
        err_set(&e, ERR_REFUSED, "another takeover has come first: see tanist status");
    else if (!recorded && waited > RECORD_MAX)
        err_set(&e, ERR_TIMEOUT, "etcd has not confirmed the takeover: run the command again");
    else if (waited > PROMOTE_MAX)
        err_set(&e, ERR_TIMEOUT, "the takeover goes on, but has no primary yet: see tanist status");
    else if (!recorded || c->topo.writer < 0 || site_takeover_is_pending(&c->memory))
        return;
    cluster_takeover_end(c, &e);
}
