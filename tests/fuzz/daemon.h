/* The real daemon (proxy_run) on the caller's thread, with a clock that only the caller moves. Its
 * loops run only within these functions. It has no listeners, no HTTP and no real manager. */
#ifndef TANIST_FUZZ_DAEMON_H
#define TANIST_FUZZ_DAEMON_H

#include "replication/base/clock.h"

struct config;
struct proxy;

/* Sets the clock and the random numbers back to their start. */
void daemon_reset(void);
/* Starts a daemon, calls `drive`, and stops and frees the daemon. `conf` is lent. */
void daemon_run(struct config *conf, void (*drive)(struct proxy *p));
/* Runs the daemon and all fakes until nothing moves. A daemon that never rests is a bug. */
void daemon_settle(struct proxy *p);
/* Lets time pass, and settles. Timers of a long wait come late, as on a busy machine. */
void daemon_wait(struct proxy *p, usec_t duration);
/* The part of a reload that concerns the workers. `conf` is lent. */
void daemon_reload(struct proxy *p, struct config *conf);

#endif
