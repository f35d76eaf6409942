#include "check_choice.h"

#include "proxy/context/worker.h"
#include "proxy/core/sql/seen_tables.h"
#include "proxy/core/sql/txlocal.h"
#include "proxy/pool/pool.h"
#include "proxy/wire/decode.h"
#include "proxy/wire/frame.h"
#include "proxy/wire/msgtype.h"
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

static bool is_repeatable_by_default(const struct client *c)
{
    const enum classify_isolation own = c->session.params->isolation;
    return (own ? own : role_defaults_isolation(c->group)) == ISOLATION_REPEATABLE_READ;
}

/* At READ COMMITTED a statement takes its snapshot after its plan, but its functions plan later. */
static bool plans_after_snapshot(const struct client *c)
{
    if (c->batch->footprint.facts & (FOOTPRINT_BY_CODE | FOOTPRINT_OPAQUE_CODE))
        return true;
    return c->session.tx == TX_IDLE && (c->batch->footprint.facts & FOOTPRINT_SEES_DATA) &&
           is_repeatable_by_default(c);
}

/* The portal takes a snapshot, and lasts until the batch's reads have ended. No other statement may
 * drop it, or need a transaction that has no snapshot. It can follow a BEGIN that is a message. */
static bool can_open_portal(const struct client *c)
{
    const struct batch *b = c->batch;
    const unsigned harmless = CLASS_READ | CLASS_UNKNOWN | (b->stmt ? CLASS_TX_BEGIN : 0U);
    return c->session.tx != TX_FAILED && !(b->each & ~harmless) && !(b->facts & BATCH_PARTIAL) &&
           table_locks_can_list(c);
}

/* A gate proves by itself that no DDL has come in between. */
bool check_choice_needs_portal(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->on_replica && UNLIKELY(plans_after_snapshot(c)) && !b->checks.has_portal &&
           !b->checks.ended && c->session.loan != LOAN_GATED && !keeps_snapshot_on_replica(c) &&
           can_open_portal(c);
}

/* Returns true if the locks of the transaction's reads may end before the transaction does. */
static bool remembers_tables(const struct client *c)
{
    const struct txn *t = &c->txn;
    if (!t->kept || !t->read_only || txn_lasts(t) || c->batch->checks.ended ||
        client_route_mode(c) == ROUTE_REPLICA)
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

static bool reads_tables(const struct batch *b)
{
    return (b->footprint.facts & FOOTPRINT_SEES_DATA) || fetches(b);
}

/* Returns true if the message at the head of the view is a FunctionCall that may read tables, or a
 * Query that is too long to buffer. */
static bool is_unseen(const struct client *c)
{
    const uint8_t *const p = c->input.view;
    const size_t n = c->input.view_n;
    if (n < FRAME_HEADER)
        return false;
    if (p[0] == MSG_F_FUNCTION_CALL)
        return n < FRAME_HEADER + 4 || !txlocal_reads_large_object(be32(p + FRAME_HEADER));
    return p[0] == MSG_F_QUERY && be32(p + 1) >= n && be32(p + 1) >= CLIENT_INSPECT_MAX;
}

bool check_choice_takes_request_behind(const struct client *c)
{
    const struct batch *b = c->batch;
    return c->session.tx != TX_IDLE && !c->tx.implicit && b->used == 0 && b->block != BLOCK_LEFT &&
           (b->each == CLASS_READ || !(b->facts & FACT_COPIES));
}

/* The checks within a Query are prepared ahead of it, where it could drop or list them. A statement
 * that is no plain read may show the text, as current_query() does. */
static bool has_no_place_for_checks(const struct client *c)
{
    const struct batch *b = c->batch;
    const uint8_t *const p = c->input.view;
    struct slice sql;
    if (c->input.view_n <= FRAME_HEADER || p[0] != MSG_F_QUERY)
        return false;
    if (b->facts & FACT_DROPS_PREPARED)
        return true;
    if (LIKELY(!(b->each & CLASS_TX)) || be32(p + 1) >= c->input.view_n ||
        decode_string(p + FRAME_HEADER, be32(p + 1) - 4, &sql) < 0)
        return false;
    const struct check_points points =
        check_points_of(sql, params_syntax(c->session.reported), b->facts & BATCH_CHAINS);
    const bool is_within = points.n > (points.keeps_locks && check_choice_takes_request_behind(c));
    return points.overflowed ||
           (is_within && ((b->changes & TOUCH_NAMES) || (b->each & CLASS_UNKNOWN)));
}

bool check_choice_cannot_follow(const struct client *c)
{
    return UNLIKELY(is_unseen(c)) ||
           (reads_tables(c->batch) && (!table_locks_can_list(c) || has_no_place_for_checks(c)));
}

bool check_choice_needs_primary(const struct client *c)
{
    const struct batch *b = c->batch;
    const bool read_only = !is_lone(c) && c->txn.read_only, plans_late = plans_after_snapshot(c);
    if (LIKELY(!read_only && !plans_late) || c->session.loan == LOAN_GATED ||
        batch_sets_anywhere(b) || client_route_mode(c) == ROUTE_REPLICA)
        return false;
    if (check_choice_cannot_follow(c))
        return true;
    /* What follows the end of a report is like a lone statement, whose portal could not be opened. */
    if (read_only && txn_lasts(&c->txn))
        return b->block == BLOCK_LEFT && (plans_late || is_repeatable_by_default(c));
    if (!plans_late)
        return false;
    /* A read through functions has two checks in a READ ONLY transaction. */
    return !can_open_portal(c) || (read_only && c->group->conf.max_prepared_statements < 2);
}

bool check_choice_is_required(const struct client *c)
{
    if (c->on_replica)
        return client_route_mode(c) != ROUTE_REPLICA;
    return remembers_tables(c) && c->txn.kept->seen.n_settled > 0;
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
        table_names_add(&names, query, params_syntax(c->session.reported));
    else if (b->stmt)
        table_names_add(&names, (struct slice){b->stmt->sql, b->stmt->sql_len}, b->stmt->syntax);
    strbuf_init(&out, p->names, sizeof(p->names));
    const bool complete = seen_tables_write_names(&names, &out) && !reads_unnamed_tables(b) &&
                          (query.p || b->n_statements == 1) && !(fetches(b) && n_seen > 0) &&
                          !may_miss_children(c) && n_seen + TABLE_NAMES_MAX / 2 <= SEEN_TABLES_MAX;
    if (!complete)
        return 1U << CHECK_LOCKED;
    return out.n > 0 ? 1U << CHECK_NAMED : 0U;
}

void check_choice_plan(const struct client *c, struct slice query, struct check_plan *p)
{
    const struct batch *b = c->batch;
    p->checks = b->checks.has_portal ? 1U << CHECK_SNAPSHOT : 0U;
    p->names[0] = '\0';
    if (!reads_tables(b) || !table_locks_can_list(c))
        return;
    if (keeps_snapshot_on_replica(c))
        p->checks |= 1U << CHECK_SNAPSHOT;
    else if (remembers_tables(c))
        p->checks |= find_tables(c, query, p);
    /* The server has the request of a shared send before the client accounts for it. */
    if (b->checks.is_shared)
        p->checks = b->checks.shared;
}

bool check_choice_may_need(const struct client *c)
{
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
