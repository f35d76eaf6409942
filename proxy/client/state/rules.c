#include "rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proxy/conf/routing_rules.h"
#include "proxy/core/route/eligible.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/msgtype.h"
#include "proxy/context/worker.h"
#include "client.h"
#include "rules_private.h"

/* -- matching -------------------------------------------------------------------------------------------------------- */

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
    peer_address(c->id.peer, address, sizeof(address));
    const struct rule_session session = {.database = c->id.database,
                                         .user = c->id.user,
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

static bool match_session(struct client *c)
{
    struct client_rules *r = c->rules;
    const struct params *settings = params_said(c->session.reported);
    const bool reloaded = r->generation != c->w->rules.generation;
    if (LIKELY(!reloaded && r->settings == settings->hash))
        return true;
    const char *reported = params_get(settings, "application_name");
    const char *application = reported ? reported : c->id.application_name;
    const uint64_t hash = slice_hash(slice_of(application));
    const bool renamed = hash != r->application;
    r->generation = c->w->rules.generation;
    r->settings = settings->hash;
    r->application = hash;
    return (!reloaded && !renamed) || resolve_session(c, application);
}

bool client_rules_refresh(struct client *c)
{
    if (!c->rules && c->w->conf->rules.n == 0)
        return true;
    if (!c->rules && (c->rules = calloc(1, sizeof(*c->rules))))
        c->rules->block_route = ROUTE_AUTO;
    if (!c->rules || !match_session(c))
        return false;
    const struct rule *rule = rule_of(c->rules->session);
    if (c->session.tx == TX_IDLE && !batch_opened(c->batch))
        c->rules->block_route = rule ? rule->route : ROUTE_AUTO;
    return true;
}

void client_rules_free(struct client *c)
{
    rule_slot_release(c->w, &c->session.lease);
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

static bool is_outside_of_block(const struct client *c)
{
    return c->session.tx == TX_IDLE && !(c->batch->each & CLASS_TX_BEGIN);
}

bool client_batch_has_own_node(const struct client *c)
{
    const unsigned facts = c->batch->facts, ties = BATCH_PORTALS | BATCH_FETCHES | FACT_TELLS_TIME;
    if (facts & BATCH_FLUSH)
        return false;
    return is_outside_of_block(c) || (txn_routes_each_read(&c->txn) && !(facts & ties));
}

/* Returns true if no statement with another rule has to run on the node that the batch gets. */
static bool stands_alone(const struct client *c)
{
    return c->batch->ruled && !c->rules->batch.mixed && client_batch_has_own_node(c);
}

/* The primary satisfies a stricter rule that cannot route the batch. */
void client_rules_keep_stricter(struct client *c)
{
    if (c->rules->batch.stricter && !stands_alone(c))
        c->batch->primary = RR_FORCED_PRIMARY;
}

static void add_actions(struct client *c, struct rule_state *s, size_t at)
{
    struct batch_rules *b = &c->rules->batch;
    const struct rule *rule = s->rule;
    if (!b->first || s->index < b->first->index)
        b->first = s;
    if (*rule->refuse && !b->failing.rule) {
        b->failing = (struct ruled_statement){s, at};
        b->failure = ERRRESP_INSUFFICIENT_PRIVILEGE;
    }
    if (rule->max_in_flight > 0 && !b->capped.rule)
        b->capped = (struct ruled_statement){s, at};
    if (c->rules->failed_wait && b->capped.rule && !b->failing.rule) {
        b->failing = b->capped;
        b->failure = c->rules->failed_wait;
    }
    if (rule->query_timeout >= 0 &&
        (b->timeout < 0 || is_narrower((uint64_t)rule->query_timeout, (uint64_t)b->timeout)))
        b->timeout = rule->query_timeout;
    b->stricter |= s != c->rules->session && is_stricter(c, rule);
    if (rule->primary || (rule->route == ROUTE_PRIMARY && s != c->rules->session))
        c->batch->primary = RR_FORCED_PRIMARY;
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
    client_rules_keep_stricter(c);
}

bool client_rules_matched(const struct client *c)
{
    return c->batch->ruled && c->rules->batch.first != NULL;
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

int client_rules_route(const struct client *c)
{
    if (!is_outside_of_block(c))
        return c->rules->block_route;
    const struct rule *rule = rule_of(routing_state(c));
    return rule ? rule->route : ROUTE_AUTO;
}

bool client_rules_ask_for_primary(const struct client *c)
{
    const struct rule *rule = rule_of(routing_state(c));
    return rule && *rule->groups && rule->primary;
}

void client_rules_steer(const struct client *c, struct route_scope *scope)
{
    struct rule_state *s = routing_state(c);
    const struct rule *rule = rule_of(s);
    if (!rule)
        return;
    const struct read_rules reads = routing_rules_apply(rule, &c->group->rules);
    if (rule->max_lag >= 0 || rule->max_lag_bytes != UINT64_MAX) {
        scope->lag = &s->lag[c->group->cluster];
        routing_rules_set_lag(scope->lag, &reads);
    }
    routing_rules_steer(rule, c->w->spread[c->group->cluster].group_nodes, scope);
    /* A transaction asks whether it may keep its replica. For a statement's rule it tries the preferred group first. */
    if (scope->n_groups > 0 && c->session.server && s != c->rules->session) {
        scope->n_groups = 1;
        scope->excluded = ~scope->group_nodes[rule->preferences[0]];
    }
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
