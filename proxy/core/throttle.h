/* Limits the rate at which wrong passwords are checked, in a table of fixed size. Pure; the caller serializes the calls.
 *
 * Each check takes a token before it is made, and a right password gives the token back. So parallel connections gain nothing, and
 * neither does a client that leaves before the answer. Tokens come from two token buckets: that of the user at the address, and a
 * larger one of the address. One misconfigured application therefore empties only its own. A user whose password has recently been
 * right at the address needs no token of the address. Clients with an outdated password must not lock out
 * those with the new one, so such users also share a bucket of spare tokens. When that is empty too,
 * they need no token after waiting for the whole delay; throttle_hold() bounds these checks. */
#ifndef TANIST_CORE_THROTTLE_H
#define TANIST_CORE_THROTTLE_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/clock.h"

enum {
    /* Failures that cost nothing, and the tokens that are added within each auth_failure_delay. */
    THROTTLE_USER_BURST = 10,
    THROTTLE_USER_TOKENS = 5,
    THROTTLE_ADDRESS_BURST = 40,
    THROTTLE_ADDRESS_TOKENS = 20,
    THROTTLE_SPARE_TOKENS = 100,
    /* Log lines at once and each second: about one address, and in all. */
    THROTTLE_ADDRESS_LINES = 100,
    THROTTLE_ADDRESS_LINES_PER_SEC = 5,
    THROTTLE_LINES = 1000,
    THROTTLE_LINES_PER_SEC = 50,
    THROTTLE_KNOWN_SEC = 86400,
    THROTTLE_SETS = 4096,
    THROTTLE_WAYS = 4
};

/* Hashes that a client cannot predict: of the address, and of the address with the user. */
struct throttle_keys {
    uint64_t address, user;
};

/* A bucket is full at `due`, and each token moves that on. `failed_due` is the same for the tokens that ended in a failure. */
struct throttle_bucket {
    uint64_t key;
    usec_t due, failed_due;
};

/* A new key replaces the fullest bucket of its set. */
struct throttle_table {
    struct throttle_bucket sets[THROTTLE_SETS][THROTTLE_WAYS];
};

/* Zero at first. */
struct throttle {
    struct throttle_table addresses, users, spares, lines;
    /* Users whose password was right at an address, until `due`. Failures cannot displace them. */
    struct throttle_table known;
    usec_t lines_due;
    /* Waiting logins: in all, and by a hash of the address. */
    uint32_t n_held, held[THROTTLE_SETS];
};

/* What a token has added to each `due`. */
struct throttle_token {
    usec_t address, user, spare;
};

struct throttle_request {
    struct throttle_keys keys;
    usec_t delay; /* auth_failure_delay, above 0 */
    usec_t waited, now;
};

enum throttle_verdict {
    THROTTLE_GO = 1,
    THROTTLE_BUSY,  /* checks without a verdict have some of the tokens */
    THROTTLE_FAILED /* failures have used all of them */
};

/* Takes a token if there is one: THROTTLE_GO, and *token is set. A login that has waited longer gets its token earlier. */
enum throttle_verdict throttle_take(struct throttle *t, const struct throttle_request *r,
                                    struct throttle_token *token) MUST_CHECK;
/* At most one of these two follows each token. Without either, the token is used up but is no failure. */
void throttle_refund(struct throttle *t, struct throttle_keys keys, struct throttle_token token);
void throttle_fail(struct throttle *t, struct throttle_keys keys, struct throttle_token token,
                   usec_t now);

/* The user's password was right at the address; throttle_knows() says so for THROTTLE_KNOWN_SEC. */
void throttle_remember(struct throttle *t, struct throttle_keys keys, usec_t now);
bool throttle_knows(struct throttle *t, struct throttle_keys keys, usec_t now);

/* Counts a waiting login. False, and nothing is counted: `places` are waiting, or half as many of its address. */
bool throttle_hold(struct throttle *t, struct throttle_keys keys, uint32_t places) MUST_CHECK;
void throttle_release(struct throttle *t, struct throttle_keys keys);

/* Return whether a line about the address may be logged: of a refusal, and, once a minute, of a delay. */
bool throttle_logs_refusal(struct throttle *t, uint64_t address, usec_t now) MUST_CHECK;
bool throttle_logs_delay(struct throttle *t, uint64_t address, usec_t now) MUST_CHECK;

#endif
