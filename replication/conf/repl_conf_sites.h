/* The setting standby_zones, which divides the nodes into sites. */
#ifndef TANIST_CONF_REPL_CONF_SITES_H
#define TANIST_CONF_REPL_CONF_SITES_H

#include "repl_conf.h"

/* Returns the site of a zone: its place in standby_zones from 1, or 0 if it is not listed. */
int repl_conf_site(const struct failover_conf *f, const char *zone);
/* Adds to diags each zone of standby_zones or of [coordination] that no node has. */
void repl_conf_sites_check(const struct repl_conf *c, struct conf_diags *diags);

#endif
