/* Events as they happen, for clients that stay (server-sent events). Manager's thread; owner: http.c.
 *
 * One timer looks for new events while anybody listens; else nothing runs. An event's id is that of SHOW EVENTS, so a client that comes
 * back, even to a restarted daemon, goes on where it was. */
#ifndef TANIST_PROXY_HTTP_STREAM_H
#define TANIST_PROXY_HTTP_STREAM_H

#include <uv.h>

#include "replication/base/list.h"

struct exchange;
struct manager;

enum { STREAMS_MAX = 32 };

struct streams {
    struct manager *manager;
    struct list all;
    uv_timer_t tick; /* closed by the owner */
    int idle_ticks;  /* since something was sent to everybody */
};

void streams_init(struct streams *s, uv_loop_t *loop, struct manager *m);
void streams_open(struct streams *s, const struct exchange *x);
/* Disconnects all clients, so that each has to prove its right again. */
void streams_cut(struct streams *all);

#endif
