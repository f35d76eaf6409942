/* A client comes from the process that this one takes over from, with its session (moves_on.h). Worker's thread. */
#ifndef TANIST_CLIENT_ARRIVAL_H
#define TANIST_CLIENT_ARRIVAL_H

#include <stddef.h>
#include <stdint.h>

struct client;

/* Gives a new client its session, which has passed carried_check. It may close the client. */
void client_arrives(struct client *c, const uint8_t *session, size_t n);

#endif
