/* The state that rules.c (matching and routing) and rule_limits.c (refusals and caps) share. */
#ifndef TANIST_CLIENT_RULES_PRIVATE_H
#define TANIST_CLIENT_RULES_PRIVATE_H

#include "proxy/pool/rule_state.h"
#include "proxy/wire/errresp.h"
#include "rules.h"

/* A statement of the batch, by its rule and the offset of its message. rule is NULL if there is no such statement. */
struct ruled_statement {
    struct rule_state *rule;
    size_t at;
};

/* The rules of a batch's statements. */
struct batch_rules {
    /* The earliest in the configuration, for which the batch is counted. NULL: no statement has a rule. */
    struct rule_state *first;
    /* The statements do not all have that rule. */
    bool mixed;
    /* One of the rules asks for more than the session's rule gives. */
    bool stricter;
    struct ruled_statement capped, failing;
    enum errresp_code failure;
    /* The shortest query_timeout of the rules; 0: off; -1: none sets it. */
    usec_t timeout;
    /* Time in the queue, with a server connection. */
    usec_t waited;
};

struct client_rules {
    /* What the session was matched with: rule_states.generation, the hashes of its reported settings and of its application_name. */
    uint32_t generation;
    uint64_t settings, application;
    /* The results of rules_resolve. candidates is NULL if there are none. */
    struct rule_state *session;
    uint64_t *candidates;
    /* The enum route_mode of the session's rule. A transaction block keeps it through a reload. */
    int block_route;
    /* Valid only while batch->ruled. */
    struct batch_rules batch;
    /* The request began to wait for its cap then; 0: it has not. */
    usec_t waits_since;
    /* Why that wait has failed; 0: it has not. The batch may be inspected again before the client gets the error. */
    enum errresp_code failed_wait;
};

static inline const struct rule *rule_of(const struct rule_state *s)
{
    return s ? s->rule : NULL;
}

/* Sends the batch to the primary if it has a stricter rule than the one that routes it. */
void client_rules_keep_stricter(struct client *c);

#endif
