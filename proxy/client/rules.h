/* Applies routing rules (core/route/rules.h) to a client's statements. Worker's thread.
 *
 * Each statement of a batch is matched when it is inspected. A refusal, a cap and a time-out apply wherever the statement stands. A
 * batch has one node, so groups, level and lag thresholds come from a statement's rule only if the batch has no other statements, now or
 * later: it is whole, and its transaction can go on elsewhere. Otherwise the session's rule routes it.
 *
 * c->rules is NULL until the configuration has a rule. Every function but client_rules_refresh requires that it is not, which
 * batch->ruled implies. */
#ifndef TANIST_CLIENT_RULES_H
#define TANIST_CLIENT_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "proxy/conf/proxy_conf.h"
#include "proxy/wire/errresp.h"
#include "step.h"

struct client;
struct frame;
struct route_in;

/* e.message may point into text. */
struct rule_error {
    struct errresp e;
    char text[RULE_NAME_MAX + RULE_LIST_MAX + 64];
};

/* Matches the session anew after a reload or a change of application_name. Call it before requests are processed. False: no memory. */
bool client_rules_refresh(struct client *c) MUST_CHECK;
void client_rules_free(struct client *c);

/* Matches the statement of a message that has just been inspected. `at` is the message's offset in c->view. */
void client_rules_match(struct client *c, uint8_t type, size_t at);

/* Returns the level and lag thresholds of the present batch, before the session's own settings. */
struct read_rules client_rules_reads(const struct client *c);
/* Puts what the batch's rule sets into the input of route_decide. */
void client_rules_steer(const struct client *c, struct route_in *in);
/* Returns the query_timeout of the present batch; 0: none. */
usec_t client_rules_timeout(const struct client *c);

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

/* Returns true while a statement waits for its cap. */
bool client_rules_wait(const struct client *c);
/* Ends such a wait with 57014. Returns false if there is none. */
bool client_rules_cancel(struct client *c);
/* From the janitor. Returns true if it has ended a wait, which may have closed the client. */
bool client_rules_tick(struct client *c, usec_t now);

#endif
