/* The request loop. client_process (client.h) runs it on what the client has sent before. Worker's thread. */
#ifndef TANIST_CLIENT_REQUESTS_H
#define TANIST_CLIENT_REQUESTS_H

struct stream;

/* Reads once from the socket of a client that has logged in, and runs the loop on the worker's buffer without a copy. */
void client_on_readable(struct stream *st);

#endif
