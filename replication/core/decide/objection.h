/* What speaks against a replica as the next primary, without excluding it. Pure. */
#ifndef TANIST_CORE_OBJECTION_H
#define TANIST_CORE_OBJECTION_H

#include "replication/core/observe/view.h"

struct strbuf;

/* The bits of view_node.faults. Members exchange the first two as numbers. */
enum node_fault {
    /* A read has failed there for a missing or damaged file. */
    NODE_FAULT_FILES = 1 << 0,
    /* Its pg_hba.conf refuses a login that the primary accepts. */
    NODE_FAULT_HBA = 1 << 1,
    /* It refuses new sessions for a fault of its own (login_outage.h and login_refusal.h). */
    NODE_FAULT_SESSIONS = 1 << 2,
    /* tanist cannot log in anew, or lacks a right that a failover needs. */
    NODE_FAULT_BARRED = 1 << 3,
    NODE_FAULTS_OF_CLIENTS = NODE_FAULT_FILES | NODE_FAULT_HBA
};

/* Returns a weight that is 0 if nothing speaks against the node. A worse objection outweighs all lesser ones together. */
unsigned objection_weight(const struct view_node *n);
/* Appends each objection to `node` with its remedy, and a paused replay, separated by semicolons. Appends nothing unless the node
 * is a replica that answers, and omits what holds for `primary` too, which may be -1. */
void objection_text(const struct view *v, int node, int primary, struct strbuf *out);

/* Appends `faults` of this node to a list of the form ",pg2=1,pg3=2". An entry that does not fit is left out. */
void objection_encode(const char *node, unsigned faults, struct strbuf *list);
/* Returns the faults of this node in such a list, as far as clients can meet them. */
unsigned objection_decode(const char *list, const char *node);

#endif
