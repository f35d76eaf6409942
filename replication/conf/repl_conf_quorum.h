/* Checks that the nodes of each cluster can meet the settings of quorum mode. Pure. */
#ifndef TANIST_REPL_CONF_QUORUM_H
#define TANIST_REPL_CONF_QUORUM_H

#include "repl_conf.h"

/* Adds errors and warnings to diags. Every node must name its cluster by now. */
void repl_conf_quorum_check(const struct repl_conf *c, struct conf_diags *diags);

#endif
