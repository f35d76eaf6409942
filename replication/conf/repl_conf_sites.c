#include "repl_conf_sites.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/str.h"
#include "repl_conf_coordination.h"

const struct conf_setting repl_conf_site_rows[1] = {
    {.name = "etcd",
     .offset = offsetof(struct site_conf, etcd),
     .size = sizeof(((struct site_conf *)0)->etcd),
     .type = CONF_STRING,
     .flags = CONF_RELOAD,
     .doc =
         "URLs of an etcd cluster at this site, separated by commas. The members use it while the "
         "primary is at this site, so that the site can work without the others. It has the "
         "user and the certificates of [coordination]."}};

const struct site_conf *repl_conf_site_section(const struct repl_conf *c, const char *name)
{
    for (int i = 0; i < c->n_sites; i++)
        if (strcmp(c->sites[i].name, name) == 0)
            return &c->sites[i];
    return NULL;
}

struct coordination_conf repl_conf_site_etcd(const struct repl_conf *c, const char *name)
{
    struct coordination_conf conf = c->coordination;
    const struct site_conf *site = repl_conf_site_section(c, name);
    if (site)
        (void)str_copy(conf.etcd, sizeof(conf.etcd), site->etcd);
    return conf;
}

void *repl_conf_site_get(void *root, const char *name, bool *is_new, struct err *e)
{
    struct repl_conf *c = root;
    const struct site_conf *known = repl_conf_site_section(c, name);
    *is_new = !known;
    if (known)
        return &c->sites[known - c->sites];
    if (c->n_sites == (int)ARRAY_LEN(c->sites))
        err_set(e, ERR_LIMIT, "more than %d sections [site]", c->n_sites);
    else if (!str_copy(c->sites[c->n_sites].name, TOPO_NAME_MAX, name))
        err_set(e, ERR_INVALID, "the site's name is longer than %d bytes", TOPO_NAME_MAX - 1);
    else
        return &c->sites[c->n_sites++];
    return NULL;
}

const void *repl_conf_site_at(const void *root, int i, const char **name)
{
    const struct repl_conf *c = root;
    if (i >= c->n_sites)
        return NULL;
    *name = c->sites[i].name;
    return &c->sites[i];
}

int repl_conf_site(const struct failover_conf *f, const char *zone)
{
    return *zone ? str_list_index(f->standby_zones, zone) + 1 : 0;
}

static bool has_node(const struct repl_conf *c, struct slice zone)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (slice_eq(zone, c->nodes[i].zone))
            return true;
    return false;
}

static void check_section(const struct repl_conf *c, const char *name, struct conf_diags *diags)
{
    char section[TOPO_NAME_MAX + 8], urls[COORDINATION_URLS_MAX][COORDINATION_URL_MAX];
    struct err e = {0};
    const struct coordination_conf conf = repl_conf_site_etcd(c, name);
    (void)snprintf(section, sizeof(section), "site %s", name);
    if (!repl_conf_site(&c->failover, name))
        conf_diag_add(diags, false, section, "",
                      "%s is not in standby_zones of [failover]: correct the name, or add it",
                      name);
    else if (!c->coordination.etcd[0] || !conf.etcd[0])
        conf_diag_add(diags, false, section, "etcd",
                      "must be set, and so must that of [coordination]");
    else if (coordination_urls(&conf, urls, &e) < 0)
        conf_diag_add(diags, false, section, "etcd", "%s", e.text);
}

void repl_conf_sites_check(const struct repl_conf *c, struct conf_diags *diags)
{
    const char *own = c->coordination.zone;
    for (const char *list = c->failover.standby_zones; *list;) {
        const struct slice zone = str_list_next(&list);
        if (zone.n > 0 && !has_node(c, zone))
            conf_diag_add(diags, false, "failover", "standby_zones",
                          "names zone %.*s, which no node has: correct it, or set the nodes' zone",
                          (int)zone.n, zone.p);
    }
    for (int i = 0; i < c->n_sites; i++)
        check_section(c, c->sites[i].name, diags);
    if (own[0] && !has_node(c, slice_of(own)))
        conf_diag_add(diags, true, "coordination", "zone",
                      "= %s is the zone of no node: correct it, or leave it out", own);
}
