/* A client goes on to the process that takes over from this one, with its session, and hears nothing of it. Worker's thread. */
#ifndef TANIST_CLIENT_MOVES_ON_H
#define TANIST_CLIENT_MOVES_ON_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct client;
struct worker;

/* If it is between two transactions and its connection can be given away: true, and it is closed here. Not those with TLS, on a server of their
 * own, or bound to one. */
bool client_moves_on(struct client *c);

/* Another process has sent it: takes fd. Its session has passed carried_check. False: there is no client. */
bool client_arrives(struct worker *w, int fd, const uint8_t *session, size_t n);

#endif
