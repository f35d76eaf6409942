/* A SET, SHOW or RESET of tanist.* that is alone in its batch is answered here, without a server.
 * setting_values.h has the other ways to set them. Worker's thread. */
#ifndef TANIST_CLIENT_TANIST_SETTINGS_H
#define TANIST_CLIENT_TANIST_SETTINGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "replication/base/clock.h"
#include "proxy/core/route/freshness.h"
#include "proxy/client/state/step.h"

struct client;
struct frame;

/* What a session chose for its reads. Zero is: as configured. */
struct own_settings {
    enum consistency level;
    int route;      /* enum route_mode */
    usec_t max_lag; /* a promise, as in level bounded; 0: none */
    bool has_max_lag;
    /* Bit 1 << enum settings_name: the value comes from a SET that was answered here. */
    uint8_t answered;
    /* The session has prepared such a statement, so a batch that begins with Bind may be one. */
    bool has_prepared;
    int16_t node; /* index + 1 of the node that served the last statement; 0: none yet */
};

/* Returns true, with the result in *out, if the batch that begins with f at the head of the view is one of these. */
bool client_settings(struct client *c, const struct frame *f, struct step *out);

/* Returns true if one of the session's named statements is one of these. */
bool client_settings_prepared(const struct client *c);

#endif
