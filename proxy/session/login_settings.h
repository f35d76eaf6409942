/* Server connections that log in with a session's start-up parameters. Worker's thread.
 *
 * RESET leads to a start-up parameter, and the next statement of the same text or function may depend
 * on that. Any transaction can go on to run such a text. A request that may reach a
 * RESET (session_may_change_backend) therefore gets a connection whose own start-up packet had these
 * parameters, and PostgreSQL does the reset. That connection serves only sessions with the same ones.
 * If no such login is possible, core/session/resets.h decides. */
#ifndef TANIST_SESSION_LOGIN_SETTINGS_H
#define TANIST_SESSION_LOGIN_SETTINGS_H

#include "replication/base/attrs.h"

struct params_ref;
struct server;
struct session;

/* Selects them from the session's accepted start-up parameters. Returns false without memory. */
bool login_settings_init(struct session *ss) MUST_CHECK;
/* Selects those of the connection that will check the parameters of a new session. Returns false
 * without memory. */
bool login_settings_init_check(struct session *ss) MUST_CHECK;
/* Returns, borrowed, those that a connection for the inspected batch must have, or NULL. */
struct params_ref *login_settings_needed(const struct session *ss);
/* Returns true if the way in which s has logged in suits the inspected batch. */
bool login_settings_suit(const struct session *ss, const struct server *s);

#endif
