#include "route_options.h"

#include "proxy/core/route/hint.h"
#include "proxy/pool/pool.h"
#include "client.h"
#include "rules.h"

static enum consistency session_level(const struct client *c)
{
    if (c->own.level)
        return c->own.level;
    return UNLIKELY(c->rules != NULL) ? client_rules_reads(c).level : c->group->rules.level;
}

static enum consistency chosen_level(const struct client *c)
{
    const struct batch *b = c->batch;
    if (LIKELY(!b->level))
        return session_level(c);
    const unsigned begins = (b->first & CLASS_TX_BEGIN) != 0;
    return hint_level(b->level, session_level(c),
                      b->n_statements == 1 + begins && client_batch_has_own_node(c));
}

enum consistency client_route_level(const struct client *c)
{
    const enum consistency level = chosen_level(c);
    /* A SET sees no data, and a gate is stricter than any level. */
    const bool is_free = batch_sets_anywhere(c->batch) || c->session.loan == LOAN_GATED;
    return UNLIKELY(is_free) && level != CONSISTENCY_PRIMARY ? CONSISTENCY_EVENTUAL : level;
}

/* A listener's fixed route holds whatever the session asks for. */
int client_route_mode(const struct client *c)
{
    if (c->entry.route_mode != ROUTE_AUTO)
        return c->entry.route_mode;
    if (c->own.route)
        return c->own.route;
    return UNLIKELY(c->rules != NULL) ? client_rules_route(c) : ROUTE_AUTO;
}

usec_t client_route_max_lag(const struct client *c)
{
    if (c->own.has_max_lag)
        return c->own.max_lag;
    return c->rules ? client_rules_reads(c).max_lag : c->group->rules.max_lag;
}
