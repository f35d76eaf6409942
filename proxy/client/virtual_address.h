/* Clients that have come through [coordination] virtual_address.
 *
 * When the address moves to another member, their packets go there, and this member would never learn
 * that they have gone. Their transactions would keep their locks. */
#ifndef TANIST_CLIENT_VIRTUAL_ADDRESS_H
#define TANIST_CLIENT_VIRTUAL_ADDRESS_H

#include "replication/base/clock.h"

struct client;

/* Notes whether the client has come through the address, and closes it if this host has lost the
 * address. The client must not be closed. The worker lists the interfaces about once a second, and
 * only while it has such a client. */
void virtual_address_tick(struct client *c, usec_t now);

#endif
