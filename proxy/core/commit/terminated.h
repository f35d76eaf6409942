/* Did an operator terminate a backend (FATAL 57P01), or is its node being shut down or fenced? Pure. */
#ifndef TANIST_CORE_TERMINATED_H
#define TANIST_CORE_TERMINATED_H

#include <stdint.h>

#include "replication/base/clock.h"

struct topology;

struct terminated {
    /* When the error arrived. */
    usec_t at;
    /* The node of the connection, with its role_since and server (topo_node) at login. */
    uint64_t role_since;
    int64_t server;
    int node;
    /* False: the connection may have been idle in its pool when it was terminated. */
    bool in_use;
};

enum terminated_verdict { TERMINATED_WAIT = 1, TERMINATED_ENDS, TERMINATED_GOES_ON };

/* Decides about the session. t is the newest snapshot, or NULL. TERMINATED_WAIT asks for a newer sample, for five seconds at most. */
enum terminated_verdict terminated_judge(const struct terminated *e, const struct topology *t,
                                         usec_t now);

#endif
