/* How a client comes to be. Its events are handled from then on. Worker's thread. */
#ifndef TANIST_CLIENT_CLIENT_EVENTS_H
#define TANIST_CLIENT_CLIENT_EVENTS_H

#include "proxy/client/state/client_parts.h"

struct client;
struct worker;

/* Takes fd, and the reference of entry->tls if there is a client. */
struct client *client_new(struct worker *w, int fd, const struct client_entry *entry);

#endif
