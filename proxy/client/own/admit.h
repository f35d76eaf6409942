/* Applies core/admission.h to a worker's clients: which become sessions, and which unfinished logins are closed. Worker's thread. */
#ifndef TANIST_CLIENT_ADMIT_H
#define TANIST_CLIENT_ADMIT_H

#include "replication/base/attrs.h"

struct client;
struct worker;

/* Counts a new client as a login, or as a session if it is exempt from the limits. client_close ends both. Other logins may be
 * closed to make room. */
void admit_connection(struct client *c, bool exempt);

/* Records that a login has completed a message, so that those which have been silent for longer are closed first. */
void admit_progress(struct client *c);

/* Returns true if there is room for the client's session now. Otherwise the client is refused and closed. */
bool admit_check(struct client *c) MUST_CHECK;

/* The same for an authenticated client, which counts as a session from then on. */
bool admit_session(struct client *c) MUST_CHECK;

/* Closes the logins for which there is no room any more, and logs how many were closed. */
void admit_tick(struct worker *w);

#endif
