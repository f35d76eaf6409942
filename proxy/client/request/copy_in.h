/* Messages of a client whose server copies in (COPY FROM STDIN). Worker's thread. */
#ifndef TANIST_CLIENT_COPY_IN_H
#define TANIST_CLIENT_COPY_IN_H

#include "proxy/client/state/client.h"

struct frame;

/* Forwards or drops the message at the head of the view. Any but data, Sync and Flush closes the client. */
struct step client_copy_forward(struct client *c, const struct frame *f);

#endif
