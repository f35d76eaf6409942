/* A session's channels on its linked server connection (channels.c). Worker's thread. */
#ifndef TANIST_SESSION_CHANNELS_H
#define TANIST_SESSION_CHANNELS_H

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct look_seen;
struct session;

/* Puts the session's channels on the server, ahead of a batch that changes what it listens to. within: inside its transaction.
 * next: the batch, as far as it is there. False: no room. */
bool session_replay_channels(struct session *ss, struct slice next, bool within) MUST_CHECK;
/* Makes what the server listens to the session's own channels, on the shared connection. False: that is not possible. */
bool session_take_channels(struct session *ss, const struct look_seen *seen) MUST_CHECK;

/* A command of a transaction in which its channels were put on the server is complete: that may have ended it. */
void session_on_tag(struct session *ss, const char *tag, size_t n);
/* Call this before a linked session sends a batch. If the session listens and may write, the backlog must have the backend's earlier
 * notifications first, so that the session knows its own. Returns false if the batch waits for that. */
bool session_claims(struct session *ss) MUST_CHECK;

#endif
