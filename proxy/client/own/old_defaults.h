/* A client whose role or database has got other defaults since its login (session/kept_defaults.h).
 * Worker's thread. */
#ifndef TANIST_CLIENT_OLD_DEFAULTS_H
#define TANIST_CLIENT_OLD_DEFAULTS_H

#include "proxy/client/state/client.h"
#include "proxy/pool/pool.h"
#include "proxy/session/kept_defaults.h"

COLD void old_defaults_follow_group(struct client *c);
COLD enum step_stop old_defaults_meet_server(struct client *c);

/* Call this before a request without a server connection is looked at. tanist times and places a
 * transaction by its group's defaults, unless the session has values of its own. */
static inline void old_defaults_before_request(struct client *c)
{
    if (UNLIKELY(!kept_defaults_suit(&c->session, &c->group->defaults.login)))
        old_defaults_follow_group(c);
}

/* Call this for a newly linked connection. Unless the result is STEP_GOES_ON, the client has given it
 * back, and must be routed again or is closed. */
static inline enum step_stop old_defaults_at_link(struct client *c)
{
    return LIKELY(kept_defaults_suit(&c->session, &c->session.server->own_defaults.login))
               ? STEP_GOES_ON
               : old_defaults_meet_server(c);
}

/* Closes the client, because a backend cannot be given its default of this setting. The name may be
 * NULL. */
void old_defaults_close(struct client *c, const char *name);

#endif
