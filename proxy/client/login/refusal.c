/* The end of a failed authentication. Worker's thread. */
#include <inttypes.h>
#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "failure_delay.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"

void client_auth_refuse(struct client *c, int code, const char *text, const char *reason)
{
    uint64_t left_out = 0;
    const bool late = failure_delay_holds_refusal(c);
    if (failure_delay_on_refusal(c, &left_out)) {
        char number[24];
        snprintf(number, sizeof(number), "%" PRIu64, left_out);
        LOG_AT(LOG_WARNING, "client.auth.failed",
               LOG_KV({"peer", c->id.peer}, {"user", c->id.user}, {"database", c->id.database},
                      {"rule", c->login && c->login->rule[0] ? c->login->rule : NULL},
                      {"left_out", left_out ? number : NULL}),
               "%s%s%s", text, reason ? ": " : "", reason ? reason : "");
    }
    struct login *l = c->login;
    if (!late || !l) {
        client_fatal(c, code, text, NULL);
        return;
    }
    l->expect = EXPECT_NOTHING;
    l->refusal.at = worker_now();
    l->refusal.code = code;
    (void)str_copy(l->refusal.text, sizeof(l->refusal.text), text);
}

void client_auth_refuse_if_due(struct client *c)
{
    char text[ERR_TEXT_MAX];
    BUG_ON(!c->login || !c->login->refusal.at);
    if (worker_now() - c->login->refusal.at < c->w->conf->auth.auth_failure_delay)
        return;
    /* The text must outlast the login. */
    (void)str_copy(text, sizeof(text), c->login->refusal.text);
    client_fatal(c, c->login->refusal.code, text, NULL);
}
