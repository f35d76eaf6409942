#include "repl_conf_sites.h"

#include <string.h>

#include "replication/base/str.h"

static struct slice next_zone(const char **list)
{
    const char *from = *list, *comma = strchrnul(from, ',');
    *list = *comma ? comma + 1 : comma;
    return slice_trim((struct slice){from, (size_t)(comma - from)});
}

int repl_conf_site(const struct failover_conf *f, const char *zone)
{
    const char *list = f->standby_zones;
    for (int site = 1; *list && *zone; site++)
        if (slice_eq(next_zone(&list), zone))
            return site;
    return 0;
}

static bool has_node(const struct repl_conf *c, struct slice zone)
{
    for (int i = 0; i < c->n_nodes; i++)
        if (slice_eq(zone, c->nodes[i].zone))
            return true;
    return false;
}

void repl_conf_sites_check(const struct repl_conf *c, struct conf_diags *diags)
{
    const char *own = c->coordination.zone;
    for (const char *list = c->failover.standby_zones; *list;) {
        const struct slice zone = next_zone(&list);
        if (zone.n > 0 && !has_node(c, zone))
            conf_diag_add(diags, false, "failover", "standby_zones",
                          "names zone %.*s, which no node has: correct it, or set the nodes' zone",
                          (int)zone.n, zone.p);
    }
    if (own[0] && !has_node(c, slice_of(own)))
        conf_diag_add(diags, true, "coordination", "zone",
                      "= %s is the zone of no node: correct it, or leave it out", own);
}
