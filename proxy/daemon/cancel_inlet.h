/* Cancel requests for the old process of a restart, which has no listening socket any more.
 *
 * For each request that it cannot match, the new process sends one end of a socket pair
 * (members_set_elder), which the old one treats like an accepted connection. These messages have a
 * socket of their own: anybody can cause them, and "end" must never find its socket full.
 *
 * Owner: struct successor. Manager's thread. */
#ifndef TANIST_PROXY_CANCEL_INLET_H
#define TANIST_PROXY_CANCEL_INLET_H

#include "replication/base/attrs.h"
#include "replication/base/err.h"

struct cancel_inlet;
struct proxy;

/* Returns owned, and in *theirs the descriptor for the new process, which the caller closes.
 * Returns NULL and sets e on failure. */
struct cancel_inlet *cancel_inlet_new(struct proxy *p, int *theirs, struct err *e) MUST_CHECK;
/* Closes it, and frees it later. NULL is allowed. */
void cancel_inlet_close(struct cancel_inlet *in);

#endif
