/* The values of tanist.* in a session. Worker's thread.
 *
 * They are custom settings among the session's other settings (session.params), so every way to set
 * one works as it does for those: start-up parameters, SET, set_config(), a function. Where the
 * session has no value, the default of its role or database applies, which each server connection
 * reads at its login (pool/reports.h). client.own is the parsed copy that routing reads. */
#ifndef TANIST_CLIENT_SETTING_VALUES_H
#define TANIST_CLIENT_SETTING_VALUES_H

#include "replication/base/attrs.h"
#include "proxy/core/session/settings.h"

struct carried;
struct client;
struct params;
struct writer;

/* The hint of an error about a name that cannot be set. */
extern const char setting_values_hint[];

/* Returns NULL if the setting takes the value, else the error message. name must be writable. */
const char *setting_values_check(enum settings_name name, const char *value);
/* Returns the value of tanist.route for an enum route_mode. */
const char *setting_values_route_name(int route);

/* Runs a SET without a server; with value NULL, a RESET. The value must have passed the check. Servers
 * get it with the session's other settings. Returns false, with nothing changed, without memory. */
bool setting_values_set(struct client *c, enum settings_name name, const char *value) MUST_CHECK;
/* Does the same, but routing uses the value even if there is no memory. */
void setting_values_force(struct client *c, enum settings_name name, const char *value);

/* Applies start-up parameters and defaults, after session_begin. Warnings go to w. Returns false if a
 * start-up parameter is invalid: the client was refused. */
bool setting_values_login(struct client *c, struct writer *w) MUST_CHECK;
/* Call when a session of another process has arrived, with client.own as it was carried. */
void setting_values_arrive(struct client *c, const struct carried *k);
/* Applies what a transaction has set on its server, and undoes invalid values with a warning.
 * was_reset: the session's values already show the effect of the transaction's RESET ALL. */
void setting_values_review(struct client *c, struct params *seen, bool was_reset);
/* Call after DISCARD ALL. */
void setting_values_discard(struct client *c);

#endif
