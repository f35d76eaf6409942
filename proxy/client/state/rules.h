/* Applies routing rules (core/route/rules.h) to a client's statements. Worker's thread.
 *
 * Each statement of a batch is matched when it is inspected. A refusal, a cap and a time-out apply wherever the statement stands. A
 * batch has one node, so groups, level and lag thresholds come from a statement's rule only if the batch has no other statements, now or
 * later: it is whole, and its transaction can go on elsewhere. Otherwise the session's rule routes it.
 *
 * c->rules is NULL until the configuration has a rule. Every function client_rules_* but client_rules_refresh requires that it is not,
 * which batch->ruled implies. */
#ifndef TANIST_CLIENT_RULES_H
#define TANIST_CLIENT_RULES_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"
#include "proxy/conf/proxy_conf.h"

struct client;
struct route_scope;

/* Matches the session anew after a reload or a change of application_name. Call it before requests are processed. False: no memory. */
bool client_rules_refresh(struct client *c) MUST_CHECK;
/* Returns true if a statement of the inspected batch has a rule. */
bool client_rules_matched(const struct client *c);
/* Frees client.rules, which must not be NULL. */
void client_rules_free(struct client *c);

/* Returns true if no later batch has to run on the node that this one gets. A transaction qualifies while it lends its reads, or can
 * begin again on another node (transaction_node.c). */
bool client_batch_has_own_node(const struct client *c);

/* Matches the statement of a message that has just been inspected. `at` is the message's offset in c->input.view. */
void client_rules_match(struct client *c, uint8_t type, size_t at);

/* Returns the level and lag thresholds of the present batch, before the session's own settings. */
struct read_rules client_rules_reads(const struct client *c);
/* Returns the enum route_mode of the present batch. In a transaction block it is that of the session's rule. */
int client_rules_route(const struct client *c);
/* Returns true if "primary" is the only group of the batch's rule. */
bool client_rules_ask_for_primary(const struct client *c);
/* Puts the groups and limits of the batch's rule into `scope`. */
void client_rules_steer(const struct client *c, struct route_scope *scope);
/* Returns the query_timeout of the present batch; 0: none. */
usec_t client_rules_timeout(const struct client *c);

#endif
