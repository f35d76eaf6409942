/* The portals of lent reads. Each has returned all of its rows, and went with its connection. A
 * client may still use it, so it is then made again on the transaction's backend. Worker's thread. */
#ifndef TANIST_CLIENT_LENT_PORTALS_H
#define TANIST_CLIENT_LENT_PORTALS_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct client;
struct frame;

/* Returns true if a lent read may bind a portal of this name. */
bool lent_portals_allow(const struct client *c, struct slice name);
/* Records the portal of the retained batch, which a replica has answered. */
void lent_portals_add(struct client *c);
/* Closes a portal for a client without a linked connection, also on a parked one. */
void lent_portals_close(struct client *c, struct slice name);
/* Collects what the linked backend needs ahead of f, the head of the view. The transaction must have txn.kept. False: no room. */
bool lent_portals_precede(struct client *c, const struct frame *f) MUST_CHECK;
/* Drops all records. */
void lent_portals_forget(struct client *c);

#endif
