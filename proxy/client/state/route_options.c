#include "route_options.h"

#include "proxy/pool/pool.h"
#include "client.h"
#include "proxy/client/route/deferred_begin.h"
#include "rules.h"

enum consistency client_route_level(const struct client *c)
{
    if (c->own.level)
        return c->own.level;
    return UNLIKELY(c->rules != NULL) ? client_rules_reads(c).level : c->group->rules.level;
}

/* A listener's fixed route holds whatever the session asks for. */
int client_route_mode(const struct client *c)
{
    return c->route_mode == ROUTE_AUTO && c->own.route ? c->own.route : c->route_mode;
}

usec_t client_route_max_lag(const struct client *c)
{
    if (c->own.has_max_lag)
        return c->own.max_lag;
    return c->rules ? client_rules_reads(c).max_lag : c->group->rules.max_lag;
}

bool txn_shares_reads(const struct client *c)
{
    return c->group->rules.transaction_reads == TRANSACTION_READS_REPLICA &&
           !begin_lasts(&c->begin) && !c->begin.tied && client_route_mode(c) != ROUTE_REPLICA;
}

bool txn_may_use_replica(const struct client *c)
{
    const struct begin *b = &c->begin;
    const bool begins = c->session.tx == TX_IDLE && (c->batch->each & CLASS_TX_BEGIN);
    if (!c->session.deferred && !begins && (c->session.tx == TX_IDLE || !c->on_replica))
        return false;
    return b->text && !b->leaves && !b->tied && c->group->conf.pool_mode == POOL_TRANSACTION &&
           (b->read_only || txn_shares_reads(c));
}

bool txn_may_write(const struct client *c)
{
    return (c->session.deferred || (c->batch->each & CLASS_TX_BEGIN)) && !c->begin.read_only &&
           client_route_mode(c) != ROUTE_REPLICA;
}
