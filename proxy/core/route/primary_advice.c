#include "primary_advice.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/core/session/look.h"
#include "proxy/core/sql/catalog_names.h"
#include "proxy/core/sql/sqllex.h"
#include "route.h"

static const char NOTHING[] = "Nothing to change: only the primary can run it.";
static const char UNPROVEN[] =
    "Nothing to change: the statement may write, lock, or use the state of its session or server.";
/* Such advice is given only if the code shows nothing against it. It says what a mistake costs, and what else changes. */
#define ONLY_READS "reads only tables and takes no lock"
#define OR_WRONG   "; otherwise that gives wrong answers."
#define ALL_CALLS \
    " STABLE affects every caller: PostgreSQL may then reuse a result within a statement."
static const char DECLARE_STABLE[] =
    "If the function " ONLY_READS
    ", declare it STABLE or list it in read_functions" OR_WRONG ALL_CALLS
    " The list affects that name in every schema and database.";
static const char REDUCE_LAG[] =
    "Reduce the replicas' lag, or raise freshness_wait above it, which lets reads wait longer.";

/* A class without a row gets UNPROVEN. */
static const struct {
    const char *advice;
    bool has_name;
} by_class[REASON_NR] = {
    [REASON_DML] = {NOTHING, false},
    [REASON_LOCKING] =
        {"Nothing to change: only the primary can lock rows FOR UPDATE or FOR SHARE.", false},
    [REASON_INTO] = {NOTHING, false},
    [REASON_VOLATILE_FUNCTION] = {DECLARE_STABLE, true},
    [REASON_UNKNOWN_FUNCTION] =
        {"Check that the function exists. A new one is known after a moment.", true},
    [REASON_OPERATOR] = {"If the operator " ONLY_READS
                         ", declare its function STABLE" OR_WRONG ALL_CALLS,
                         true},
    [REASON_HIDDEN] = {"If the function of a cast or operator class " ONLY_READS
                       ", declare it STABLE" OR_WRONG ALL_CALLS,
                       false},
    [REASON_PRIMARY_RELATION] = {"Make an unlogged table LOGGED, which makes its writes slower. "
                                 "Sequences, statistics and views "
                                 "with volatile functions stay on the primary.",
                                 true},
    [REASON_TEMP] = {"Use a WITH query instead of the temporary object.", false},
    [REASON_COPY] = {NOTHING, false},
    [REASON_UTILITY] = {NOTHING, false},
    [REASON_TRANSACTION] =
        {"If the transaction only reads, begin it READ ONLY. A write in it then fails.", false},
    [REASON_CURSOR] =
        {"Nothing to change: a cursor uses a replica only if its whole transaction runs there.",
         false},
    [REASON_PREPARED] = {"Use the driver's prepared statements instead of PREPARE and EXECUTE.",
                         false},
    [REASON_NO_CATALOG] =
        {"Nothing to change, unless it lasts: then check the log for catalog errors.", false},
};

#define BEGIN_READ_ONLY "If the transaction never writes, begin it READ ONLY."
#define OR_SETTING                                                                             \
    " transaction_reads = replica would also move this read, but can change answers in every " \
    "transaction: now() is then later than the first reads, which are only as fresh as the "   \
    "consistency level."
#define WITH_SETTING(text) text, text OR_SETTING

/* `movable` is the advice for PRIMARY_UNWRITTEN, if that setting overcomes the refusal. */
static const struct {
    const char *name, *advice, *movable;
} by_refusal[REFUSAL_NR] = {
    [REFUSAL_AFTER_WRITE] = {"after-write",
                             "The read follows a write, a lock or a SET, and may depend on it. If "
                             "it does not, run it before that or outside of the transaction.",
                             NULL},
    [REFUSAL_TIME] = {"now",
                      "Only the primary has the transaction's now(). Pass the time as a parameter.",
                      NULL},
    [REFUSAL_CHEAP] =
        {"cheap",
         WITH_SETTING("The read costs the primary less than its loan would. " BEGIN_READ_ONLY)},
    [REFUSAL_NEW] = {"first-calls",
                     WITH_SETTING(
                         "Each worker first times four calls on the primary. " BEGIN_READ_ONLY)},
    [REFUSAL_LARGE] =
        {"large-answer",
         WITH_SETTING(
             "Keep the answer below 48 kB, with a LIMIT or fewer columns. " BEGIN_READ_ONLY)},
    [REFUSAL_BUSY_TABLE] =
        {"busy-table",
         "The replicas lacked a commit to this table. Reduce their lag, or write it less often.",
         NULL},
    [REFUSAL_UNPROVEN] = {"unproven", WITH_SETTING("The WAL stream could not prove that a replica "
                                                   "has the same answer. " BEGIN_READ_ONLY)},
    [REFUSAL_NO_REPLICA] = {"no-replica",
                            "No replica was free. SHOW LAG says why one is not eligible.", NULL},
    [REFUSAL_LOCKS] = {"many-locks",
                       "Finding and taking the read's locks would cost more than the read. Run it "
                       "outside of a transaction, or name the partition that it needs.",
                       NULL},
};

static const struct {
    const char *cause, *advice;
} by_context[PRIMARY_CONTEXT_NR] = {
    [PRIMARY_BATCH] =
        {"batch",
         "Nothing to change: the read shares a transaction with statements that need the primary."},
    [PRIMARY_TRANSACTION] = {"in-transaction",
                             "If the transaction never writes, begin it READ ONLY. Otherwise the "
                             "read may depend on its writes, locks and local settings."},
    [PRIMARY_UNWRITTEN] = {"in-transaction", BEGIN_READ_ONLY OR_SETTING},
    [PRIMARY_READ_ONLY] =
        {"in-transaction",
         "A READ ONLY transaction runs now(), cursors and all behind a SET or a lock on "
         "the primary. Pass the time as a parameter, or use SET LOCAL, whose value ends with the "
         "transaction."},
    [PRIMARY_SERIALIZABLE] = {"serializable", "Nothing to change: replicas refuse SERIALIZABLE, "
                                              "and REPEATABLE READ would allow anomalies."},
    [PRIMARY_PINNED] = {"pinned",
                        "Release what pins the session (SHOW PINS) when it is no longer needed."},
    [PRIMARY_SESSION_MODE] =
        {"session-mode", "Nothing to change for this read alone: only pool_mode = transaction uses "
                         "replicas, and it loses the state that extensions keep in a backend."},
    [PRIMARY_LEARNED] =
        {"learned", "A replica refused it as a write. Declare the function that writes VOLATILE."},
};

/* A reason without a row gets a pointer to EXPLAIN ROUTE. */
static const char *const by_route[RR_NR] = {
    [RR_FORCED_PRIMARY] =
        "Nothing to change: a listener's route, a rule, a setting or a hint asks for the primary.",
    [RR_SPLIT_OFF] = "Set read_write_split = on. All reads may then use replicas.",
    [RR_DIRTY] = REDUCE_LAG,
    [RR_FLOOR] = REDUCE_LAG,
    [RR_OPEN] = REDUCE_LAG,
    [RR_NEW] = "Raise min_pool_size, so that replicas have connections ready.",
    [RR_BOUND] = "Reduce the replicas' lag.",
    [RR_BACK] = "Check why commits wait on the primary, and that a replica answers.",
    [RR_NO_REPLICA] = "Check SHOW LAG: it says why each replica is not eligible.",
    [RR_SHARE] = "Lower primary_weight.",
    [RR_FULL] = "Raise max_in_flight of the replicas, or add one.",
    [RR_RETRY] =
        "Check the replicas' logs. hot_standby_feedback = on prevents most recovery conflicts.",
    [RR_LOCKED] = "Keep transactions with DDL short, and set lock_timeout in them.",
    [RR_RECENT] = REDUCE_LAG,
    [RR_SETTINGS] = "Give all nodes the same value of the setting that SHOW FAILED_CHECKS names.",
    [RR_COLLATION] = "Give all hosts the same libc and ICU: SHOW NODES has the versions.",
    [RR_CLOCK] = "Synchronize the clocks of the hosts to a millisecond, for example by chrony.",
    [RR_CATALOG] = "Nothing to change, unless DDL runs all the time: then run it less often.",
    [RR_UNCHECKED] = "Leave the rights on pg_lock_status() and the system catalogs with PUBLIC.",
    [RR_POSITION] = "Check the primary's load, the network to it, and wal_stream in SHOW CLUSTERS.",
};

bool primary_token_is_name(const struct classification *k)
{
    BUG_ON((unsigned)k->reason >= REASON_NR);
    const struct slice t = k->token;
    return by_class[k->reason].has_name && t.n > 0 && t.p[0] != '$' &&
           !(t.p[0] >= '0' && t.p[0] <= '9') && !memchr(t.p, '\'', t.n);
}

/* Returns true for nextval(), current_setting() and the like. */
static bool calls_node_function(const struct classification *k)
{
    char folded[LEX_NAME_MAX + 1];
    struct slice name;
    return k->reason == REASON_VOLATILE_FUNCTION && k->token.n > 0 &&
           lex_name_written(k->token, folded, &name) && name.n > 0 &&
           (catalog_names_call(name) & EFFECT_PRIMARY);
}

bool primary_is_required(const struct classification *k)
{
    return classify_uses_session(k) || (k->facts & FACT_NODAL) ||
           !slotset_empty(&k->footprint.writes) ||
           (k->footprint.facts & (FOOTPRINT_OPAQUE_CODE | FOOTPRINT_EXCLUDES_READERS)) ||
           calls_node_function(k);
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
    BUG_ON(call->context >= PRIMARY_CONTEXT_NR || call->refusal >= REFUSAL_NR);
    struct primary_advice a = {.reason = route_reason_token((enum route_reason)call->route)};
    /* What is no read needs the primary, whatever else would have sent it there. */
    if (call->cls != REASON_NONE) {
        a.reason = route_reason_token(RR_WRITE);
        a.cause = classify_reason_name((enum classify_reason)call->cls);
        a.token = by_class[call->cls].has_name && *token ? token : NULL;
        a.advice = by_class[call->cls].advice ? by_class[call->cls].advice : UNPROVEN;
        if (call->required && strstr(a.advice, ONLY_READS))
            a.advice = UNPROVEN;
    } else if (primary_context_decides(call) && call->refusal != REFUSAL_NONE) {
        const char *movable =
            call->context == PRIMARY_UNWRITTEN ? by_refusal[call->refusal].movable : NULL;
        a.cause = by_context[PRIMARY_TRANSACTION].cause;
        a.not_lent = by_refusal[call->refusal].name;
        a.advice = movable ? movable : by_refusal[call->refusal].advice;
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
