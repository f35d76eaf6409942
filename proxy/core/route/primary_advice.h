/* Why a statement ran on the primary, and what would change that: the last columns of SHOW STATEMENTS.
 * Pure. */
#ifndef TANIST_CORE_PRIMARY_ADVICE_H
#define TANIST_CORE_PRIMARY_ADVICE_H

#include <stdint.h>

#include "proxy/core/sql/classify.h"
#include "gate_history.h"

/* What, beside its own text, can keep a read on the primary. */
enum primary_context {
    /* None of the others: if a read is routed as a write, its batch is the cause. */
    PRIMARY_BATCH = 0,
    PRIMARY_TRANSACTION,
    PRIMARY_SERIALIZABLE,
    PRIMARY_PINNED,
    PRIMARY_SESSION_MODE,
    /* A replica has refused this text as a write. */
    PRIMARY_LEARNED,
    /* transaction_reads = replica would lend the read. */
    PRIMARY_UNWRITTEN,
    /* A READ ONLY transaction has begun on the primary, or has moved there. */
    PRIMARY_READ_ONLY,
    PRIMARY_CONTEXT_NR
};

/* The facts about one call. */
struct primary_call {
    /* enum route_reason */
    uint8_t route;
    /* enum classify_reason of the statement; REASON_NONE also if a hint made it a read. */
    uint8_t cls;
    /* enum primary_context */
    uint8_t context;
    /* enum pin */
    uint8_t pin;
    /* The result of primary_is_required. */
    bool required;
    /* enum loan_refusal */
    uint8_t refusal;
};

struct primary_advice {
    /* A token of SHOW ROUTES, and one sentence. Neither is NULL. */
    const char *reason, *advice;
    /* The class or the context, and the name or pin behind it. NULL: the reason says it all. */
    const char *cause, *token;
    /* Why a transaction has not lent the read, or NULL. */
    const char *not_lent;
};

/* Returns true if the classification's token is a name. Other tokens may be values, which
 * SHOW STATEMENTS must not reveal. */
bool primary_token_is_name(const struct classification *k);

/* Returns true if the statement may write, lock, or use the state of its session or server, or
 * reaches code that cannot be read. No advice then suggests declaring it a read. */
bool primary_is_required(const struct classification *k);

/* Returns true if the context, and not the route, explains why a read ran on the primary. */
bool primary_context_decides(const struct primary_call *call);

/* token: the last one that primary_token_is_name accepted, or "". The result borrows it. */
struct primary_advice primary_advice(const struct primary_call *call, const char *token);

#endif
