/* Statements that a routing rule refuses, or holds at its max_in_flight (rules.h). Worker's thread. Each function requires client.rules. */
#ifndef TANIST_CLIENT_RULE_LIMITS_H
#define TANIST_CLIENT_RULE_LIMITS_H

#include "replication/base/str.h"
#include "proxy/wire/errresp.h"
#include "proxy/client/state/rules.h"
#include "proxy/client/state/step.h"

struct client;
struct frame;
struct lease;

/* e.message may point into text. */
struct rule_error {
    struct errresp e;
    char text[RULE_NAME_MAX + RULE_LIST_MAX + 64];
};

/* For an inspected batch without a server connection. False: it was refused, or it waits for its cap. */
bool client_rules_admit(struct client *c) MUST_CHECK;
/* For a batch that has just got a server connection. False: its cap is full; the connection is released and the batch begins anew. */
bool client_rules_admit_linked(struct client *c) MUST_CHECK;
/* For an inspected message of a session that keeps its server connection. False: it waits for its cap. */
bool client_rules_admit_message(struct client *c) MUST_CHECK;

/* Returns true if the next message to be forwarded is a statement that must fail. */
bool client_rules_refuse(const struct client *c);
/* Sends a request that fails in its place, so that the server's transaction fails as with any error. */
struct step client_rules_fail_instead(struct client *c, const struct frame *f);
/* If `error` is the server's answer to that request, returns true and fills *out with the error for the client. */
bool client_rules_own_error(const struct client *c, struct slice error, struct rule_error *out);

/* Counts a batch that its server has answered, and releases its slot. */
void client_rules_done(struct client *c);
/* Releases a slot or a place in the queue that the client no longer needs. Call it after requests were processed. */
void client_rules_settle(struct client *c);

/* Continues a client whose wait for a slot has just ended (lease_ops.admitted). */
void client_rules_on_admitted(struct lease *l);
/* Both end the wait of a client at its cap, and make the statement fail. The second returns true. */
void client_rules_fail(struct client *c, int error);
bool client_rules_cancel(struct client *c);

#endif
