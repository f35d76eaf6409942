/* What it means for a client that its server is gone. Pure. doc/failover.md has the cases for users. */
#ifndef TANIST_CORE_LOSS_H
#define TANIST_CORE_LOSS_H

#include <stdint.h>

#include "proxy/core/sql/classify.h"

struct batch;

/* A batch that was lost so often in a row may be what ends its servers. */
enum { LOSS_RUNS_MAX = 3 };

/* No rollback undoes these changes of a session. Nor does it undo a PREPARE or an advisory lock. */
enum { LOSS_SURVIVES_ROLLBACK = TOUCH_LOAD | TOUCH_SEED | TOUCH_FUNCTION };

/* Which answers the client has not received yet. Each value includes those before it. */
enum loss_owes {
    OWES_READY = 1,
    /* The end of a Query's answer. All its CommandComplete messages may have arrived. */
    OWES_QUERY,
    /* Answers to extended-protocol messages that tanist can synthesize for a command without
     * rows. */
    OWES_COMMAND,
    OWES_MORE
};

struct loss {
    const struct batch *batch;
    enum loss_owes owes;
    uint8_t tx;    /* the status last sent to the client: I, T or E */
    uint8_t runs;  /* so often the batch has run again */
    bool implicit; /* tx is T without a BEGIN, so the transaction ends with the next Sync */
    bool deferred; /* the transaction can begin again on another server */
    bool retained; /* the batch's bytes are still there */
    bool on_replica;
    /* The batch may be the cause of its servers' crashes (crashes.h). */
    bool crashes;
    /* The server had answered everything; only ReadyForQuery was kept back. */
    bool answered;
    bool aborted; /* the server said FATAL before it completed anything */
    /* enum classify_touch: what the transaction may have changed in the session, if the server was
     * not asked about that yet. Those changes are gone with the server. */
    unsigned changes;
    /* A PREPARE is among them. */
    bool prepared;
};

enum loss_verdict {
    LOSS_NOTHING = 1, /* the client need not know */
    LOSS_DONE,        /* only ReadyForQuery is missing */
    LOSS_AGAIN,       /* the batch runs again, unseen */
    LOSS_ABORTED,     /* certainly not committed; the client is in no transaction now */
    LOSS_TRANSACTION, /* the same, but it stays in a failed one */
    LOSS_IN_DOUBT,    /* it may be committed (doubt.h) */
    /* The client may rely on session state that is gone, and must be disconnected. */
    LOSS_SESSION,
    /* The batch only rolls back, and the loss of the server has had that effect. tanist synthesizes
     * its answers. */
    LOSS_ROLLED_BACK
};

enum loss_verdict loss_judge(const struct loss *l);

/* Returns true if the client has got an error for the batch, so that it must not get another. */
bool loss_is_reported(const struct batch *b);

/* Is the batch answered and over as a transaction, but for ReadyForQuery? CommandComplete proves that of a Query and of
 * COMMIT. Other extended requests commit later, at Sync. */
bool loss_batch_done(const struct batch *b, uint8_t tx);

#endif
