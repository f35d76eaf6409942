#include "check_choice.h"

#include "proxy/context/worker.h"
#include "proxy/core/sql/seen_tables.h"
#include "proxy/pool/pool.h"
#include "proxy/client/state/client.h"
#include "proxy/client/state/route_options.h"
#include "machine.h"
#include "table_locks.h"

/* The request of a shared send must stay small. */
enum { SHARED_SEEN_MAX = 32 };

static bool is_lone(const struct client *c)
{
    return c->session.tx == TX_IDLE && !(c->batch->each & CLASS_TX);
}

static bool keeps_snapshot_on_replica(const struct client *c)
{
    return c->on_replica && !c->session.loan && !is_lone(c) &&
           (!txn_knows_modes(&c->txn) || txn_lasts(&c->txn));
}

/* At READ COMMITTED a statement takes its snapshot after its plan, but its functions plan later. */
static bool plans_after_snapshot(const struct client *c)
{
    const enum classify_isolation own = c->session.params->isolation;
    if (c->batch->footprint.facts & (FOOTPRINT_BY_CODE | FOOTPRINT_OPAQUE_CODE))
        return true;
    return c->session.tx == TX_IDLE && (c->batch->footprint.facts & FOOTPRINT_SEES_DATA) &&
           (own ? own : role_defaults_isolation(c->group)) == ISOLATION_REPEATABLE_READ;
}

/* A gate proves by itself that no DDL has come in between. */
bool check_choice_needs_portal(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->on_replica && UNLIKELY(plans_after_snapshot(c)) && !b->checks.has_portal &&
           !b->checks.ended && c->session.loan != LOAN_GATED && c->session.tx != TX_FAILED &&
           !keeps_snapshot_on_replica(c) && !(b->each & ~(unsigned)(CLASS_READ | CLASS_UNKNOWN)) &&
           !(b->facts & BATCH_PARTIAL) && table_locks_can_list(c);
}

/* Returns true if the locks of the transaction's reads may end before the transaction does. */
static bool remembers_tables(const struct client *c)
{
    const struct txn *t = &c->txn;
    if (!t->kept || !t->read_only || txn_lasts(t) || client_route_mode(c) == ROUTE_REPLICA)
        return false;
    return t->kept->seen.n_settled > 0 || c->on_replica || txn_lending(c) == LENDS_FRESH;
}

static bool fetches(const struct batch *b)
{
    return b->reason == REASON_CURSOR || b->executes > b->n_statements;
}

static bool reads_unnamed_tables(const struct batch *b)
{
    return batch_locks_more(b) || slotset_has(&b->footprint.reads, SLOT_ANY_WRITE) ||
           (b->footprint.facts & (FOOTPRINT_BY_VIEW | FOOTPRINT_OPAQUE_CODE));
}

bool check_choice_allows_loan(const struct client *c)
{
    if (LIKELY(!reads_unnamed_tables(c->batch)) || !c->txn.read_only)
        return true;
    /* A read through functions has two checks. */
    return table_locks_can_list(c) &&
           (!plans_after_snapshot(c) || c->group->conf.max_prepared_statements >= 2);
}

/* A table that has lost its last child is a plain one in a newer table map. */
static bool may_miss_children(const struct client *c)
{
    const struct txn_seen *seen = &c->txn.kept->seen;
    for (size_t i = 0; seen->map_id != c->batch->footprint.map_id && i < seen->n_settled; i++)
        if (seen->tables[i].parent)
            return true;
    return false;
}

/* Returns the check that finds the batch's tables, as a bit, or 0 if it has none. Listing the locks
 * costs more than looking up names. query.p is NULL for extended messages. */
static unsigned find_tables(const struct client *c, struct slice query, struct check_plan *p)
{
    const struct batch *b = c->batch;
    const size_t n_seen = c->txn.kept->seen.n_settled;
    struct table_names names = {0};
    struct strbuf out;
    if (query.p)
        table_names_add(&names, query, params_backslash(c->session.reported));
    else if (b->stmt)
        table_names_add(&names, (struct slice){b->stmt->sql, b->stmt->sql_len}, b->stmt->backslash);
    strbuf_init(&out, p->names, sizeof(p->names));
    const bool complete = seen_tables_write_names(&names, &out) && !reads_unnamed_tables(b) &&
                          (query.p || b->n_statements == 1) && !(fetches(b) && n_seen > 0) &&
                          !may_miss_children(c) && n_seen + TABLE_NAMES_MAX / 2 <= SEEN_TABLES_MAX;
    if (!complete && table_locks_can_list(c))
        return 1U << CHECK_LOCKED;
    return out.n > 0 ? 1U << CHECK_NAMED : 0U;
}

void check_choice_plan(const struct client *c, struct slice query, struct check_plan *p)
{
    const struct batch *b = c->batch;
    p->checks = b->checks.has_portal ? 1U << CHECK_SNAPSHOT : 0U;
    p->names[0] = '\0';
    /* A batch that drops or lists prepared statements must not meet ours. */
    if ((!(b->footprint.facts & FOOTPRINT_SEES_DATA) && !fetches(b)) ||
        (b->facts & FACT_DROPS_PREPARED) || (b->changes & TOUCH_NAMES))
        return;
    if (keeps_snapshot_on_replica(c) && table_locks_can_list(c))
        p->checks |= 1U << CHECK_SNAPSHOT;
    else if (remembers_tables(c))
        p->checks |= find_tables(c, query, p);
    /* The server has the request of a shared send before the client accounts for it. */
    if (b->checks.is_shared)
        p->checks = b->checks.shared;
}

bool check_choice_may_need(const struct client *c)
{
    if (c->batch->checks.ended)
        return false;
    if (!c->on_replica)
        return UNLIKELY(c->txn.read_only);
    return !is_lone(c) || UNLIKELY(plans_after_snapshot(c));
}

bool check_choice_allows_sharing(const struct client *c, int node)
{
    const struct topology *t = worker_topo(c->w, c->group->cluster);
    if (t && node == t->writer && !c->session.loan)
        return true;
    return LIKELY(!plans_after_snapshot(c)) &&
           (!c->txn.kept || c->txn.kept->seen.n_settled <= SHARED_SEEN_MAX);
}
