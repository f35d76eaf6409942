/* The addresses at which other tanist processes, the peers, accept cancel requests.
 * Pure.
 *
 * A peer announces only a port. Its address is the one from which the primary sees its session, so
 * no peer can direct a request to another host. A peer that is missing from the primary's answers
 * stays listed for PEER_GRACE, which gives it time to reconnect or find a new primary. While the
 * primary does not answer, all peers stay listed. */
#ifndef TANIST_CORE_PEER_ADDRESSES_H
#define TANIST_CORE_PEER_ADDRESSES_H

#include <stdint.h>

#include "replication/base/clock.h"

enum { PEER_ADDRESSES_MAX = 64, PEER_HOST_MAX = 64 };

/* The address of a peer that has lost its session is kept for this time. */
enum { PEER_GRACE = 5 * USEC_PER_SEC };

struct peer_address {
    /* A numeric address. */
    char host[PEER_HOST_MAX];
    uint16_t port;
    /* When an answer of the primary first lacked this peer; 0: the last answer had it. */
    usec_t missing_since;
};

/* Zeroed: there are none. No two entries have the same host and port. */
struct peer_addresses {
    int n;
    struct peer_address of[PEER_ADDRESSES_MAX];
};

/* Updates the list from an answer of the primary. `primary` is the primary's numeric address, or
 * empty for a Unix socket. `announced` has entries "PORT ADDRESS", separated by commas; ADDRESS is
 * empty for a Unix socket. An entry that is malformed or finds no room is left out. `now` must be
 * positive. */
void peer_addresses_take(struct peer_addresses *list, const char *announced, const char *primary,
                         usec_t now);
/* Adds those entries of `more` that the list lacks, as far as it has room. */
void peer_addresses_merge(struct peer_addresses *list, const struct peer_addresses *more);

#endif
