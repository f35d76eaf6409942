/* The events of a client that has logged in to the console (CLIENT_CONSOLE). client/ announces them
 * on the worker's thread, and admin/console_client.c handles them. */
#ifndef TANIST_PROXY_CONTEXT_CONSOLE_OPS_H
#define TANIST_PROXY_CONTEXT_CONSOLE_OPS_H

struct client;
struct crypto_key;

struct console_ops {
    /* Its input buffer may hold messages. The handler may close the client. */
    void (*process)(struct client *c);
    /* A cancel request has named it. */
    void (*cancel)(const struct client *c);
    /* It is being closed. */
    void (*close)(struct client *c);
    /* This connection has brought the question of another member (client/request/members.h), and
     * has no login. The handler sends the reply later, or closes the connection. */
    void (*question)(struct client *c, const char *text, const struct crypto_key *reply_key);
};

#endif
