/* Two nodes of one cluster that both take writes. Pure. */
#ifndef TANIST_CORE_SPLIT_BRAIN_H
#define TANIST_CORE_SPLIT_BRAIN_H

#include "replication/base/str.h"
#include "replication/core/observe/view.h"

/* Returns a node that takes writes beside `primary`, which gets the clients' writes; -1 if there is
 * none, or `primary` is -1. A fenced node takes none, and another name of a server is no second
 * node. */
int split_brain_rival(const struct view *v, int primary);

/* Appends a sentence about the two, with what to do. */
void split_brain_text(const struct view *v, int primary, int rival, struct strbuf *out);

#endif
