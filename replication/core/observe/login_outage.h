/* A node that answers its probes, while new connections hang or fail before PostgreSQL has judged
 * them: a postmaster that hangs, a certificate that has expired, a shutdown. Pure.
 *
 * An outage is only reported. It never changes the node's health, so it starts no failover.
 * login_refusal.h has the errors that name a fault of the node's files. */
#ifndef TANIST_CORE_LOGIN_OUTAGE_H
#define TANIST_CORE_LOGIN_OUTAGE_H

#include <stdbool.h>

#include "replication/base/clock.h"

/* Zeroed: nothing is known against the node. */
struct login_outage {
    /* The monitoring role's logins that have failed in a row, and the end of its last login. */
    int failures;
    usec_t checked_at;
    /* Something suggests a login before the usual time. */
    bool hinted;
    /* The pools have TLS settings of their own. These are the ticks with a failed handshake since
     * their last login, and the last such tick. */
    int tls_failures;
    usec_t tls_failed_at;
};

enum login_outage_kind { LOGIN_OUTAGE_NONE = 0, LOGIN_OUTAGE_OF_LOGINS, LOGIN_OUTAGE_OF_POOL_TLS };

/* Returns true if a login that has failed with this SQLSTATE, or with none, tells of an outage. */
bool login_outage_counts(const char *sqlstate);

/* Takes a finished login of the monitoring role. */
void login_outage_take(struct login_outage *o, bool failed, usec_t now);
/* Takes what the pools have met since the last tick. */
void login_outage_take_pools(struct login_outage *o, bool tls_failed, bool connected, usec_t now);

/* Returns true if the monitoring role shall log in now. Without `periodic`, that needs a hint. */
bool login_outage_is_due(const struct login_outage *o, bool periodic, usec_t now);
enum login_outage_kind login_outage_of(const struct login_outage *o);

#endif
