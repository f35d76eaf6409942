#include "init_sites.h"

#include <string.h>

#include "replication/base/bug.h"

/* ---- Names ---- */

static const char *zone_or_main(const struct init_host *h)
{
    return *h->zone ? h->zone : INIT_SITES_MAIN;
}

const char *init_sites_named(const struct init_facts *f)
{
    BUG_ON(!*f->site);
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->listed && h->port && strcmp(zone_or_main(h), f->site) == 0)
            return h->site;
    return f->site;
}

const char *init_sites_name(const struct init_facts *f, const char *site)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->port && strcmp(h->site, site) == 0)
            return zone_or_main(h);
    return *site ? site : INIT_SITES_MAIN;
}

bool init_sites_exist(const struct init_facts *f)
{
    return *f->standby_zones || (*f->site && *init_sites_named(f));
}

/* The tanists still prefer that zone when the last standby site has left. */
static bool all_have_main_zone(const struct init_facts *f)
{
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        if (h->listed && h->port && strcmp(h->zone, INIT_SITES_MAIN) != 0)
            return false;
    return f->hosts[0].listed;
}

void init_sites_place(struct init_facts *f)
{
    const bool zoned = init_facts_grows(f) && (init_sites_exist(f) || all_have_main_zone(f));
    for (struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        const bool named = *f->site && h->fate == INIT_FATE_JOINS && !h->listed;
        /* An interrupted run may have added the host to the etcd of another site. */
        if (named && !h->runs_etcd)
            (void)str_copy(h->site, sizeof h->site, init_sites_named(f));
        if (zoned && h->port && !*h->zone)
            (void)str_copy(h->zone, sizeof h->zone, named ? f->site : INIT_SITES_MAIN);
    }
}

/* ---- The hosts of a site ---- */

int init_sites_nodes(const struct init_facts *f, const char *site)
{
    int n = 0;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_servers; h++)
        n += strcmp(h->site, site) == 0;
    return n;
}

bool init_sites_in_etcd(const struct init_host *h, const char *site)
{
    return h->runs_etcd && strcmp(h->etcd_site, site) == 0;
}

int init_sites_etcd_members(const struct init_facts *f, const char *site)
{
    int n = 0;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++)
        n += init_sites_in_etcd(h, site) && h->fate != INIT_FATE_LEAVES;
    return n;
}

bool init_sites_is_first(const struct init_facts *f, const struct init_host *h)
{
    for (const struct init_host *other = f->hosts; other < h; other++)
        if (strcmp(other->site, h->site) == 0)
            return false;
    return true;
}

bool init_sites_is_first_in_etcd(const struct init_facts *f, const struct init_host *h)
{
    for (const struct init_host *other = f->hosts; other < h; other++)
        if (init_sites_in_etcd(other, h->etcd_site))
            return false;
    return h->runs_etcd;
}

bool init_sites_is_active(const struct init_facts *f, const struct init_host *h)
{
    const struct init_host *primary = init_facts_primary(f);
    BUG_ON(!primary);
    return strcmp(primary->site, h->site) == 0;
}

/* ---- Sites come and go ---- */

bool init_sites_is_replaced(const struct init_facts *f, const char *site)
{
    return f->command == INIT_REPLACE && *f->site && strcmp(init_sites_named(f), site) == 0;
}

/* tanist.conf names an etcd only when all its members have started. */
bool init_sites_gets_etcd(const struct init_facts *f, const char *site)
{
    bool exists = !*site, complete = true;
    for (const struct init_host *h = f->hosts; h < f->hosts + f->n_hosts; h++) {
        if (!init_sites_in_etcd(h, site))
            continue;
        exists |= h->etcd_listed;
        complete &= h->etcd_listed && h->machine.etcd_data && h->fate != INIT_FATE_LEAVES;
    }
    return f->file == INIT_FILE_MEMBER && !complete && (!exists || init_sites_is_replaced(f, site));
}

bool init_sites_standby_zones(const struct init_facts *f, struct strbuf *b)
{
    const char *named = *f->site ? init_sites_named(f) : "", *before = "";
    bool changes = false;
    for (const char *list = f->standby_zones; *list;) {
        char site[INIT_NAME_MAX];
        if (!slice_copy(site, sizeof site, str_list_next(&list)) || !*site)
            continue;
        if (init_sites_nodes(f, site) == 0) {
            changes = true;
            continue;
        }
        strbuf_addf(b, "%s%s", before, site);
        before = ",";
    }
    if (!*named || str_list_index(f->standby_zones, named) >= 0)
        return changes;
    strbuf_addf(b, "%s%s", before, named);
    return true;
}
