#include "rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../../replication/base/bug.h"
#include "../conf/routing_rules.h"
#include "../pool/pool.h"
#include "../pool/server.h"
#include "../session/expect.h"
#include "../session/prepare.h"
#include "../wire/encode.h"
#include "../wire/errresp.h"
#include "../wire/frame.h"
#include "../wire/msgtype.h"
#include "../worker.h"
#include "client.h"
#include "extended_protocol.h"
#include "kept_request.h"
#include "own_answers.h"
#include "server_lease.h"

/* The prepared statement that a server is asked for in place of a refused one. Its log shows this name. */
#define REFUSED_NAME PSTMT_NAME_PREFIX "refuses: stopped by a rule"

enum rule_failure { FAILURE_REFUSED = 1, FAILURE_CAP, FAILURE_CANCELED };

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
    enum rule_failure failure;
    /* The shortest query_timeout of the rules; 0: off; -1: none sets it. */
    usec_t timeout;
    /* Time in the queue, with a server connection. */
    usec_t waited;
};

struct client_rules {
    struct client *client;
    /* What the session was matched with: rule_states.generation, the hashes of its reported settings and of its application_name. */
    uint32_t generation;
    uint64_t settings, application;
    /* The results of rules_resolve. candidates is NULL if there are none. */
    struct rule_state *session;
    uint64_t *candidates;
    /* Valid only while batch->ruled. */
    struct batch_rules batch;
    struct rule_claim claim;
    /* The request began to wait for its cap then; 0: it has not. */
    usec_t waits_since;
};

static const struct rule *rule_of(const struct rule_state *s)
{
    return s ? s->rule : NULL;
}

/* -- matching -------------------------------------------------------------------------------------------------------- */

static void on_wake(struct rule_claim *claim);

/* "192.0.2.7:5432" and "[fd00::1]:5432" lose their port; "unix" stays. */
static void peer_address(const char *peer, char *out, size_t cap)
{
    const bool bracket = peer[0] == '[';
    snprintf(out, cap, "%.*s", (int)strcspn(peer + bracket, bracket ? "]" : ":"), peer + bracket);
}

static bool resolve_session(struct client *c, const char *application)
{
    struct client_rules *r = c->rules;
    const struct rule_set *set = &c->w->conf->rules;
    uint64_t candidates[RULES_MAX / 64], any = 0;
    char address[64];
    peer_address(c->peer, address, sizeof(address));
    const struct rule_session session = {.database = c->database,
                                         .user = c->user,
                                         .application_name = application,
                                         .listener = routing_rules_listener(c->w->conf, c->st.fd),
                                         .address = address};
    const int own = rules_resolve(set, &session, candidates);
    r->session = own == RULE_NONE ? NULL : c->w->rules.by_index[own];
    for (size_t i = 0; i < rules_words(set); i++)
        any |= candidates[i];
    free(r->candidates);
    r->candidates = any ? malloc(rules_words(set) * sizeof(uint64_t)) : NULL;
    if (r->candidates)
        memcpy(r->candidates, candidates, rules_words(set) * sizeof(uint64_t));
    return !any || r->candidates;
}

bool client_rules_refresh(struct client *c)
{
    if (!c->rules && c->w->conf->rules.n == 0)
        return true;
    if (!c->rules && (c->rules = calloc(1, sizeof(*c->rules))) != NULL)
        *c->rules = (struct client_rules){.client = c, .claim.on_wake = on_wake};
    struct client_rules *r = c->rules;
    if (!r)
        return false;
    const struct params *told = params_said(c->session.told);
    const bool reloaded = r->generation != c->w->rules.generation;
    if (LIKELY(!reloaded && r->settings == told->hash))
        return true;
    const char *reported = params_get(told, "application_name");
    const char *application = reported ? reported : c->application_name;
    const uint64_t hash = slice_hash(slice_of(application));
    const bool renamed = hash != r->application;
    r->generation = c->w->rules.generation;
    r->settings = told->hash;
    r->application = hash;
    return (!reloaded && !renamed) || resolve_session(c, application);
}

void client_rules_free(struct client *c)
{
    rule_claim_release(c->w, &c->rules->claim);
    free(c->rules->candidates);
    free(c->rules);
    c->rules = NULL;
}

static struct rule_state *match_statement(const struct client *c)
{
    const struct client_rules *r = c->rules;
    const struct statement *row =
        r->candidates ? statements_get(&c->w->costs, c->batch->cost) : NULL;
    const int found = row ? rules_find(&c->w->conf->rules, r->candidates, row->id) : RULE_NONE;
    return found == RULE_NONE ? r->session : c->w->rules.by_index[found];
}

static bool is_narrower(uint64_t limit, uint64_t than)
{
    return limit != 0 && (than == 0 || limit < than);
}

static bool is_stricter(const struct client *c, const struct rule *rule)
{
    const struct read_rules own = routing_rules_apply(rule, &c->group->rules);
    const struct read_rules session =
        routing_rules_apply(rule_of(c->rules->session), &c->group->rules);
    return (own.level != session.level &&
            (own.level > CONSISTENCY_SESSION || own.level > session.level)) ||
           is_narrower((uint64_t)own.max_lag, (uint64_t)session.max_lag) ||
           is_narrower(own.max_lag_bytes, session.max_lag_bytes);
}

/* Returns true if no statement with another rule will run on the node that the batch gets. */
static bool stands_alone(const struct client *c)
{
    const struct batch *b = c->batch;
    return b->ruled && !c->rules->batch.mixed && c->session.tx == 'I' &&
           !(b->each & CLASS_TX_BEGIN) && !(b->facts & BATCH_FLUSH);
}

/* The primary satisfies a stricter rule that cannot route the batch. */
static void keep_stricter_rule(struct client *c)
{
    if (c->rules->batch.stricter && !stands_alone(c))
        c->batch->facts |= BATCH_PRIMARY;
}

static void add_actions(struct client *c, struct rule_state *s, size_t at)
{
    struct batch_rules *b = &c->rules->batch;
    const struct rule *rule = s->rule;
    if (!b->first || s->index < b->first->index)
        b->first = s;
    if (*rule->refuse && !b->failing.rule) {
        b->failing = (struct ruled_statement){s, at};
        b->failure = FAILURE_REFUSED;
    }
    if (rule->max_in_flight > 0 && !b->capped.rule)
        b->capped = (struct ruled_statement){s, at};
    if (rule->query_timeout >= 0 &&
        (b->timeout < 0 || is_narrower((uint64_t)rule->query_timeout, (uint64_t)b->timeout)))
        b->timeout = rule->query_timeout;
    b->stricter |= s != c->rules->session && is_stricter(c, rule);
    c->batch->facts |= rule->primary ? BATCH_PRIMARY : 0U;
}

/* No rule keeps a client from beginning or ending a transaction. */
static bool controls_transaction(const struct batch *b, uint8_t type)
{
    const unsigned each = type == MSG_F_BIND && b->stmt ? b->stmt->cls.each : b->each;
    return (each & ~(unsigned)CLASS_TX) == 0;
}

void client_rules_match(struct client *c, uint8_t type, size_t at)
{
    struct batch_rules *b = &c->rules->batch;
    if ((type != MSG_F_QUERY && type != MSG_F_BIND && type != MSG_F_FUNCTION_CALL) ||
        controls_transaction(c->batch, type))
        return;
    struct rule_state *s = match_statement(c);
    if (!c->batch->ruled)
        *b = (struct batch_rules){.first = s, .timeout = -1};
    c->batch->ruled = true;
    b->mixed |= s != b->first;
    if (rule_of(s))
        add_actions(c, s, c->batch->used + at);
    keep_stricter_rule(c);
}

/* -- routing --------------------------------------------------------------------------------------------------------- */

static struct rule_state *routing_state(const struct client *c)
{
    return stands_alone(c) ? c->rules->batch.first : c->rules->session;
}

struct read_rules client_rules_reads(const struct client *c)
{
    return routing_rules_apply(rule_of(routing_state(c)), &c->group->rules);
}

void client_rules_steer(const struct client *c, struct route_in *in)
{
    struct rule_state *s = routing_state(c);
    const struct rule *rule = rule_of(s);
    if (!rule)
        return;
    const struct read_rules reads = routing_rules_apply(rule, &c->group->rules);
    if (rule->max_lag >= 0 || rule->max_lag_bytes != UINT64_MAX) {
        in->lag = &s->lag[c->group->cluster];
        routing_rules_set_lag(in->lag, &reads);
    }
    in->when_no_replica = (int)routing_rules_no_replica(c->w->conf, rule);
    if (!*rule->groups)
        return;
    in->force_primary |= rule->primary;
    in->primary_weight = 0;
    /* A listener for reads has no primary, so there such a rule leaves the default group. */
    if (rule->primary)
        return;
    in->group_nodes = c->w->spread[c->group->cluster].group_nodes;
    in->groups = rule->preferences;
    in->n_groups = rule->n_preferences;
    in->excluded = ~rules_nodes(rule, in->group_nodes);
}

usec_t client_rules_timeout(const struct client *c)
{
    const struct batch_rules *b = &c->rules->batch;
    const struct rule *session = rule_of(c->rules->session);
    usec_t timeout = c->batch->ruled ? b->timeout : session ? session->query_timeout : -1;
    if (timeout < 0)
        timeout = c->group->conf.query_timeout;
    return timeout > 0 && c->batch->ruled ? timeout + b->waited : timeout;
}

/* -- errors ---------------------------------------------------------------------------------------------------------- */

static void describe_failure(const struct batch_rules *b, struct rule_error *out)
{
    const struct rule_state *s = b->failing.rule;
    struct errresp e = {.severity = ERRRESP_SEV_ERROR, .message = out->text};
    switch (b->failure) {
    case FAILURE_REFUSED:
        e.code = ERRRESP_INSUFFICIENT_PRIVILEGE;
        snprintf(out->text, sizeof(out->text), "statement refused by rule \"%s\": %s", s->name,
                 s->rule ? s->rule->refuse : "");
        break;
    case FAILURE_CAP:
        e.code = ERRRESP_CONFIGURATION_LIMIT;
        e.hint = "Run it again later, or raise max_in_flight or max_in_flight_wait of the rule.";
        snprintf(out->text, sizeof(out->text), "too many statements at once for rule \"%s\"",
                 s->name);
        break;
    case FAILURE_CANCELED:
        e.code = ERRRESP_QUERY_CANCELED;
        e.message = "canceling statement due to user request";
        break;
    }
    out->e = e;
}

static void count_failure(struct client_rules *r)
{
    uint64_t *counters = r->batch.failing.rule->counters;
    counters[RULE_REFUSED] += r->batch.failure == FAILURE_REFUSED;
    counters[RULE_REJECTED] += r->batch.failure == FAILURE_CAP;
    r->waits_since = 0;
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

size_t client_rules_fail_instead(struct client *c, const struct frame *f)
{
    const bool simple = f->type != MSG_F_BIND;
    if (!session_expect(&c->session, simple ? PL_QUERY : PL_DESCRIBE, 0,
                        simple ? TAG_QUERY : TAG_NONE))
        return client_no_room(c);
    struct writer w = gather_writer(&c->w->gather, 128);
    if (simple)
        encode_query(&w, "DEALLOCATE \"" REFUSED_NAME "\"");
    else
        encode_describe(&w, 'S', REFUSED_NAME);
    gather_wrote(&c->w->gather, &w);
    count_failure(c->rules);
    const size_t n = f->total < c->view_n ? f->total : c->view_n;
    client_drop_rest(c, f->total - (uint32_t)n);
    return n;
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

static void fail_capped(struct client *c, enum rule_failure failure)
{
    c->rules->batch.failing = c->rules->batch.capped;
    c->rules->batch.failure = failure;
}

/* Returns true if the batch has a slot now, or needs none. */
static bool take_slot(struct client *c)
{
    struct rule_claim *claim = &c->rules->claim;
    struct rule_state *cap = cap_of(c);
    if (cap && (claim->holds == cap || claim->waits_for == cap))
        return claim->holds == cap;
    rule_claim_release(c->w, claim);
    return !cap || rule_claim_take(cap, claim);
}

/* Returns false if the rule allows no wait: then the statement is marked as failing. */
static bool wait_for_slot(struct client *c)
{
    struct client_rules *r = c->rules;
    struct rule_state *cap = cap_of(c);
    const bool again = r->waits_since != 0;
    BUG_ON(!cap);
    if (r->claim.waits_for)
        return true;
    if (cap->rule->max_in_flight_wait == 0) {
        fail_capped(c, FAILURE_CAP);
        return false;
    }
    if (!again) {
        r->waits_since = worker_now();
        cap->counters[RULE_WAITED]++;
    }
    rule_claim_wait(c->w, cap, &r->claim, again);
    return true;
}

static bool is_parked(const struct client *c)
{
    return c->session.lease.in == &c->w->rules.parked;
}

static void on_wake(struct rule_claim *claim)
{
    struct client_rules *r = CONTAINER_OF(claim, struct client_rules, claim);
    struct client *c = r->client;
    const struct rule *rule = c->batch->ruled ? rule_of(r->batch.capped.rule) : NULL;
    if (is_parked(c)) {
        client_wait_end(c);
    } else {
        /* Its message is not inspected again. */
        r->batch.waited += worker_now() - r->waits_since;
        if (rule && *rule->refuse)
            fail_capped(c, FAILURE_REFUSED);
    }
    client_process(c);
}

bool client_rules_admit(struct client *c)
{
    keep_stricter_rule(c);
    if (!c->rules->batch.failing.rule && take_slot(c))
        return true;
    if (!c->rules->batch.failing.rule && wait_for_slot(c)) {
        c->wait.reason = RR_FULL;
        client_wait_in(c, &c->w->rules.parked);
    } else {
        fail_without_server(c);
    }
    return false;
}

bool client_rules_admit_linked(struct client *c)
{
    if (take_slot(c))
        return true;
    client_let_go(c);
    c->run = RUNS_AGAIN;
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
    r->waits_since = 0;
    rule_claim_release(c->w, &r->claim);
}

/* A slot is kept through short waits only. In a full pool or node it would be kept from transactions that occupy those. */
static bool needs_slot(const struct client *c)
{
    const struct lease *l = &c->session.lease;
    if (!c->batch->ruled || !c->rules->batch.capped.rule)
        return false;
    if (l->at)
        return !l->at->full && !c->group->paused;
    return c->session.server || is_parked(c) || l->in == &c->w->fresh[c->group->cluster];
}

void client_rules_settle(struct client *c)
{
    if (needs_slot(c))
        return;
    rule_claim_release(c->w, &c->rules->claim);
    if (!c->session.lease.in)
        c->rules->waits_since = 0;
}

bool client_rules_wait(const struct client *c)
{
    return c->rules->claim.waits_for != NULL;
}

static void end_wait(struct client *c, enum rule_failure failure)
{
    rule_claim_release(c->w, &c->rules->claim);
    fail_capped(c, failure);
    if (is_parked(c)) {
        client_wait_end(c);
        fail_without_server(c);
    } else {
        client_process(c);
    }
}

bool client_rules_cancel(struct client *c)
{
    if (!client_rules_wait(c))
        return false;
    end_wait(c, FAILURE_CANCELED);
    return true;
}

bool client_rules_tick(struct client *c, usec_t now)
{
    client_rules_settle(c);
    struct rule_state *s = c->rules->claim.waits_for;
    if (!s)
        return false;
    if (s->rule && now - c->rules->waits_since < s->rule->max_in_flight_wait) {
        rule_state_offer(c->w, s);
        return false;
    }
    end_wait(c, FAILURE_CAP);
    return true;
}
