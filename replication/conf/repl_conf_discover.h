/* Sections [node] with discover = on: their checks, and the section of a found node. Any thread. */
#ifndef TANIST_REPL_CONF_DISCOVER_H
#define TANIST_REPL_CONF_DISCOVER_H

#include "repl_conf.h"

/* Returns the index of the section that the node with this name has its settings from, or -1. */
int repl_conf_section_of(const struct repl_conf *c, const char *node);

/* Fills in the settings of the node at a numeric address of a section with discover = on. */
void repl_conf_found_node(const struct node_conf *section, const char *addr, struct node_conf *out);

/* Adds to diags what is wrong with the sections that have discover = on. Each node's cluster must be filled in. */
void repl_conf_check_discover(const struct repl_conf *c, struct conf_diags *diags);

/* Returns true if a failover could point `replica` at `source`. */
bool repl_conf_may_follow(const struct node_conf *replica, const struct node_conf *source);

#endif
