#include "login_outage.h"

#include <string.h>

/* A single failed login is no outage: the server may just be stopping. */
enum { FAILURES_MIN = 2 };
static const usec_t AFTER_FAILURE = 900 * USEC_PER_MS;
static const usec_t AFTER_HINT = 5 * USEC_PER_SEC;
static const usec_t PERIOD = 60 * USEC_PER_SEC;
/* A TLS failure is forgotten after this time. A pool retries a failed handshake by itself, so a
 * longer silence means that the pool is gone. */
static const usec_t TLS_REMEMBERED = 60 * USEC_PER_SEC;
/* Pools report about once a second, and a busy worker may be late. */
static const usec_t POOLED_REMEMBERED = 3 * USEC_PER_SEC;

bool login_outage_counts(const char *sqlstate)
{
    return !sqlstate[0] || strncmp(sqlstate, "08", 2) == 0 || strcmp(sqlstate, "57P03") == 0;
}

static int one_more(int failures)
{
    return failures < FAILURES_MIN ? failures + 1 : FAILURES_MIN;
}

void login_outage_take(struct login_outage *o, bool failed, usec_t now)
{
    o->failures = failed ? one_more(o->failures) : 0;
    o->checked_at = now;
    o->hinted = false;
}

void login_outage_take_pools(struct login_outage *o, bool tls_failed, bool connected, usec_t now)
{
    if (connected || now - o->tls_failed_at > TLS_REMEMBERED)
        o->tls_failures = 0;
    if (tls_failed && !connected) {
        o->tls_failures = one_more(o->tls_failures);
        o->tls_failed_at = now;
    }
}

bool login_outage_is_due(const struct login_outage *o, bool periodic, usec_t now)
{
    const usec_t pause = now - o->checked_at;
    if (o->failures > 0)
        return pause >= (o->failures < FAILURES_MIN ? AFTER_FAILURE : AFTER_HINT);
    return (o->hinted && pause >= AFTER_HINT) || (periodic && pause >= PERIOD);
}

enum login_outage_kind login_outage_of(const struct login_outage *o)
{
    if (o->failures == FAILURES_MIN)
        return LOGIN_OUTAGE_OF_LOGINS;
    return o->tls_failures == FAILURES_MIN ? LOGIN_OUTAGE_OF_POOL_TLS : LOGIN_OUTAGE_NONE;
}

bool login_outage_stops_clients(const struct login_outage *o, bool shuts_down, usec_t now)
{
    const bool pooled = o->pooled_at && now - o->pooled_at <= POOLED_REMEMBERED;
    return (shuts_down || login_outage_of(o) != LOGIN_OUTAGE_NONE) && !pooled;
}
