/* A cluster made anew (pg_upgrade, initdb, a restore elsewhere) has another system identifier than the one that is remembered, so
 * its nodes serve nothing. Nor does a primary that history.h has refused. An operator may say that it is the one. Pure. */
#ifndef TANIST_CORE_ADOPT_H
#define TANIST_CORE_ADOPT_H

#include "decide.h"

/* Returns the primary of another cluster than the remembered one, if all nodes that answer belong to that cluster. Else -1. */
int adopt_newcomer(const struct view *v, const struct decide_memory *m);

/* Returns true if each node that does not answer is known not to run. It has then refused connections for some seconds, or is
 * silent and has left the name by which it was found. */
bool adopt_others_are_gone(const struct view *v, usec_t now);

/* Checks that node is a primary, the only one if its cluster is new, and that the remembered cluster has none that serves (`primary`, published; or
 * TOPO_NO_WRITER). ERR_REFUSED with the reason, or m is what is to be remembered from now on: journal it. */
int adopt(const struct view *v, int primary, int node, struct decide_memory *m, struct err *e)
    MUST_CHECK;

#endif
