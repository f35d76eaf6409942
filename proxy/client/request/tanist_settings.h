/* A SET, SHOW or RESET of tanist.* that is alone in its batch is answered here, without a server.
 * setting_values.h has the other ways to set them. Worker's thread. */
#ifndef TANIST_CLIENT_TANIST_SETTINGS_H
#define TANIST_CLIENT_TANIST_SETTINGS_H

#include "proxy/client/state/step.h"

struct client;
struct frame;

/* Returns true, with the result in *out, if the batch that begins with f at the head of the view is one of these. */
bool client_settings(struct client *c, const struct frame *f, struct step *out);

/* Finds these among the named statements of a session that another process has sent. */
void client_settings_arrive(struct client *c);

#endif
