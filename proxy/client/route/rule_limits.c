#include "rule_limits.h"

#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "proxy/pool/pool.h"
#include "proxy/pool/server.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "proxy/client/state/client.h"
#include "proxy/client/own/forward.h"
#include "proxy/client/own/own_answers.h"
#include "proxy/client/state/rules_private.h"
#include "proxy/client/state/server_lease.h"

/* The prepared statement that a server is asked for in place of a refused one. Its log shows this name. */
#define REFUSED_NAME PSTMT_NAME_PREFIX "refuses: stopped by a rule"

/* -- errors ---------------------------------------------------------------------------------------------------------- */

static void describe_failure(const struct batch_rules *b, struct rule_error *out)
{
    const struct rule_state *s = b->failing.rule;
    struct errresp e = {.code = b->failure, .severity = ERRRESP_SEV_ERROR, .message = out->text};
    if (e.code == ERRRESP_INSUFFICIENT_PRIVILEGE) {
        snprintf(out->text, sizeof(out->text), "statement refused by rule \"%s\": %s", s->name,
                 s->rule ? s->rule->refuse : "");
    } else if (e.code == ERRRESP_CONFIGURATION_LIMIT) {
        e.hint = "Run it again later, or raise max_in_flight or max_in_flight_wait of the rule.";
        snprintf(out->text, sizeof(out->text), "too many statements at once for rule \"%s\"",
                 s->name);
    } else {
        e.message = "canceling statement due to user request";
    }
    out->e = e;
}

static void forget_wait(struct client_rules *r)
{
    r->waits_since = 0;
    r->failed_wait = 0;
}

static void count_failure(struct client_rules *r)
{
    uint64_t *counters = r->batch.failing.rule->counters;
    counters[RULE_REFUSED] += r->batch.failure == ERRRESP_INSUFFICIENT_PRIVILEGE;
    counters[RULE_REJECTED] += r->batch.failure == ERRRESP_CONFIGURATION_LIMIT;
    forget_wait(r);
}

static void fail_without_server(struct client *c)
{
    struct rule_error error;
    describe_failure(&c->rules->batch, &error);
    count_failure(c->rules);
    c->rules->batch.failing.rule->counters[RULE_REQUESTS]++;
    c->batch->ruled = false;
    client_error(c, (int)error.e.code, error.e.message, error.e.hint);
}

bool client_rules_refuse(const struct client *c)
{
    const struct ruled_statement *failing = &c->rules->batch.failing;
    return failing->rule && failing->at == c->batch->used;
}

struct step client_rules_fail_instead(struct client *c, const struct frame *f)
{
    count_failure(c->rules);
    return forward_failure(c, f, REFUSED_NAME);
}

bool client_rules_own_error(const struct client *c, struct slice error, struct rule_error *out)
{
    if (!c->rules->batch.failing.rule ||
        !memmem(error.p, error.n, REFUSED_NAME, sizeof(REFUSED_NAME) - 1))
        return false;
    describe_failure(&c->rules->batch, out);
    return true;
}

/* -- caps ------------------------------------------------------------------------------------------------------------ */

/* Returns the rule whose slot the batch needs, or NULL. A reload may have changed the rule since the statement was matched. */
static struct rule_state *cap_of(const struct client *c)
{
    struct batch_rules *b = &c->rules->batch;
    if (!c->batch->ruled || (b->failing.rule && b->failing.at <= b->capped.at))
        return NULL;
    const struct rule *rule = rule_of(b->capped.rule);
    return rule && rule->max_in_flight > 0 ? b->capped.rule : NULL;
}

static void fail_capped(struct client *c, enum errresp_code failure)
{
    c->rules->batch.failing = c->rules->batch.capped;
    c->rules->batch.failure = c->rules->failed_wait = failure;
}

/* Returns true if the batch has a slot now, or needs none. */
static bool take_slot(struct client *c)
{
    struct lease *l = &c->session.lease;
    struct rule_state *cap = cap_of(c);
    if (cap && (l->rule_slot == cap || rule_awaited(l) == cap))
        return l->rule_slot == cap;
    rule_slot_release(c->w, l);
    return !cap || rule_slot_take(cap, l);
}

void client_rules_on_admitted(struct lease *l)
{
    struct client *c = client_of(l);
    struct client_rules *r = c->rules;
    const struct rule *rule = c->batch->ruled ? rule_of(r->batch.capped.rule) : NULL;
    if (c->session.server) {
        /* Its message is not inspected again. */
        r->batch.waited += worker_now() - r->waits_since;
        if (rule && *rule->refuse)
            fail_capped(c, ERRRESP_INSUFFICIENT_PRIVILEGE);
    }
    client_wake(c);
}

/* Returns false if the rule allows no wait: then the statement is marked as failing. */
static bool wait_for_slot(struct client *c)
{
    struct client_rules *r = c->rules;
    struct rule_state *cap = cap_of(c);
    const bool again = r->waits_since != 0;
    BUG_ON(!cap);
    if (rule_awaited(&c->session.lease))
        return true;
    if (cap->rule->max_in_flight_wait == 0) {
        fail_capped(c, ERRRESP_CONFIGURATION_LIMIT);
        return false;
    }
    if (!again) {
        r->waits_since = worker_now();
        cap->counters[RULE_WAITED]++;
    }
    wait_begin(&c->session.lease.wait, c->session.server ? WAIT_RULE_CAP_LINKED : WAIT_RULE_CAP,
               &cap->queue);
    if (again)
        wait_go_first(&c->session.lease.wait);
    rule_state_offer(c->w, cap);
    return true;
}

bool client_rules_admit(struct client *c)
{
    client_rules_keep_stricter(c);
    if (!c->rules->batch.failing.rule && take_slot(c))
        return true;
    if (!c->rules->batch.failing.rule && wait_for_slot(c))
        return false;
    /* A server makes a transaction fail, so that its savepoints hold. */
    if (c->session.parked)
        c->batch->primary = RR_FORCED_PRIMARY;
    if (c->session.tx != TX_IDLE || (c->batch->each & CLASS_TX_BEGIN))
        return true;
    fail_without_server(c);
    return false;
}

bool client_rules_admit_linked(struct client *c)
{
    if (take_slot(c))
        return true;
    client_release_unused(c);
    return false;
}

bool client_rules_admit_message(struct client *c)
{
    return take_slot(c) || !wait_for_slot(c);
}

void client_rules_done(struct client *c)
{
    struct client_rules *r = c->rules;
    if (r->batch.first) {
        uint64_t *counters = r->batch.first->counters;
        counters[RULE_REQUESTS]++;
        counters[RULE_ON_PRIMARY] += !c->on_replica && !r->batch.failing.rule;
        counters[RULE_TIMEOUTS] += c->batch->canceled_at != 0;
    }
    forget_wait(r);
    rule_slot_release(c->w, &c->session.lease);
}

/* A slot is kept through short waits only. In a full pool or node it would be kept from transactions that occupy those. */
static bool needs_slot(const struct client *c)
{
    const struct lease *l = &c->session.lease;
    if (!c->batch->ruled || !c->rules->batch.capped.rule)
        return false;
    if (lease_pool(l))
        return !lease_pool(l)->full && !c->group->paused;
    return c->session.server || rule_awaited(l) ||
           l->wait.queue == &c->w->waits.queues[c->group->cluster][QUEUE_SAMPLE];
}

void client_rules_settle(struct client *c)
{
    struct rule_state *awaited = rule_awaited(&c->session.lease);
    if (awaited)
        rule_state_offer(c->w, awaited);
    if (needs_slot(c))
        return;
    rule_slot_release(c->w, &c->session.lease);
    if (!wait_is_unlinked(&c->session.lease.wait))
        forget_wait(c->rules);
}

void client_rules_fail(struct client *c, int error)
{
    BUG_ON(!rule_awaited(&c->session.lease));
    wait_end(&c->session.lease.wait);
    wait_reset(&c->session.lease.wait);
    fail_capped(c, (enum errresp_code)error);
    client_wake(c);
}

bool client_rules_cancel(struct client *c)
{
    client_rules_fail(c, ERRRESP_QUERY_CANCELED);
    return true;
}
