/* What the files of the transaction machine (machine.h) share. Worker's thread. */
#ifndef TANIST_CLIENT_MACHINE_PRIVATE_H
#define TANIST_CLIENT_MACHINE_PRIVATE_H

#include "replication/base/attrs.h"
#include "proxy/client/state/txn.h"

struct client;

/* Changes the place. An edge that the table lacks is logged as a bug. */
void txn_move_to(struct client *c, enum txn_place to);
/* Raises the progress to at least `to`. */
void txn_advance(struct txn *t, enum txn_progress to);
/* Takes over the modes that a BEGIN or SET TRANSACTION names. */
void txn_adopt_modes(struct client *c, const struct classify_tx *tx);
/* Appends a statement to the kept BEGIN. Returns false if there is no room. */
bool txn_keep_text(struct client *c, struct slice sql) MUST_CHECK;

#endif
