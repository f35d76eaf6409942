/* The end of a failed authentication. Worker's thread. */
#include <inttypes.h>
#include <stdio.h>

#include "replication/base/log.h"
#include "proxy/client/state/client.h"
#include "failure_delay.h"
#include "login.h"
#include "proxy/client/own/own_answers.h"

void client_auth_refuse(struct client *c, int code, const char *text, const char *reason)
{
    uint64_t left_out = 0;
    if (failure_delay_on_refusal(c, &left_out)) {
        char number[24];
        snprintf(number, sizeof(number), "%" PRIu64, left_out);
        LOG_AT(LOG_WARNING, "client.auth.failed",
               LOG_KV({"peer", c->peer}, {"user", c->user}, {"database", c->database},
                      {"rule", c->login && c->login->rule[0] ? c->login->rule : NULL},
                      {"left_out", left_out ? number : NULL}),
               "%s%s%s", text, reason ? ": " : "", reason ? reason : "");
    }
    client_fatal(c, code, text, NULL);
}
