/* The keepalive settings that a session has chosen. Worker's thread.
 *
 * The session's settings are read from the server only at the end of a transaction, and never in
 * session pooling. A client may vanish before that, so the constants of its SETs count at once. */
#ifndef TANIST_SESSION_KEEPALIVE_SETS_H
#define TANIST_SESSION_KEEPALIVE_SETS_H

struct keepalive;
struct session;
struct setting_step;

/* Notes a step of the session's batch. Without memory it is ignored. */
void keepalive_sets_note(struct session *ss, const struct setting_step *step);
/* Takes in the end of a transaction. The session must have keepalive_sets. */
void keepalive_sets_settle(struct session *ss);
/* Replaces settings of k by those that the session has chosen. */
void keepalive_sets_override(const struct session *ss, struct keepalive *k);

#endif
