/* A planned stop (SIGTERM, SHUTDOWN), in phases that each end at a deadline:
 *
 *     NONE -> ANNOUNCED -> CLOSING -> DRAINING -> proxy_shutdown
 *
 * Embedded in struct proxy. Manager's thread, unless a function says otherwise. */
#ifndef TANIST_PROXY_STOP_H
#define TANIST_PROXY_STOP_H

#include <stdatomic.h>
#include <stdbool.h>

#include "replication/base/clock.h"
#include "replication/base/loop.h"

struct proxy;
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

/* l is the manager's loop, and its data is the proxy. */
void stop_init(struct stop *s, struct loop *l);
/* Begins the stop, once, and sets p->leaves_until. */
void stop_begin(struct proxy *p);
/* Closes the timer, while the loop runs. */
void stop_close(struct stop *s);

/* Records that a load balancer has sent a health check. Any thread. */
void stop_record_check(struct stop *s);
/* If the startup packet is a health check, records it, and returns whether it must fail. Returns
 * false for the login of a client. Any thread. */
bool stop_fails_login_check(struct stop *s, const struct startup *packet);

#endif
