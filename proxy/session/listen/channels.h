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
/* A linked session is about to send a batch. If it listens and may write, what came from that server before must have been heard, so that it knows
 * its own. False: it waits, and the batch goes on then. */
bool session_claims(struct session *ss) MUST_CHECK;

#endif
