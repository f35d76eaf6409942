#include "txnode.h"

#include "replication/base/bug.h"
#include "replication/base/sm.h"
#include "proxy/core/session/batch.h"
#include "proxy/core/sql/classify.h"

static const unsigned ENDS = CLASS_TX_COMMIT | CLASS_TX_ROLLBACK;

#define TO(name)   SM_TO(TXN_##name)
#define ON_REPLICA (TO(MOVABLE) | TO(BOUND) | TO(TIED))

/* Every place also leads to itself and to NONE. */
static const struct {
    const char *name;
    bool owes_begin;
    uint64_t edges;
} places[TXN_PLACE_NR] = {
    [TXN_NONE] = {"none", false, TO(OPENING) | TO(DEFERRED) | TO(TIED) | TO(PRIMARY)},
    [TXN_OPENING] = {"opening", false, ON_REPLICA | TO(MOVING) | TO(PRIMARY)},
    [TXN_DEFERRED] = {"deferred", true, ON_REPLICA | TO(MOVING) | TO(MOVING_IDLE) | TO(PRIMARY)},
    [TXN_MOVABLE] = {"movable", false, ON_REPLICA | TO(DEFERRED) | TO(MOVING)},
    [TXN_BOUND] = {"bound", false, ON_REPLICA | TO(DEFERRED) | TO(MOVING)},
    /* A tie ends with a chain, or with a batch that begins with ROLLBACK. */
    [TXN_TIED] = {"tied", false, TO(MOVABLE) | TO(DEFERRED) | TO(MOVING)},
    /* The session may have set tanist.route = replica meanwhile. */
    [TXN_MOVING] = {"moving", true, ON_REPLICA | TO(MOVING_IDLE) | TO(PRIMARY)},
    [TXN_MOVING_IDLE] = {"moving-idle", true, TO(MOVABLE) | TO(MOVING) | TO(PRIMARY)},
    /* Only transaction_replay leaves the primary. */
    [TXN_PRIMARY] = {"primary", false, TO(MOVING)},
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

/* A transaction that may write gives up its now() by transaction_reads = replica. */
static bool must_keep_time(const struct txnode_in *in)
{
    return in->read_only && in->progress >= TXN_QUERIED && !(in->first & ENDS);
}

/* A write that comes first fails before it shows anything. */
static bool needs_old_time(const struct txnode_in *in)
{
    return must_keep_time(in) && (in->facts & FACT_TELLS_TIME) && !(in->first & CLASS_WRITE);
}

static bool can_begin_again(const struct txnode_in *in)
{
    /* A COMMIT that has nothing to keep is as good as a ROLLBACK. */
    const bool undone = in->first & (in->failed || !in->touches ? ENDS : CLASS_TX_ROLLBACK);
    if (in->pinned || (in->place == TXN_TIED && !undone))
        return false;
    if (in->lasting && in->progress >= TXN_SNAPSHOT && !(in->first & ENDS))
        return false;
    return !needs_old_time(in);
}

/* The transaction should be able to move at any time: to write, or to a fresher node. */
static bool is_mobile(const struct txnode_in *in)
{
    return !in->read_only || (in->may_go_stale && !in->lasting);
}

/* Every node answers the batch alike, and it leaves nothing that a new BEGIN would not make. */
static bool is_plain(const struct txnode_in *in)
{
    const bool is_first =
        (in->place == TXN_OPENING || in->place == TXN_DEFERRED) && in->progress < TXN_QUERIED;
    if (in->each & ~(CLASS_READ | ENDS))
        return false;
    /* The abort may have forgotten READ ONLY. */
    if (in->failed && (in->facts & BATCH_CHAINS))
        return false;
    /* The primary is the one node that a transaction never has to leave. */
    if ((in->facts & FACT_TELLS_TIME) && is_mobile(in) && (!in->read_only || is_first))
        return false;
    /* The text was classified for the session's search_path. */
    return !(in->local && (in->facts & FACT_BY_PATH));
}

/* Would a replica answer it as the primary would, or fail where we can tell? */
static bool is_alike(const struct txnode_in *in)
{
    const unsigned harmless = TOUCH_SETTINGS | TOUCH_LOCAL | TOUCH_PREPARED | TOUCH_EXECUTE |
                              TOUCH_TEMP; /* which READ ONLY refuses */
    if ((in->facts & FACT_NODAL) || (in->touches & ~harmless))
        return false;
    /* What comes behind its end would be on the wrong node; PREPARE TRANSACTION is both. */
    return !(in->each & ENDS) || !(in->each & ~(CLASS_READ | CLASS_TX_SAVEPOINT | ENDS));
}

/* Programs ask for now() far more often than for what only the primary has. So a tie is the lesser
 * risk for the statements that are usual in a READ ONLY transaction. */
static bool prefers_tie(const struct txnode_in *in)
{
    if (!must_keep_time(in) || in->progress == TXN_TIME_LOST ||
        (in->each & (CLASS_WRITE | CLASS_TX_BEGIN | ENDS)))
        return false;
    if (in->reason == REASON_NONE)
        return in->progress == TXN_TIME_SHOWN || (in->facts & (BATCH_FETCHES | FACT_BY_PATH));
    return in->reason == REASON_VOLATILE_FUNCTION || in->reason == REASON_OPERATOR ||
           in->reason == REASON_SESSION || in->reason == REASON_CURSOR ||
           in->reason == REASON_TRANSACTION;
}

static enum txnode decide_by_text(const struct txnode_in *in)
{
    const bool plain = is_plain(in);
    if (plain && !(in->facts & (BATCH_PORTALS | BATCH_FETCHES)))
        return TXNODE_STAY;
    /* Large results are read with a row limit, and belong on a replica. */
    if (in->confined || (plain && (in->facts & BATCH_FETCHES) && !is_mobile(in)))
        return TXNODE_STAY_TIED;
    if (!can_begin_again(in))
        return plain || is_alike(in) ? TXNODE_STAY_TIED : TXNODE_REFUSE;
    return prefers_tie(in) && is_alike(in) ? TXNODE_STAY_TIED : TXNODE_MOVE;
}

/* stay: the decision for a replica that fits. */
static enum txnode decide_by_fit(const struct txnode_in *in, enum txnode stay)
{
    const bool loses_time = must_keep_time(in) && in->progress != TXN_TIME_LOST;
    if (in->fit == FIT_SERVES)
        return stay;
    if (in->fit == FIT_PENDING)
        return TXNODE_WAIT;
    if (in->confined || !can_begin_again(in)) {
        if (in->fit == FIT_BEHIND)
            return in->waited == TXNODE_WAITED_LONG ? TXNODE_REFUSE : TXNODE_WAIT;
        return in->fit == FIT_NOT_PRIMARY ? TXNODE_REFUSE : stay;
    }
    if (!loses_time)
        return TXNODE_REROUTE;
    if ((in->fit == FIT_BEHIND || in->fit == FIT_LAGS) && in->waited == TXNODE_PATIENT)
        return TXNODE_WAIT;
    if (in->fit == FIT_UNWANTED)
        return in->progress == TXN_TIME_SHOWN ? stay : TXNODE_REROUTE;
    return TXNODE_REROUTE;
}

enum txnode txnode_decide(const struct txnode_in *in)
{
    if (in->event == TXNODE_LOST)
        return in->place != TXN_PRIMARY && can_begin_again(in) ? TXNODE_REROUTE : TXNODE_REFUSE;
    if (in->event == TXNODE_IDLE) {
        const bool free = in->place == TXN_MOVABLE && !in->read_only && !in->failed;
        return free && !in->confined && can_begin_again(in) ? TXNODE_REROUTE : TXNODE_STAY;
    }
    /* Such a batch fails at its first statement, on every node. */
    const bool fails = in->failed && !(in->first & CLASS_TX);
    if (!fails && in->progress == TXN_TIME_LOST && needs_old_time(in))
        return TXNODE_REFUSE;
    if (in->place == TXN_MOVING || in->place == TXN_MOVING_IDLE)
        return TXNODE_MOVE;
    if (fails || in->place == TXN_PRIMARY)
        return TXNODE_STAY;
    const enum txnode verdict = decide_by_text(in);
    return verdict == TXNODE_STAY || verdict == TXNODE_STAY_TIED ? decide_by_fit(in, verdict)
                                                                 : verdict;
}
