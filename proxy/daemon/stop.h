/* A planned stop (SIGTERM, SHUTDOWN), in phases that each end at a deadline:
 *
 *     NONE -> ANNOUNCED -> CLOSING -> DRAINING -> proxy_shutdown
 *
 * Manager's thread. */
#ifndef TANIST_PROXY_STOP_H
#define TANIST_PROXY_STOP_H

#include "proxy/context/stop_state.h"

struct proxy;

/* l is the manager's loop, and its data is the proxy. */
void stop_init(struct stop *s, struct loop *l);
/* Begins the stop, once, and sets p->leaves_until. */
void stop_begin(struct proxy *p);
/* Closes the timer, while the loop runs. */
void stop_close(struct stop *s);

#endif
