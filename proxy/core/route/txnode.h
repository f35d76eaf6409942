/* The places of a transaction, and the decision whether it stays on its replica. Pure.
 *
 * A transaction moves by a rollback and a new BEGIN on another node. Each statement of READ
 * COMMITTED has a snapshot of its own, and settings and savepoints are made again (txlocal.h). Three
 * things cannot move: a snapshot that lasts, a cursor, and the value of now(). A batch that needs
 * one of them and another node is refused, and the client's retry begins on the primary.
 *
 *   NONE -> DEFERRED or OPENING -> MOVABLE (BOUND) -> TIED
 *              |     ^--------------'   |
 *              v                        v
 *           PRIMARY <-------------- MOVING (MOVING_IDLE)
 */
#ifndef TANIST_CORE_TXNODE_H
#define TANIST_CORE_TXNODE_H

#include <stdbool.h>

#include "proxy/core/sql/classify.h"
#include "route.h"

enum txn_place {
    TXN_NONE = 0,
    /* The client's own BEGIN is in the current batch. */
    TXN_OPENING,
    /* The BEGIN was answered. The next batch takes it to any node. */
    TXN_DEFERRED,
    /* The transaction is on a replica, and has left nothing there. */
    TXN_MOVABLE,
    /* The same, but the unnamed portal is bound and waits for its Execute. */
    TXN_BOUND,
    /* The transaction has state on its replica that a new BEGIN would not make again. */
    TXN_TIED,
    /* The next batch takes the BEGIN to the primary. */
    TXN_MOVING,
    /* The BEGIN goes to the primary without a request of the client. */
    TXN_MOVING_IDLE,
    TXN_PRIMARY,
    TXN_PLACE_NR
};

/* What the transaction has done on replicas. Each value includes those before it. */
enum txn_progress {
    TXN_UNREAD = 0,
    /* A statement may have taken a snapshot, as a Parse and set_config() do. */
    TXN_SNAPSHOT,
    /* A query has run, so now() must not become later. */
    TXN_QUERIED,
    /* The client has seen now(), and will probably ask again. */
    TXN_TIME_SHOWN,
    /* A READ ONLY transaction has moved after a query, so its server's now() is too late. */
    TXN_TIME_LOST
};

/* Returns true if the edge table allows that change of place. */
bool txn_place_leads_to(enum txn_place from, enum txn_place to);
/* Returns true if no server has confirmed the BEGIN that the client was told of. */
bool txn_place_owes_begin(enum txn_place place);
/* Returns the name for the log. */
const char *txn_place_name(enum txn_place place);

enum txnode_event {
    /* A batch is about to be sent. */
    TXNODE_BATCH = 0,
    /* The client is idle, and its replica connection is wanted. */
    TXNODE_IDLE,
    /* The replica is lost, or has refused the batch. */
    TXNODE_LOST
};

/* How long the batch has waited for its replica: too long if it can move, or too long for any. */
enum txnode_waited { TXNODE_PATIENT = 0, TXNODE_WAITED_SHORT, TXNODE_WAITED_LONG };

struct txnode_in {
    enum txnode_event event;
    enum txn_place place;
    enum txn_progress progress;
    bool read_only, failed;
    /* The first snapshot lasts to the end. */
    bool lasting;
    /* The session is pinned, the BEGIN is not kept, or a sent part of the batch has tied it. */
    bool pinned;
    /* The session may use no primary (route = replica). */
    bool confined;
    /* Commits of other sessions, or the passing of time, can make a replica too old. */
    bool may_go_stale;
    /* The transaction has local settings, perhaps search_path. */
    bool local;

    /* The batch: enum class_bits as in struct classification, without its local statements. */
    unsigned each, first;
    /* enum classify_touch */
    unsigned touches;
    /* enum classify_fact and enum batch_fact */
    unsigned facts;
    /* Why the first statement that is no read is none. */
    enum classify_reason reason;
    enum route_fit fit;
    enum txnode_waited waited;
};

enum txnode {
    /* The batch runs where the transaction is. Without a node yet, a replica will do. */
    TXNODE_STAY = 1,
    /* The same, and the batch ties the transaction. */
    TXNODE_STAY_TIED,
    /* The batch waits until the replica is fresh enough. */
    TXNODE_WAIT,
    /* The transaction begins again on any node that may serve it. */
    TXNODE_REROUTE,
    /* The transaction begins again on the primary. */
    TXNODE_MOVE,
    TXNODE_REFUSE
};

/* Decides about an open transaction. Events other than a batch give STAY, REROUTE or REFUSE. */
enum txnode txnode_decide(const struct txnode_in *in);

#endif
