/* The members of the etcd that init has set up. */
#include "cli_init.h"

#include <inttypes.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/conf/repl_conf_coordination.h"
#include "replication/conf/repl_conf_sites.h"
#include "replication/etcd/etcd_admin.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/setup/core/init_files.h"
#include "proxy/setup/core/init_sites.h"

static struct init_host *take_url(struct cli_init *in, const char *site, const char *url)
{
    const char *scheme_end = strstr(url, "://");
    struct init_host *h = cli_init_host_at(in, scheme_end ? scheme_end + strlen("://") : url);
    if (!h)
        return NULL;
    h->runs_etcd = h->runs_tanist = true;
    (void)str_copy(h->etcd_site, sizeof h->etcd_site, site);
    if (!h->port)
        (void)str_copy(h->site, sizeof h->site, site);
    return h;
}

static bool take_listed_urls(struct cli_init *in, const char *site)
{
    const struct coordination_conf conf = repl_conf_site_etcd(&in->conf->repl, site);
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    struct err e = {0};
    const int n = coordination_urls(&conf, urls, &e);
    BUG_ON(n < 0);
    for (int i = 0; i < n; i++) {
        struct init_host *h = take_url(in, site, urls[i]);
        if (!h)
            return false;
        h->listed |= !h->port;
        h->etcd_listed = true;
    }
    return true;
}

static bool refuse_silent_etcd(const struct init_facts *f, const char *site, const char *why)
{
    if (!*f->standby_zones)
        return cli_init_fail("etcd does not answer: %s. Start it on a majority of its hosts", why);
    return cli_init_fail("the etcd of site %s does not answer: %s. Start it on a majority of its "
                         "hosts. If those are gone for good, run tanist host replace --site",
                         init_sites_name(f, site), why);
}

static bool take_member_list(struct cli_init *in, const char *site)
{
    const struct coordination_conf conf = repl_conf_site_etcd(&in->conf->repl, site);
    struct etcd_members list;
    struct err e = {0};
    if (init_sites_etcd_members(&in->facts, site) == 0)
        return true;
    if (etcd_admin_list(&conf, &list, &e) != 0)
        return refuse_silent_etcd(&in->facts, site, e.text);
    for (const struct etcd_member *m = list.at; m < list.at + list.n; m++) {
        struct init_host *h = take_url(in, site, m->url);
        if (!h)
            return false;
        h->etcd_id = m->id;
        h->etcd_learner = m->learner;
    }
    return true;
}

static bool take_each_etcd(struct cli_init *in, bool (*take)(struct cli_init *, const char *site))
{
    if (in->facts.file != INIT_FILE_MEMBER || in->facts.foreign_etcd)
        return true;
    bool taken = take(in, "");
    for (int i = 0; taken && i < in->conf->repl.n_sites; i++)
        taken = take(in, in->conf->repl.sites[i].name);
    return taken;
}

bool cli_init_etcd_hosts(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    const struct coordination_conf *conf = &in->conf->repl.coordination;
    char own_ca[INIT_PATH_MAX + INIT_NAME_MAX];
    (void)snprintf(own_ca, sizeof own_ca, "%s/etcd-ca.crt", f->folder);
    f->foreign_etcd =
        *conf->etcd && (strcmp(conf->ca_file, own_ca) != 0 || !f->local.machine.own_authority);
    return take_each_etcd(in, take_listed_urls);
}

bool cli_init_etcd_members(struct cli_init *in)
{
    return in->facts.command == INIT_UNDO || in->facts.command == INIT_PUSH ||
           in->facts.command == INIT_UPGRADE || take_each_etcd(in, take_member_list);
}

static void write_peer_url(const struct init_host *h, char url[INIT_VALUE_MAX])
{
    struct strbuf b;
    strbuf_init(&b, url, INIT_VALUE_MAX);
    init_files_etcd_url(h, INIT_ETCD_PEER_PORT, &b);
}

static bool change_member(const struct cli_init *in, const struct init_host *h,
                          enum etcd_admin_goal goal, struct etcd_members *list)
{
    char url[INIT_VALUE_MAX];
    struct err e = {0};
    BUG_ON(!in->conf || !h->runs_etcd);
    write_peer_url(h, url);
    const struct coordination_conf conf = repl_conf_site_etcd(&in->conf->repl, h->etcd_site);
    return etcd_admin_change(&conf, url, goal, list, &e) == 0 ||
           cli_init_fail(
               "etcd does not change its member %s: %s. Check that etcd runs on all other hosts",
               url, e.text);
}

bool cli_init_etcd_remove(const struct cli_init *in, const struct init_host *h)
{
    struct etcd_members list;
    return change_member(in, h, ETCD_ADMIN_ABSENT, &list);
}

/* A learner does not count in the majority, so one that never starts costs no safety. */
bool cli_init_etcd_add(struct cli_init *in, struct init_host *h)
{
    char url[INIT_VALUE_MAX], cluster[ETCD_MEMBERS_MAX * INIT_PATH_MAX];
    struct etcd_members list;
    struct strbuf b;
    if (!change_member(in, h, ETCD_ADMIN_LEARNER, &list))
        return false;
    write_peer_url(h, url);
    strbuf_init(&b, cluster, sizeof cluster);
    strbuf_addf(&b, "%s=%s", h->address, url);
    for (const struct etcd_member *m = list.at; m < list.at + list.n; m++)
        if (strcmp(m->url, url) != 0)
            strbuf_addf(&b, ",%" PRIx64 "=%s", m->id, m->url);
    return cli_init_action(in, h, "etcd", cluster) && change_member(in, h, ETCD_ADMIN_VOTER, &list);
}
