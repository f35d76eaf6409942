/* What speaks against a replica as the next primary, without excluding it. Pure. */
#ifndef TANIST_CORE_OBJECTION_H
#define TANIST_CORE_OBJECTION_H

#include "replication/core/observe/view.h"

struct strbuf;

/* Returns a weight that is 0 if nothing speaks against the node. A worse objection outweighs all lesser ones together. */
unsigned objection_weight(const struct view_node *n);
/* Appends each objection to `node` with its remedy, and a paused replay, separated by semicolons. Appends nothing unless the node
 * is a replica that answers, and omits what holds for `primary` too, which may be -1. */
void objection_text(const struct view *v, int node, int primary, struct strbuf *out);

#endif
