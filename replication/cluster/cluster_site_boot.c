#include "cluster_site_boot.h"

#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/sites.h"

bool cluster_site_boot_waits(const struct cluster *c)
{
    if (!cluster_awaited_sites(c) || cluster_is_remote(c) || cluster_last_primary(c) < 0)
        return false;
    /* A member that has survived would lead by now. */
    const struct coord *k = c->coord;
    return k->etcd_id &&
           clock_now(c->clock) - k->leader_changed_at > k->policy.vacancy + k->policy.renew;
}

void cluster_site_boot_tick(struct cluster *c)
{
    const struct site_boot_facts f = cluster_site_boot_facts(c);
    site_boot_watch(&c->location->boot, &f);
    const bool waits = cluster_site_boot_waits(c);
    if (waits == c->location->wait_logged)
        return;
    c->location->wait_logged = waits;
    if (waits)
        LOG_AT(LOG_ERROR, "site.awaited",
               LOG_KV({"cluster", c->conf.name},
                      {"site", sites_name(&c->view, __builtin_ctzll(cluster_awaited_sites(c)))}),
               "%s", write_reason_text(WRITE_AWAITS_SITES));
    else
        LOG_AT(LOG_NOTICE, "site.released", LOG_KV({"cluster", c->conf.name}),
               "this tanist no longer waits for a standby site");
}

static int check_release(const struct cluster *c, const char *site, struct err *e)
{
    const int node = sites_find(&c->view, site, e), primary = cluster_last_primary(c);
    if (node < 0)
        return e->code;
    if (view_is_remote(&c->view, primary, node))
        return err_set(e, ERR_REFUSED, "site %s is a standby site: the primary is at site %s", site,
                       sites_name(&c->view, primary));
    if (!cluster_awaited_sites(c))
        return err_set(e, ERR_REFUSED, "this tanist waits for no standby site: see tanist status");
    if (!c->member_status.may_decide || cluster_is_remote(c))
        return err_set(e, ERR_REFUSED, "run this on a member at site %s that may lead", site);
    return 0;
}

static void describe_release(const struct cluster *c, struct strbuf *b)
{
    for (uint64_t nodes = cluster_awaited_sites(c); nodes;) {
        const int node = __builtin_ctzll(nodes);
        strbuf_addf(b, "the etcd of site %s does not answer\n", sites_name(&c->view, node));
        nodes &= view_remote(&c->view, node);
    }
    strbuf_adds(
        b, "warning: if another site has taken over, all further commits of this one are lost\n");
}

void cluster_site_boot_release(struct cluster *c, const struct manager_cmd *cmd,
                               manager_done_cb done, void *arg)
{
    char text[CLUSTER_REPORT_MAX];
    struct strbuf b;
    struct err e = {0};
    strbuf_init(&b, text, sizeof(text));
    const bool may = check_release(c, cmd->node, &e) == 0;
    if (may && cmd->dry_run) {
        describe_release(c, &b);
    } else if (may) {
        c->location->boot.proven = true;
        cluster_mark_dirty(c);
        strbuf_addf(&b, "site %s is released\n", cmd->node);
    }
    done(arg, &e, text);
}
