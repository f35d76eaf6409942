/* How a client comes to be. Its events are handled from then on. Worker's thread. */
#ifndef TANIST_CLIENT_CLIENT_EVENTS_H
#define TANIST_CLIENT_CLIENT_EVENTS_H

#include <stdbool.h>

struct client;
struct tls_ctx;
struct worker;

/* What a client gets from the listener that took it. */
struct client_entry {
    struct tls_ctx *tls; /* NULL: no TLS */
    int route_mode;      /* enum route_mode */
    bool needs_tls, offers_binding, local_admin;
    bool exempt;    /* no limit on clients applies to it */
    bool forwarded; /* it begins with a header of the PROXY protocol */
};

/* Takes fd, and the reference of entry->tls if there is a client. */
struct client *client_new(struct worker *w, int fd, const struct client_entry *entry);

#endif
