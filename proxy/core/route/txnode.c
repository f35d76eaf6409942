#include "txnode.h"

#include "replication/base/bug.h"
#include "replication/base/sm.h"
#include "proxy/core/session/batch.h"

static const unsigned ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK;

#define TO(name) SM_TO(TXN_##name)

/* Every place also leads to itself and to NONE. */
static const struct {
    const char *name;
    bool owes_begin;
    uint64_t edges;
} places[TXN_PLACE_NR] = {
    [TXN_NONE] = {"none", false, TO(OPENING) | TO(DEFERRED) | TO(PRIMARY) | TO(REPLICA)},
    [TXN_OPENING] = {"opening", false, TO(DEFERRED) | TO(PRIMARY) | TO(REPLICA)},
    [TXN_DEFERRED] = {"deferred", true, TO(STARTING) | TO(PRIMARY) | TO(REPLICA)},
    [TXN_STARTING] = {"starting", true, TO(DEFERRED) | TO(PRIMARY)},
    [TXN_PRIMARY] = {"primary", false, TO(PARKED) | TO(DEFERRED)},
    [TXN_PARKED] = {"parked", true, TO(PRIMARY) | TO(DEFERRED)},
    [TXN_REPLICA] = {"replica", false, TO(DEFERRED)},
};

bool txn_place_leads_to(enum txn_place from, enum txn_place to)
{
    BUG_ON(from >= TXN_PLACE_NR || to >= TXN_PLACE_NR);
    return to == from || to == TXN_NONE || (places[from].edges & SM_TO(to));
}

bool txn_place_owes_begin(enum txn_place place)
{
    BUG_ON(place >= TXN_PLACE_NR);
    return places[place].owes_begin;
}

const char *txn_place_name(enum txn_place place)
{
    BUG_ON(place >= TXN_PLACE_NR);
    return places[place].name;
}

static bool is_on_primary(const struct txnode_in *in)
{
    return in->place == TXN_PRIMARY || in->place == TXN_PARKED;
}

/* Such a batch fails at its first statement, on every node. */
static bool fails_anyway(const struct txnode_in *in)
{
    return in->failed && !(in->first & CLASS_TX);
}

/* A transaction that may write gives up its now() by transaction_reads = replica. A write that comes
 * first fails before it shows anything. */
static bool needs_old_time(const struct txnode_in *in)
{
    return in->read_only && in->progress >= TXN_QUERIED && (in->facts & FACT_TELLS_TIME) &&
           !(in->first & (ENDS | CLASS_WRITE));
}

bool txnode_can_restart(const struct txnode_in *in)
{
    if (is_on_primary(in))
        return in->read_only && in->lending == LENDS_FRESH && in->repeatable;
    /* A COMMIT that has nothing to keep is as good as a ROLLBACK. */
    const bool undone = in->first & (in->failed || !in->touches ? ENDS : CLASS_TX_ROLLBACK);
    if (in->lasting && in->progress >= TXN_SNAPSHOT && !(in->first & ENDS))
        return false;
    return (in->repeatable || undone) && !needs_old_time(in);
}

/* Returns true if the batch has no other statements than reads and those of the given classes. Its
 * text was classified for the session's search_path. */
static bool only_reads(const struct txnode_in *in, unsigned besides)
{
    return !(in->each & ~(CLASS_READ | besides)) && !(in->local && (in->facts & FACT_BY_PATH));
}

/* Returns true if a replica answers the batch as the primary would, or fails where tanist can tell. */
static bool is_alike(const struct txnode_in *in)
{
    const unsigned harmless = TOUCH_SETTINGS | TOUCH_LOCAL | TOUCH_PREPARED | TOUCH_EXECUTE |
                              TOUCH_TEMP; /* which READ ONLY refuses */
    if ((in->facts & FACT_NODAL) || (in->touches & ~harmless))
        return false;
    /* What comes behind its end would be on the wrong node; PREPARE TRANSACTION is both. */
    return !(in->each & ENDS) || !(in->each & ~(CLASS_READ | CLASS_TX_SAVEPOINT | ENDS));
}

static bool may_lend(const struct txnode_in *in, unsigned besides)
{
    return in->lendable && only_reads(in, besides) && !in->changes &&
           !(in->facts & FACT_TELLS_TIME);
}

static bool may_lend_fresh(const struct txnode_in *in)
{
    /* A hint says that the statement is a read. */
    const unsigned vouched = in->facts & BATCH_DOUBTFUL ? 0U : CLASS_UNKNOWN;
    return in->lending == LENDS_FRESH && may_lend(in, vouched);
}

static enum txnode decide_gate(const struct txnode_in *in)
{
    const bool pays = in->lending == LENDS_GATED && in->expensive && !in->failed && !in->sets;
    return pays && may_lend(in, 0) ? TXNODE_GATE : TXNODE_PRIMARY;
}

static enum txnode decide_on_primary(const struct txnode_in *in)
{
    /* Only now() is worth a backend that cannot be used. */
    if (in->parked_unusable && txnode_can_restart(in) && !(in->facts & FACT_TELLS_TIME))
        return TXNODE_RESTART;
    if (may_lend_fresh(in) && !in->failed && !in->sets && !(in->facts & BATCH_PREFERS_PRIMARY))
        return TXNODE_LEND;
    return decide_gate(in);
}

static enum txnode decide_without_backend(const struct txnode_in *in)
{
    if (in->confined)
        return TXNODE_REPLICA;
    const bool avoids_replica =
        in->avoids_replica || (in->read_only && in->lasting && in->may_need_primary);
    if (in->lending != LENDS_FRESH) {
        const bool is_snapshot = in->read_only && in->lasting && in->repeatable;
        return is_snapshot && !avoids_replica && only_reads(in, 0) ? TXNODE_REPLICA
                                                                   : decide_gate(in);
    }
    /* A backend that begins after a query has the wrong now(), so it does not begin needlessly. */
    const bool may_begin = in->has_primary && in->progress < TXN_QUERIED;
    if (may_lend_fresh(in) && !(may_begin && (in->facts & BATCH_PREFERS_PRIMARY)))
        return TXNODE_LEND;
    if (avoids_replica)
        return TXNODE_PRIMARY;
    if (in->each && !(in->each & ~ENDS) && !(in->facts & BATCH_CHAINS))
        return TXNODE_REPLICA;
    const bool goes_on = in->read_only && !in->has_primary && !(in->each & ENDS) && is_alike(in);
    return goes_on ? TXNODE_REPLICA : TXNODE_PRIMARY;
}

static enum txnode decide_by_fit(const struct txnode_in *in)
{
    if (in->fit == FIT_SERVES && !(in->takes_snapshot && in->lasting && in->may_need_primary))
        return TXNODE_STAY;
    if (in->fit != FIT_PENDING && !in->confined && txnode_can_restart(in))
        return TXNODE_RESTART;
    if (in->fit == FIT_NOT_PRIMARY)
        return TXNODE_REFUSE;
    if (in->fit != FIT_PENDING && in->fit != FIT_BEHIND)
        return TXNODE_STAY;
    return in->wait == TXNODE_WAITED ? TXNODE_REFUSE : TXNODE_WAIT;
}

static enum txnode decide_on_replica(const struct txnode_in *in)
{
    if (fails_anyway(in))
        return TXNODE_STAY;
    /* An abort may have forgotten READ ONLY, which a chain would pass on. */
    const bool plain = only_reads(in, ENDS) && !(in->failed && (in->facts & BATCH_CHAINS));
    if (plain || in->confined)
        return TXNODE_STAY;
    if (txnode_can_restart(in) && (in->has_primary || !is_alike(in)))
        return TXNODE_PRIMARY;
    return is_alike(in) ? TXNODE_STAY : TXNODE_REFUSE;
}

/* Decides as if the transaction's replica were fresh. */
static enum txnode decide_by_kind(const struct txnode_in *in)
{
    BUG_ON(in->place >= TXN_PLACE_NR);
    if (in->progress == TXN_TIME_LOST && needs_old_time(in) && !fails_anyway(in))
        return TXNODE_REFUSE;
    if (in->place == TXN_REPLICA)
        return decide_on_replica(in);
    if (in->linked)
        return TXNODE_STAY;
    return is_on_primary(in) ? decide_on_primary(in) : decide_without_backend(in);
}

bool txnode_needs_fit(const struct txnode_in *in)
{
    return in->takes_snapshot && in->place == TXN_REPLICA && decide_by_kind(in) == TXNODE_STAY;
}

enum txnode txnode_decide(const struct txnode_in *in)
{
    const enum txnode verdict = decide_by_kind(in);
    const bool stays = in->place == TXN_REPLICA && verdict == TXNODE_STAY;
    return stays && !fails_anyway(in) ? decide_by_fit(in) : verdict;
}

bool txnode_routes_as_read(const struct txnode_in *in, enum txnode verdict)
{
    return verdict == TXNODE_LEND ||
           (verdict == TXNODE_REPLICA && (!in->confined || !(in->each & ~(unsigned)CLASS_READ)));
}
