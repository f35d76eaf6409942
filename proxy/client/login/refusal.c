/* The end of a failed authentication. Worker's thread. */
#include "replication/base/log.h"
#include "proxy/client/state/client.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"

void client_auth_refuse(struct client *c, int code, const char *text, const char *reason)
{
    LOG_AT(LOG_WARNING, "client.auth.failed",
           LOG_KV({"peer", c->peer}, {"user", c->user}, {"database", c->database}), "%s%s%s", text,
           reason ? ": " : "", reason ? reason : "");
    client_fatal(c, code, text, NULL);
}
