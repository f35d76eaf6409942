/* Whether a request is tried on another server connection after its setup failed (session/setup.h). Pure. */
#ifndef TANIST_CORE_SETUP_RETRY_H
#define TANIST_CORE_SETUP_RETRY_H

#include "replication/base/str.h"

/* A request gets this many server connections. The last one is newly opened. */
enum { SETUP_ATTEMPTS_MAX = 3 };

struct setup_failure {
    struct slice sqlstate;
    /* Setups of this request that failed before this one. */
    unsigned earlier;
    /* The request was sent behind the setup, so the connection cannot be used any more. */
    bool pipelined;
    /* Another session has used the connection and may have left something that causes the error. */
    bool shared;
};

/* True for a cancel, a timeout, a deadlock or a conflict with recovery: errors that say nothing about the statement. */
bool setup_interrupted(struct slice sqlstate);

/* True if another connection may succeed and an attempt is left. */
bool setup_retries(const struct setup_failure *f);

#endif
