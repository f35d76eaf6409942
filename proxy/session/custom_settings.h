/* When a server connection must be reset between two sessions, and how. Worker's thread. */
#ifndef TANIST_SESSION_CUSTOM_SETTINGS_H
#define TANIST_SESSION_CUSTOM_SETTINGS_H

#include <string.h>

#include "proxy/core/session/settings.h"

struct server;
struct session;

/* Returns true if the server's node may not have replayed the code that the catalog describes. */
bool session_may_run_older_code(const struct server *s);
/* Returns true if the server is known to have the session user of its login. */
bool session_keeps_user(const struct server *s);
/* Returns the statements, each with its semicolon, that take from the server whatever others can have set there. */
const char *session_reset_sql(const struct server *s);

/* A reset of the linked connection is due, and the session can overwrite all of its tracked custom
 * settings. Returns true, and records the use, if the catalog shows that it has no others. */
bool session_skips_reset(struct session *ss);

/* May the session's inspected batch run on s, which is of its group and need not be linked to it, between the batches of other
 * sessions? True if the batch is a read that can set nothing, and no reset would be due before it or behind it. The caller compares
 * the tracked settings. Each such read still needs the proof of backend_proof.h. */
bool session_can_share(const struct session *ss, const struct server *s);

/* Records that several sessions have used the server. */
void session_shares(struct server *s);

/* Returns true for the name of a custom setting, except for tanist.*, in which no program tells '' from NULL. */
static inline bool setting_is_custom(const char *name)
{
    return strchr(name, '.') && !settings_has_prefix(slice_of(name));
}

#endif
