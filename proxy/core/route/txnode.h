/* The places of a transaction, and the decision where each of its batches runs. Pure.
 *
 * A transaction has one backend, which is on the primary unless it reads one snapshot or its session
 * is confined to replicas. Its now(), locks, cursors and status are that backend's. A *lent* read
 * runs on a replica in a short transaction of its own, behind the local settings (txlocal.h).
 *
 *   NONE -> OPENING or DEFERRED -> (STARTING ->) PRIMARY <-> PARKED
 *                          '-----> REPLICA
 *
 * A transaction that has only read can return to DEFERRED, and begin again on another backend. */
#ifndef TANIST_CORE_TXNODE_H
#define TANIST_CORE_TXNODE_H

#include "proxy/core/sql/classify.h"
#include "route.h"

enum txn_place {
    TXN_NONE = 0,
    /* The client's own BEGIN is in the current batch. */
    TXN_OPENING,
    /* The transaction has no backend. The first batch that needs one takes the BEGIN there. */
    TXN_DEFERRED,
    /* The BEGIN goes to the primary without a request of the client. */
    TXN_STARTING,
    TXN_PRIMARY,
    /* The connection to the primary is set aside while a batch is routed or lent. */
    TXN_PARKED,
    TXN_REPLICA,
    TXN_PLACE_NR
};

/* What the transaction has done. Each value includes those before it. */
enum txn_progress {
    TXN_UNREAD = 0,
    /* A statement may have taken a snapshot, as a Parse and set_config() do. */
    TXN_SNAPSHOT,
    /* A query has run, so now() must not become later. */
    TXN_QUERIED,
    /* A READ ONLY transaction has been without a backend since a query, so now() would be late. */
    TXN_TIME_LOST
};

/* Which reads a transaction can lend. */
enum txn_lending {
    LENDS_NOTHING = 0,
    /* Expensive reads, whose answers count only if they equal the primary's (gate.h). */
    LENDS_GATED,
    /* All reads, each as fresh as one outside of a transaction. */
    LENDS_FRESH
};

/* Returns true if the edge table allows that change of place. */
bool txn_place_leads_to(enum txn_place from, enum txn_place to);
/* Returns true if the next server connection that is linked lacks the transaction's BEGIN. */
bool txn_place_owes_begin(enum txn_place place);
/* Returns the name for the log. */
const char *txn_place_name(enum txn_place place);

struct txnode_in {
    enum txn_place place;
    enum txn_progress progress;
    enum txn_lending lending;
    bool read_only, failed;
    /* The first snapshot lasts to the end. */
    bool lasting;
    /* The BEGIN and the local statements make all of the transaction's state again. */
    bool repeatable;
    /* The session may use no primary (route = replica). */
    bool confined;
    /* The transaction has local settings, perhaps search_path. */
    bool local;
    /* The primary takes statements now. */
    bool has_primary;
    /* A transaction that has no backend yet should not get one on a replica. */
    bool avoids_replica;
    /* A later statement may need the primary, where a lasting snapshot cannot follow. */
    bool may_need_primary;
    /* The parked connection takes no statements, or is about to be closed. */
    bool parked_unusable;
    /* The backend's connection is linked, and the batch is past the point where it could be lent. */
    bool linked;

    /* The batch: enum class_bits of its first statement, and of each that is not a local one. */
    unsigned first, each;
    /* enum classify_touch: what the same statements may change, and what the transaction has. */
    unsigned changes, touches;
    /* enum classify_fact and enum batch_fact */
    unsigned facts;
    /* The batch has local statements. */
    bool sets;
    /* The batch needs nothing of earlier ones and leaves nothing (session/lendable.h), and no replica
     * has declined it. */
    bool lendable;
    /* The batch is a read that is worth a gate. */
    bool expensive;
    /* The batch takes a new snapshot on the replica of TXN_REPLICA. */
    bool takes_snapshot;
    /* How that replica suits the batch, and whether the batch may wait for it: see txnode_needs_fit. */
    enum route_fit fit;
    enum txnode_wait { TXNODE_MAY_WAIT = 0, TXNODE_WAITED } wait;
};

enum txnode {
    /* The batch runs on the transaction's backend on the primary, which begins now if need be. A
     * backend on a replica is given up for that. */
    TXNODE_PRIMARY = 1,
    TXNODE_LEND,
    TXNODE_GATE,
    /* The transaction gets a backend on a replica, and the batch runs there. */
    TXNODE_REPLICA,
    /* The batch runs on the linked connection, wherever that is. */
    TXNODE_STAY,
    /* The batch waits until the transaction's replica is fresh enough. */
    TXNODE_WAIT,
    /* The transaction gives up that backend or its parked one, and the batch is decided anew. */
    TXNODE_RESTART,
    TXNODE_REFUSE
};

/* Returns true if the decision depends on in->fit and in->wait, which the caller must then fill. */
bool txnode_needs_fit(const struct txnode_in *in);
/* Decides where a batch of an open transaction runs. */
enum txnode txnode_decide(const struct txnode_in *in);
/* Returns true if a batch without a linked connection is routed as a read after that verdict. */
bool txnode_routes_as_read(const struct txnode_in *in, enum txnode verdict);

/* Returns true if the transaction could give up its backend ahead of the batch, and begin again. */
bool txnode_can_restart(const struct txnode_in *in);

#endif
