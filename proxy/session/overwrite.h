/* Sessions of one application mostly differ only in the values of a few custom settings, such as a
 * tenant. A connection passes between them without a reset: prepared statements overwrite each of
 * those settings. Worker's thread.
 *
 * That needs the proof of backend_proof.h. */
#ifndef TANIST_SESSION_OVERWRITE_H
#define TANIST_SESSION_OVERWRITE_H

#include "replication/base/attrs.h"

struct session;

/* Returns true if that turns the tracked settings of the newly linked connection into the session's. */
bool overwrite_suffices(const struct session *ss);
/* Sends it as pipelined setup, whose failure closes the connection. Returns false without memory. */
bool overwrite_send(struct session *ss) MUST_CHECK;

#endif
