/* The state of a planned stop, which daemon/stop.h drives, and the health checks that depend on it.
 * Embedded in struct proxy. Manager's thread, unless a function says otherwise. */
#ifndef TANIST_PROXY_CONTEXT_STOP_STATE_H
#define TANIST_PROXY_CONTEXT_STOP_STATE_H

#include <stdatomic.h>

#include "replication/base/clock.h"
#include "replication/base/loop.h"

struct startup;

enum stop_phase {
    STOP_NONE = 0,
    /* Health checks fail and clients are served, until load balancers have noticed (stop_delay). */
    STOP_ANNOUNCED,
    /* Sockets that systemd holds are not accepted from any more. Logins under way can finish. */
    STOP_CLOSING,
    /* Logins are refused, and sessions end with their transactions (stop_timeout). */
    STOP_DRAINING,
    STOP_PHASE_NR
};

struct stop {
    enum stop_phase phase;
    usec_t phase_ends_at;
    uv_timer_t timer;
    /* Relaxed. The phase is not STOP_NONE. */
    _Atomic bool announced;
    /* Relaxed. When the last health check came; 0: never. */
    _Atomic usec_t checked_at;
};

/* Records that a load balancer has sent a health check. Any thread. */
void stop_record_check(struct stop *s);
/* If the startup packet is a health check, records it, and returns whether it must fail. Returns
 * false for the login of a client. Any thread. */
bool stop_fails_login_check(struct stop *s, const struct startup *packet);

#endif
