/* The step of a login that chooses its authentication method. Worker's thread. */
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "login.h"

void client_rules_apply(struct client *c)
{
    c->login->method = c->w->conf->auth.method;
    client_auth_begin(c);
}
