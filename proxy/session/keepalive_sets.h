/* The keepalive settings that a session has chosen. Worker's thread.
 *
 * The session's settings are read from the server only at the end of a transaction, and never in
 * session pooling. A client may vanish before that, so a SET to a constant applies to its socket at
 * once. */
#ifndef TANIST_SESSION_KEEPALIVE_SETS_H
#define TANIST_SESSION_KEEPALIVE_SETS_H

struct keepalive;
struct session;
struct setting_step;

/* Records a step of the session's batch that changes a keepalive setting. The step is ignored if
 * there is no memory. */
void keepalive_sets_note(struct session *ss, const struct setting_step *step);
/* Call this at the end of a transaction: it drops the values of SET LOCAL. ss->keepalive_sets must
 * not be NULL. */
void keepalive_sets_settle(struct session *ss);
/* Replaces settings of k by those that the session has chosen. */
void keepalive_sets_override(const struct session *ss, struct keepalive *k);

#endif
