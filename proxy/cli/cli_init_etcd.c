/* The members of the etcd that init has set up. */
#include "cli_init.h"

#include <inttypes.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/conf/repl_conf_coordination.h"
#include "replication/etcd/etcd_admin.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/core/init/init_files.h"

static struct init_host *take_url(struct cli_init *in, const char *url)
{
    const char *scheme_end = strstr(url, "://");
    struct init_host *h = cli_init_host_at(in, scheme_end ? scheme_end + strlen("://") : url);
    if (h)
        h->runs_etcd = h->runs_tanist = true;
    return h;
}

static bool take_member_list(struct cli_init *in)
{
    struct etcd_members list;
    struct err e = {0};
    if (etcd_admin_list(&in->conf->repl.coordination, &list, &e) != 0)
        return cli_init_fail("etcd does not answer: %s. Start it on a majority of its hosts",
                             e.text);
    for (const struct etcd_member *m = list.at; m < list.at + list.n; m++) {
        struct init_host *h = take_url(in, m->url);
        if (!h)
            return false;
        h->etcd_id = m->id;
        h->etcd_learner = m->learner;
    }
    return true;
}

bool cli_init_etcd_hosts(struct cli_init *in)
{
    struct init_facts *f = &in->facts;
    const struct coordination_conf *conf = &in->conf->repl.coordination;
    char urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX], own_ca[INIT_PATH_MAX + INIT_NAME_MAX];
    struct err e = {0};
    const int n = coordination_urls(conf, urls, &e);
    BUG_ON(n < 0);
    (void)snprintf(own_ca, sizeof own_ca, "%s/etcd-ca.crt", f->folder);
    f->foreign_etcd =
        n > 0 && (strcmp(conf->ca_file, own_ca) != 0 || !f->local.machine.own_authority);
    if (n == 0 || f->foreign_etcd)
        return true;
    for (int i = 0; i < n; i++) {
        struct init_host *h = take_url(in, urls[i]);
        if (!h)
            return false;
        h->listed |= !h->port;
    }
    return f->command == INIT_UNDO || f->command == INIT_PUSH || take_member_list(in);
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
    return etcd_admin_change(&in->conf->repl.coordination, url, goal, list, &e) == 0 ||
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
