/* The office of the decider, as the nodes know it. Several tanists may decide for a cluster, one at a time, each in a term of its
 * own: a number that only grows.
 *
 * Who acts on a node first takes a shared advisory lock there that has the term in its key, and then looks for others:
 *   - there is one of a higher term: the action is refused;
 *   - there are some of lower terms: their sessions are ended, and the action waits until they are gone.
 * Of two that do so at the same time the later look sees the other's lock. So a node never takes an act of a term after one of a
 * higher term, whatever the clocks say and however long somebody stood still. Locks work on a replica and survive its promotion.
 *
 * The decider also holds its lock at each node between two actions: struct office. Manager's loop only. */
#ifndef TANIST_OFFICE_H
#define TANIST_OFFICE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"

struct pgconn;
struct pgresult;
struct probe_target;

enum { OFFICE_SQL_MAX = 1024 };

void office_lock_sql(uint32_t term, char *out, size_t cap);
/* Its answer is for office_judge. */
void office_look_sql(uint32_t term, char *out, size_t cap);

enum office_verdict {
    OFFICE_OURS = 1,
    OFFICE_WAIT, /* sessions of lower terms have been told to end: look again */
    OFFICE_LOST  /* e says so */
};
enum office_verdict office_judge(const struct pgresult *r, uint32_t term, struct err *e);

struct office {
    uv_loop_t *loop;
    const struct clock *clock;
    const struct probe_target *target; /* lent until office_close */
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
void office_init(struct office *o, uv_loop_t *loop, const struct clock *clock,
                 const struct probe_target *target, const char *node);
/* Takes the node for a term; 0 gives it up. */
void office_claim(struct office *o, uint32_t term);
/* The node answers: time to take again what was lost with a connection. */
void office_keep(struct office *o);
/* The node moved. */
void office_disconnect(struct office *o);
/* The same for good. */
void office_close(struct office *o);

#endif
