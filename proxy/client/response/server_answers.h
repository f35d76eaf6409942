/* From servers to clients: what the answers to a client's requests, and to ours on its behalf, lead to. Worker's thread. */
#ifndef TANIST_CLIENT_SERVER_ANSWERS_H
#define TANIST_CLIENT_SERVER_ANSWERS_H

struct lease;
struct server;

/* Bytes arrived: lease_ops.readable. */
void reply_on_bytes(struct lease *l, struct server *s);

/* Makes s the server connection of the lease's client, which must have none. */
void reply_on_linked(struct lease *l, struct server *s);

#endif
