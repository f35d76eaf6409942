/* A client goes on to the process that takes over from this one, with its session, and notices nothing of it. Worker's thread. */
#ifndef TANIST_CLIENT_MOVES_ON_H
#define TANIST_CLIENT_MOVES_ON_H

struct client;

/* If it is between two transactions and its connection can be given away: true, and it is closed here. Not those with TLS, on a server of their
 * own, or bound to one: once the worker is overdue, these are ended there with 57P01, and true is returned, too. */
bool client_moves_on(struct client *c);

#endif
