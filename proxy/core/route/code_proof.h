/* The proof that statements have run only the code which the catalog describes. Pure.
 *
 * A migration can change a function, or attach one to a table, at any moment. A statement that the
 * catalog calls harmless may then leave a setting on its backend. The WAL stream excludes that:
 *
 *   Statements that ended before a moment are proven if the stream has reached a position of the
 *   primary that was asked for after that moment, or their own commit, and the catalog has every
 *   streamed commit that may be DDL.
 *
 * A statement sees only DDL that was committed before its end, and that lies before both positions
 * in the WAL. Nobody waits for a flush, or for a stream that lags: a reset or a query then takes the
 * place of the proof. */
#ifndef TANIST_CORE_CODE_PROOF_H
#define TANIST_CORE_CODE_PROOF_H

#include "cutoff.h"

#define CODE_RUNS_SEVERAL UINT64_MAX

/* The statements on one backend that are neither proven nor undone. A zeroed struct has none. */
struct code_runs {
    /* The serial of their session, CODE_RUNS_SEVERAL, or 0 if none of them has committed. */
    uint64_t by;
    /* The last one had ended by this moment. USEC_NEVER: it ends with the cleaning of the backend. */
    usec_t ended_at;
    /* The id of its commit, or 0 if that is not known. */
    uint32_t xid;
    /* The open transaction has run a statement. */
    bool open;
};

/* A batch that a backend has answered. */
struct code_batch {
    uint64_t session;
    bool runs_code, may_commit, ends_transaction;
    usec_t ended_at;
    uint32_t xid;
};

/* Records a batch. A transaction that is rolled back leaves no setting, and so needs no proof. */
void code_runs_add(struct code_runs *r, const struct code_batch *b);
/* Returns true if another session than this one has unproven statements. */
static inline bool code_runs_are_foreign(const struct code_runs *r, uint64_t session)
{
    return r->by != 0 && r->by != session;
}

enum code_verdict {
    /* There is no stream, it lags, or the catalog lacks a commit that may be DDL. */
    CODE_UNWATCHED = 0,
    /* The stream keeps up and has shown no DDL, but it lacks WAL that the primary had not flushed. */
    CODE_UNFLUSHED,
    /* It is only about to reach the position, or no position from after the moment is known yet. */
    CODE_PENDING,
    CODE_PROVEN
};

struct code_facts {
    /* commits.seen is 0 unless the catalog has every streamed commit that may be DDL. */
    struct wal_facts wal;
    /* The stream has brought the commit of the last statement. */
    bool has_commit;
    bool on_replica;
};

/* Applies the rule to the statements that had ended by the moment. */
enum code_verdict code_proof_judge(const struct code_facts *f, usec_t moment);

/* How close a transaction has come to code that a migration can change. */
enum code_reach : uint8_t {
    /* It has only read tables and called built-in functions. */
    CODE_REACH_NONE = 0,
    /* It has written to a table, which may have got a trigger or a default. */
    CODE_REACH_WRITES,
    /* It has called a user's function, also through a view, a policy or a trigger. */
    CODE_REACH_CALLS
};

/* What the backend is asked at the end of a transaction. Each value includes the one before. */
enum code_check : uint8_t {
    CODE_CHECK_NOTHING = 0,
    /* Are the functions and their uses those of the catalog? */
    CODE_CHECK_FUNCTIONS,
    /* Which settings has the session? */
    CODE_CHECK_SETTINGS
};

/* Returns the check that a transaction needs. */
enum code_check code_proof_check(enum code_reach reach, enum code_verdict verdict);

#endif
