/* The phase of a client's request, and a proof that what is known of the client agrees with it. Worker's thread. */
#ifndef TANIST_CLIENT_PHASE_H
#define TANIST_CLIENT_PHASE_H

struct client;

/* For SHOW CLIENTS. Empty during a login, at the console and for replication. */
const char *client_phase_name(const struct client *c);
/* With TANIST_CHECK_LABELS, after each event: does not return if what is known of the client contradicts itself. */
void client_check(const struct client *c);

#endif
