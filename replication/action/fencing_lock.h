/* The fencing lock of the decider, as the nodes know it. Several tanists may decide for a cluster, one at a time, each in a term of its
 * own: a number that only grows.
 *
 * Who acts on a node first takes a shared advisory lock there that has the term in its key, and then looks for others:
 *   - there is one of a higher term: the action is refused;
 *   - there are some of lower terms: their sessions are ended, and the action waits until they are gone.
 * Of two that do so at the same time the later look sees the other's lock. So a node never takes an act of a term after one of a
 * higher term, whatever the clocks say and however long somebody stood still. Locks work on a replica and survive its promotion.
 *
 * The decider also holds its lock at each node between two actions: struct fencing_lock. Manager's loop only. */
#ifndef TANIST_FENCING_LOCK_H
#define TANIST_FENCING_LOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"

struct pgconn;
struct pgresult;
struct probe_target;

enum { FENCING_LOCK_SQL_MAX = 1024 };

void fencing_lock_sql(uint32_t term, char *out, size_t cap);
/* Its answer is for fencing_lock_judge. */
void fencing_lock_check_sql(uint32_t term, char *out, size_t cap);

enum fencing_lock_result {
    FENCING_LOCK_OURS = 1,
    FENCING_LOCK_WAIT, /* sessions of lower terms have been told to end: look again */
    FENCING_LOCK_LOST  /* e says so */
};
enum fencing_lock_result fencing_lock_judge(const struct pgresult *r, uint32_t term, struct err *e);

struct fencing_lock {
    uv_loop_t *loop;
    const struct clock *clock;
    const struct probe_target *target; /* lent until fencing_lock_close */
    const char *node;                  /* name, for the log; likewise */
    uint32_t term;                     /* 0: it is not ours */
    struct pgconn *conn;               /* owned; NULL: none */
    bool held;                         /* the lock is ours as long as conn lives */
    bool lost;                         /* a higher term was seen: this one never comes back */
    bool complained;                   /* a failure is logged once */
    usec_t not_before;                 /* of the next connection */
    bool closed;
};

/* o is the caller's. */
void fencing_lock_init(struct fencing_lock *o, uv_loop_t *loop, const struct clock *clock,
                       const struct probe_target *target, const char *node);
/* Takes the node for a term; 0 gives it up. */
void fencing_lock_claim(struct fencing_lock *o, uint32_t term);
/* The node answers: time to take again what was lost with a connection. */
void fencing_lock_keep(struct fencing_lock *o);
/* The node moved. */
void fencing_lock_disconnect(struct fencing_lock *o);
/* The same for good. */
void fencing_lock_close(struct fencing_lock *o);

#endif
