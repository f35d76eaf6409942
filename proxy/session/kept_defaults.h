/* A session keeps the defaults of its login after ALTER ROLE or ALTER DATABASE ... SET. Worker's
 * thread.
 *
 * It has the record that its group had when it began (pool/login_record.h). When it meets a backend
 * with another one, each default that differs becomes one of its start-up parameters. So later
 * backends get that value, and RESET leads to it. */
#ifndef TANIST_SESSION_KEPT_DEFAULTS_H
#define TANIST_SESSION_KEPT_DEFAULTS_H

#include "proxy/session/state/session_state.h"

enum kept_defaults {
    KEPT_ALREADY = 0,
    /* The session has more start-up parameters now, so its request must be routed again. */
    KEPT_NOW,
    /* It cannot run with that record. */
    KEPT_NOT
};

/* Gives the session its group's record, unless it has one. If the primary has given no current
 * record, the session gets that of its first backend. */
void kept_defaults_begin(struct session *ss);

/* Returns true if a backend with this record is known to suit the session as it is. */
static inline bool kept_defaults_suit(const struct session *ss, const struct login_record *other)
{
    return other->key == ss->defaults.suited_key;
}

/* Makes the session suit backends with this record. It must have no transaction on any backend. With
 * KEPT_NOT, *lost is the name of the setting, borrowed from either record. */
enum kept_defaults kept_defaults_meet(struct session *ss, const struct login_record *other,
                                      const char **lost) MUST_CHECK;

#endif
