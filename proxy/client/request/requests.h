/* The request loop. Worker's thread. */
#ifndef TANIST_CLIENT_REQUESTS_H
#define TANIST_CLIENT_REQUESTS_H

struct client;
struct stream;

/* Reads once from the socket of a client that has logged in, and runs the loop on the worker's buffer without a copy. */
void client_on_readable(struct stream *st);

/* Works on the client's input until more is needed or the client must wait. Only the client's
 * socket and its tasks in the run queue call this. Everything else calls client_wake. */
void client_process(struct client *c);

#endif
