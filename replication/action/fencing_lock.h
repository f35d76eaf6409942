/* The fencing lock tells a node which tanist is the leader. Each leader has a term of its own, a
 * number that only grows.
 *
 * An action first takes a shared advisory lock on the node that has the term in its key, and then
 * checks for other such locks:
 *   - a lock of a higher term refuses the action;
 *   - sessions with lower terms are ended, and the action waits until they are gone.
 * If two leaders do so at once, the later check sees the other's lock. So a node never takes an action
 * after one of a higher term, whatever the clocks say. Locks work on a replica and survive its promotion.
 *
 * The leader also holds its lock between two actions: struct fencing_lock. Manager's loop only. */
#ifndef TANIST_FENCING_LOCK_H
#define TANIST_FENCING_LOCK_H

#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"
#include "replication/pg/pgcontrol.h"

struct probe_target;

enum { FENCING_LOCK_SQL_MAX = 1024 };

void fencing_lock_sql(uint32_t term, char *out, size_t cap);
/* Its answer is for fencing_lock_judge. */
void fencing_lock_check_sql(uint32_t term, char *out, size_t cap);

enum fencing_lock_result {
    FENCING_LOCK_OURS = 1,
    FENCING_LOCK_WAIT, /* sessions of lower terms have been told to end: check again */
    FENCING_LOCK_LOST  /* e says so */
};
enum fencing_lock_result fencing_lock_judge(const struct pgresult *r, uint32_t term, struct err *e);

struct fencing_lock {
    struct pgcontrol control;
    const struct probe_target *target;
    const char *node;
    /* The term is 0 unless this tanist is the leader. */
    uint32_t term;
    /* A higher term was seen, so this one is over. */
    bool lost;
    /* The present series of failures has been logged. */
    bool complained;
};

/* Borrows target and node. The lock may be freed whenever its term is 0. */
void fencing_lock_init(struct fencing_lock *o, uv_loop_t *loop, const struct clock *clock,
                       const struct probe_target *target, const char *node);
/* Takes the node for a term; 0 gives it up. */
void fencing_lock_claim(struct fencing_lock *o, uint32_t term);
/* Takes the lock again if its session is lost or outdated. Call it after each successful probe. */
void fencing_lock_keep(struct fencing_lock *o);

#endif
