/* Detects a node that answers its probes, while new connections hang or fail before authentication.
 * Causes are a hung postmaster, an expired certificate or a shutdown. Pure.
 *
 * An outage is only reported. It never changes the node's health, so it starts no failover.
 * login_refusal.h has the errors that name a fault of the node's files. */
#ifndef TANIST_CORE_LOGIN_OUTAGE_H
#define TANIST_CORE_LOGIN_OUTAGE_H

#include "replication/base/clock.h"

/* Zeroed: no failure is known. */
struct login_outage {
    /* How many logins of the monitoring role have failed in a row, and when its last login
     * ended. */
    int failures;
    usec_t checked_at;
    /* A sign of trouble calls for a test login before the usual time. */
    bool hinted;
    /* The number of ticks in which a pool's TLS handshake has failed since the pools' last
     * successful login, and the time of the last such tick. They are counted apart, because the
     * pools have their own TLS settings. */
    int tls_failures;
    usec_t tls_failed_at;
    /* When a pool last had a connection to the node for a new client; 0: never. */
    usec_t pooled_at;
};

enum login_outage_kind { LOGIN_OUTAGE_NONE = 0, LOGIN_OUTAGE_OF_LOGINS, LOGIN_OUTAGE_OF_POOL_TLS };

/* Returns true if a login that has failed with this SQLSTATE, or with none, indicates an outage. */
bool login_outage_counts(const char *sqlstate);

/* Records the result of a login of the monitoring role. */
void login_outage_take(struct login_outage *o, bool failed, usec_t now);
/* Records the results of the pools' logins since the last tick. */
void login_outage_take_pools(struct login_outage *o, bool tls_failed, bool connected, usec_t now);

/* Returns true if a test login of the monitoring role is due. Unless `periodic` is set, one is due
 * only after a hint or a failure. */
bool login_outage_is_due(const struct login_outage *o, bool periodic, usec_t now);
enum login_outage_kind login_outage_of(const struct login_outage *o);
/* Returns true if a new client would meet the outage or a smart shutdown, because the pools have no
 * connection for it. */
bool login_outage_stops_clients(const struct login_outage *o, bool shuts_down, usec_t now);

#endif
