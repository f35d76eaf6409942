/* Which reads may share a server connection (client/request/shared_reads.h). Pure.
 *
 * A read that runs behind others on one connection is delayed by them. So a kind of statement, a
 * text without its values, must earn credit: one for each call that was short and small. It shares
 * with SHARE_RUNS or more. A call that fails or is large takes all credit away, and a very slow one
 * also leaves a debt of SHARE_RUNS. One that is only slow costs SHARE_RUNS, and only if it shared: a
 * busy machine stalls any statement now and then. So a kind shares rarely if more than one of its
 * calls in SHARE_RUNS is slow. */
#ifndef TANIST_CORE_SHARING_H
#define TANIST_CORE_SHARING_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/wire/decode.h"
#include "replication/base/clock.h"

enum {
    SHARE_RUNS = 256,
    SHARE_CREDIT_MAX = 16 * SHARE_RUNS,
    /* Reads in one send, and the sum of their best times. */
    SHARE_DEPTH = 16,
    SHARE_BUDGET_US = 6000,
    /* The best time of a kind that shares. The usual time would mostly measure the load. */
    SHARE_SHORT_US = 2000,
    /* A call that takes this long is slow. The reads behind it run elsewhere. */
    SHARE_SLOW_US = 12000,
    SHARE_VERY_SLOW_US = 100000,
    SHARE_REQUEST_MAX = 4096,
    SHARE_ANSWER_MAX = 8192
};

/* The recent calls of one kind of statement. Zero: none. */
struct share_history {
    int16_t credit;
    /* The best time since the credit became positive. */
    uint16_t best_us;
};

struct share_call {
    /* From the send to the answer, and the part of it in which no other read was ahead. */
    usec_t took, own;
    uint64_t answer_bytes;
    bool failed, shared;
};

/* Adds a call that has ended. */
void share_history_add(struct share_history *h, const struct share_call *call);

/* May the next call share a connection? */
static inline bool share_history_allows(const struct share_history *h)
{
    return h->credit >= SHARE_RUNS && h->best_us <= SHARE_SHORT_US;
}

/* A request that can share. With a named statement, the name in Bind must be replaced. */
struct share_request {
    /* Empty for a Query and for the unnamed statement; else the request begins with this Bind. */
    struct slice statement;
    /* With a name: where the rest of the Bind begins in the request, and its length. */
    uint32_t rest_at, rest_len;
};

/* Are the n bytes exactly one request that needs nothing of earlier ones but a named statement, and
 * leaves nothing but the unnamed statement? That is a Query, or on the unnamed portal:
 *
 *     Parse of the unnamed statement, its Bind, [Describe of the portal,] Execute, Sync
 *     Bind of a named statement, [Describe of the portal,] Execute, Sync
 *
 * *out borrows from the bytes. */
bool share_request_read(const uint8_t *p, size_t n, struct share_request *out) MUST_CHECK;

#endif
