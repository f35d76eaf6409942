/* Checks that the nodes of each cluster can meet the settings of quorum mode. Pure. */
#ifndef TANIST_REPL_CONF_QUORUM_H
#define TANIST_REPL_CONF_QUORUM_H

#include "repl_conf.h"

/* Adds errors and warnings to diags. Every node must name its cluster by now. */
void repl_conf_quorum_check(const struct repl_conf *c, struct conf_diags *diags);

/* Returns how many replicas must confirm a commit of this cluster; 0 outside of quorum mode. With synchronous = auto, that mode
 * applies if tanist promotes by itself, and the quorum is no larger than the cluster allows. */
int repl_conf_quorum(const struct repl_conf *c, const char *cluster);
/* Returns true if any cluster is configured for quorum mode. */
bool repl_conf_any_quorum(const struct repl_conf *c);

#endif
