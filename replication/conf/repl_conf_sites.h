/* The setting standby_zones, which divides the nodes into sites. */
#ifndef TANIST_CONF_REPL_CONF_SITES_H
#define TANIST_CONF_REPL_CONF_SITES_H

#include "repl_conf.h"

/* Returns the site of a zone: its place in standby_zones from 1, or 0 if it is not listed. */
int repl_conf_site(const struct failover_conf *f, const char *zone);
/* Adds to diags each zone of standby_zones or of [coordination] that no node has. */
void repl_conf_sites_check(const struct repl_conf *c, struct conf_diags *diags);

/* Returns the section [site] with that name (borrowed), or NULL. */
const struct site_conf *repl_conf_site_section(const struct repl_conf *c, const char *name);
/* Returns [coordination] with the URLs of that section, if there is one. */
struct coordination_conf repl_conf_site_etcd(const struct repl_conf *c, const char *name);

/* The parts of the struct conf_section for [site]. */
extern const struct conf_setting repl_conf_site_rows[1];
void *repl_conf_site_get(void *root, const char *name, bool *is_new, struct err *e);
const void *repl_conf_site_at(const void *root, int i, const char **name);

#endif
