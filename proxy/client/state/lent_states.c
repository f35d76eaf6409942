#include "lent_states.h"

#include "replication/base/bug.h"
#include "client.h"

enum lent_state {
    /* The batch is not a lent read, and runs on the session's own connection. */
    LENT_NOT = 0,
    /* The gate, a query that takes the read's snapshot, runs on the primary. */
    LENT_AT_GATE,
    /* The connection to the primary is parked, and the batch is not routed yet. */
    LENT_PARKED,
    /* The read is lent, and waits for a replica, for a connection to it, or for that connection's
     * setup. */
    LENT_WAITING,
    /* The read was sent to a replica. There is one state for each form of enum session_loan. */
    LENT_SENT_BARE,
    LENT_SENT_BLOCK,
    LENT_SENT_GATED,
    LENT_NR
};

/* Each condition is one bit. The bits have the order of field_names. */
enum {
    LINKED = 1,
    ON_REPLICA = 2,
    DEFERRED = 4,
    PASSED_GATE = 8,
    PROOF_OWED = 16,
    UNCONFIRMED = 32,
    GATES = 64,
    HELD_WHOLE = 128,
    WAS_HELD = 256,
    LISTS_LOCKS = 512,
    OF_LOAN = HELD_WHOLE | WAS_HELD | LISTS_LOCKS
};

static const char *const field_names[] = {"session.server",
                                          "on_replica",
                                          "session.deferred",
                                          "txn.request == REQUEST_GATED",
                                          "reads.proof == PROOF_DEFERRED",
                                          "batch.confirmation",
                                          "batch.gates",
                                          "batch.held_whole",
                                          "batch.was_held",
                                          "batch.lists_locks"};

/* The conditions that are always true, and never true, in each state. Any other condition may have
 * either value. A lent read needs no parked connection, because its transaction may go on without a
 * backend. */
/* clang-format off */
static const struct {
    const char *name;
    unsigned always, never;
} states[LENT_NR] = {
    [LENT_NOT]        = {"not lent",     0,                                         OF_LOAN},
    [LENT_AT_GATE]    = {"at the gate",  LINKED,                                    OF_LOAN | ON_REPLICA | UNCONFIRMED | PASSED_GATE},
    [LENT_PARKED]     = {"parked",       DEFERRED,                                  LINKED},
    [LENT_WAITING]    = {"waiting",      DEFERRED,                                  GATES},
    [LENT_SENT_BARE]  = {"sent bare",    LINKED | ON_REPLICA | DEFERRED,            GATES | PASSED_GATE | LISTS_LOCKS},
    [LENT_SENT_BLOCK] = {"sent in block", LINKED | ON_REPLICA | DEFERRED,           GATES | PASSED_GATE},
    [LENT_SENT_GATED] = {"sent gated",   LINKED | ON_REPLICA | DEFERRED | WAS_HELD, GATES | PASSED_GATE | PROOF_OWED},
};
/* clang-format on */

static enum lent_state state_of(const struct client *c)
{
    const struct session *ss = &c->session;
    if (!ss->loan)
        return ss->parked ? LENT_PARKED : ss->server && c->batch->gates ? LENT_AT_GATE : LENT_NOT;
    if (!ss->server || !batch_opened(c->batch))
        return LENT_WAITING;
    return ss->loan == LOAN_BARE    ? LENT_SENT_BARE
           : ss->loan == LOAN_BLOCK ? LENT_SENT_BLOCK
                                    : LENT_SENT_GATED;
}

/* Returns the conditions that hold for the client, as bits. The batch's fields count only while it
 * has a server connection, because they are set when it gets one. */
static unsigned conditions_of(const struct client *c)
{
    const struct batch *b = c->batch;
    const unsigned of_transaction = (c->session.deferred ? DEFERRED : 0U) |
                                    (c->txn.request == REQUEST_GATED ? PASSED_GATE : 0U);
    if (!c->session.server)
        return of_transaction;
    return of_transaction | LINKED | (c->on_replica ? ON_REPLICA : 0U) |
           (c->reads.proof == PROOF_DEFERRED ? PROOF_OWED : 0U) |
           (b->confirmation != BATCH_CONFIRMED ? UNCONFIRMED : 0U) | (b->gates ? GATES : 0U) |
           (b->held_whole ? HELD_WHOLE : 0U) | (b->was_held ? WAS_HELD : 0U) |
           (b->lists_locks ? LISTS_LOCKS : 0U);
}

bool lent_states_violated(const struct client *c, struct lent_violation *out)
{
    BUG_ON(!c->batch);
    const enum lent_state state = state_of(c);
    const unsigned set = conditions_of(c);
    const unsigned always = states[state].always | (set & HELD_WHOLE ? WAS_HELD : 0U);
    const unsigned wrong = (always & ~set) | (states[state].never & set);
    if (LIKELY(wrong == 0))
        return false;
    const int first = __builtin_ctz(wrong);
    *out = (struct lent_violation){states[state].name, field_names[first], set >> first & 1};
    return true;
}
