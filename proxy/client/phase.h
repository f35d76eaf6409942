/* The phase of a client's request, and a proof that what is known of the client agrees with it. Worker's thread. */
#ifndef TANIST_CLIENT_PHASE_H
#define TANIST_CLIENT_PHASE_H

struct client;

/* For SHOW CLIENTS. Empty during a login, at the console and for replication. */
const char *client_phase_name(const struct client *c);
/* Checks the invariants of the client's phase; called after each event. A violation is logged once for a client
 * (client.inconsistent), which fails every end-to-end test. It is no reason to end the daemon with all its other clients. */
void client_check(struct client *c);

#endif
