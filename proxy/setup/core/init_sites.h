/* The sites of a cluster's hosts, and the etcd cluster that init sets up at each. Pure.
 *
 * A site is given by its standby zone. The empty text stands for the site of all other nodes, whose
 * etcd is that of [coordination]. */
#ifndef TANIST_CORE_INIT_SITES_H
#define TANIST_CORE_INIT_SITES_H

#include "init_facts.h"

/* Nodes without a zone get this one with the first standby site, so that a tanist can prefer them. */
#define INIT_SITES_MAIN "main"

/* Returns the site that --site names (borrowed). Requires that option. */
const char *init_sites_named(const struct init_facts *f);

/* Returns what tanist status calls the site (borrowed). */
const char *init_sites_name(const struct init_facts *f, const char *site);

/* Gives the new hosts their site, and the nodes their zone. */
void init_sites_place(struct init_facts *f);

/* Returns true if the cluster has a standby zone, before the command or after it. */
bool init_sites_exist(const struct init_facts *f);

/* Return how many nodes, and how many members of init's etcd, the site has after the command. */
int init_sites_nodes(const struct init_facts *f, const char *site);
int init_sites_etcd_members(const struct init_facts *f, const char *site);

/* Returns true if h has or gets a member of the site's etcd. */
bool init_sites_in_etcd(const struct init_host *h, const char *site);

/* Return true for one host of each site, and for one of each etcd. */
bool init_sites_is_first(const struct init_facts *f, const struct init_host *h);
bool init_sites_is_first_in_etcd(const struct init_facts *f, const struct init_host *h);

/* Returns true if h is at the site of the primary, which must be known. */
bool init_sites_is_active(const struct init_facts *f, const struct init_host *h);

/* Returns true if the command is host replace --site for that site. */
bool init_sites_is_replaced(const struct init_facts *f, const char *site);

/* Returns true if a cluster of members gets a new, empty etcd at that site. */
bool init_sites_gets_etcd(const struct init_facts *f, const char *site);

/* Appends the value of standby_zones after the command. Returns true if the command changes it. */
bool init_sites_standby_zones(const struct init_facts *f, struct strbuf *b);

#endif
