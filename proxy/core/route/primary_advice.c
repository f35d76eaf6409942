#include "primary_advice.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/look.h"
#include "route.h"

static const char NOTHING[] = "Nothing to change: only the primary can run it.";
/* Advice that makes tanist trust the user says what a mistake costs. */
#define ONLY_READS "reads only tables and takes no lock"
#define OR_WRONG   "; otherwise that gives wrong answers."
static const char DECLARE_STABLE[] =
    "If the function " ONLY_READS ", declare it STABLE or list it in read_functions" OR_WRONG;
static const char USE_HINT[] =
    "If the statement " ONLY_READS ", add the hint /* tanist: replica */" OR_WRONG;
static const char REDUCE_LAG[] = "Reduce the replicas' lag, or raise freshness_wait above it.";

/* A class without a row gets USE_HINT. */
static const struct {
    const char *advice;
    bool has_name;
} by_class[REASON_NR] = {
    [REASON_DML] = {NOTHING, false},
    [REASON_LOCKING] = {"If the rows need no lock, remove FOR UPDATE or FOR SHARE" OR_WRONG, false},
    [REASON_INTO] = {NOTHING, false},
    [REASON_VOLATILE_FUNCTION] = {DECLARE_STABLE, true},
    [REASON_UNKNOWN_FUNCTION] =
        {"Check that the function exists. A new one is known after a moment.", true},
    [REASON_OPERATOR] = {"If the operator " ONLY_READS ", declare its function STABLE" OR_WRONG,
                         true},
    [REASON_HIDDEN] = {"If the function of a cast or operator class " ONLY_READS
                       ", declare it STABLE" OR_WRONG,
                       false},
    [REASON_PRIMARY_RELATION] = {"Make an unlogged table LOGGED. Sequences, statistics and views "
                                 "with volatile functions stay on the primary.",
                                 true},
    [REASON_TEMP] = {"Use a WITH query instead of the temporary object.", false},
    [REASON_COPY] = {NOTHING, false},
    [REASON_UTILITY] = {NOTHING, false},
    [REASON_TRANSACTION] = {"If the transaction only reads, begin it READ ONLY.", false},
    [REASON_SESSION] = {"Give settings in the connection string or with ALTER ROLE instead of SET.",
                        false},
    [REASON_CURSOR] = {"Use the cursor in a READ ONLY transaction at REPEATABLE READ. Its later "
                       "answers then lack what has been committed since its first.",
                       false},
    [REASON_PREPARED] = {"Use the driver's prepared statements instead of PREPARE and EXECUTE.",
                         false},
    [REASON_NO_CATALOG] =
        {"Nothing to change, unless it lasts: then check the log for catalog errors.", false},
};

static const struct {
    const char *cause, *advice;
} by_context[PRIMARY_CONTEXT_NR] = {
    [PRIMARY_BATCH] = {"batch",
                       "If the read need not share their transaction, send it apart from the "
                       "statements that need the primary" OR_WRONG},
    [PRIMARY_TRANSACTION] = {"in-transaction", "If the read need not share this transaction, run "
                                               "it in a READ ONLY one or outside of any" OR_WRONG},
    [PRIMARY_UNWRITTEN] = {"in-transaction",
                           "If the transaction never writes, begin it READ ONLY. transaction_reads "
                           "= replica would also move this read, but can change answers."},
    [PRIMARY_READ_ONLY] =
        {"in-transaction",
         "A READ ONLY transaction runs now(), cursors and all behind a SET or a lock on "
         "the primary. Pass the time as a parameter, or use SET LOCAL."},
    [PRIMARY_SERIALIZABLE] =
        {"serializable", "Replicas refuse SERIALIZABLE. If the transaction tolerates serialization "
                         "anomalies, use REPEATABLE READ" OR_WRONG},
    [PRIMARY_PINNED] = {"pinned",
                        "Release what pins the session (SHOW PINS) when it is no longer needed."},
    [PRIMARY_SESSION_MODE] =
        {"session-mode",
         "If no extension keeps state in the backend, set pool_mode = transaction" OR_WRONG},
    [PRIMARY_LEARNED] =
        {"learned", "A replica refused it as a write. Declare the function that writes VOLATILE."},
};

/* A reason without a row gets a pointer to EXPLAIN ROUTE. */
static const char *const by_route[RR_NR] = {
    [RR_FORCED_PRIMARY] =
        "If a replica is fresh enough for the read, remove the listener's route, the rule, the "
        "setting or the hint that asks for the primary" OR_WRONG,
    [RR_SPLIT_OFF] = "Set read_write_split = on.",
    [RR_DIRTY] = REDUCE_LAG,
    [RR_FLOOR] = REDUCE_LAG,
    [RR_OPEN] = REDUCE_LAG,
    [RR_NEW] = "Raise min_pool_size, so that replicas have connections ready.",
    [RR_BOUND] = "Reduce the replicas' lag, or raise max_lag if the read may be older" OR_WRONG,
    [RR_BACK] = "Check why commits wait on the primary, or raise monotonic_wait.",
    [RR_NO_REPLICA] = "Check SHOW LAG: it says why each replica is not eligible.",
    [RR_SHARE] = "Lower primary_weight.",
    [RR_FULL] = "Raise max_in_flight of the replicas, or add one.",
    [RR_RETRY] =
        "Check the replicas' logs. hot_standby_feedback = on prevents most recovery conflicts.",
    [RR_LOCKED] = "Keep transactions with DDL short, and set lock_timeout in them.",
    [RR_RECENT] = "Reduce the replicas' lag, or raise freshness_wait above it. Use consistency "
                  "session if the read may miss other sessions' commits" OR_WRONG,
    [RR_POSITION] = "Check the primary's load, the network to it, and wal_stream in SHOW CLUSTERS.",
};

bool primary_token_is_name(const struct classification *k)
{
    BUG_ON((unsigned)k->reason >= REASON_NR);
    const struct slice t = k->token;
    return by_class[k->reason].has_name && t.n > 0 && t.p[0] != '$' &&
           !(t.p[0] >= '0' && t.p[0] <= '9') && !memchr(t.p, '\'', t.n);
}

bool primary_is_required(const struct classification *k)
{
    return (k->facts & (FACT_LOCKS | FACT_NODAL)) || (k->touches & TOUCH_SEQUENCE);
}

bool primary_context_decides(const struct primary_call *call)
{
    return call->route == RR_WRITE || call->route == RR_GOES_ON ||
           call->context == PRIMARY_SESSION_MODE;
}

struct primary_advice primary_advice(const struct primary_call *call, const char *token)
{
    BUG_ON(call->route >= RR_NR);
    BUG_ON(call->cls >= REASON_NR);
    BUG_ON(call->context >= PRIMARY_CONTEXT_NR);
    struct primary_advice a = {.reason = route_reason_token((enum route_reason)call->route)};
    /* What is no read needs the primary, whatever else would have sent it there. */
    if (call->cls != REASON_NONE) {
        a.reason = route_reason_token(RR_WRITE);
        a.cause = classify_reason_name((enum classify_reason)call->cls);
        a.token = by_class[call->cls].has_name && *token ? token : NULL;
        a.advice = by_class[call->cls].advice ? by_class[call->cls].advice : USE_HINT;
        if (call->required && strstr(a.advice, ONLY_READS))
            a.advice = NOTHING;
    } else if (primary_context_decides(call)) {
        a.cause = by_context[call->context].cause;
        a.token = call->context == PRIMARY_PINNED ? pin_name((enum pin)call->pin) : NULL;
        a.advice = by_context[call->context].advice;
    } else {
        a.advice = by_route[call->route] ? by_route[call->route]
                                         : "Run EXPLAIN ROUTE with this statement for details.";
    }
    return a;
}
