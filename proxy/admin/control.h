/* Orders of the console to the pools: PAUSE, RESUME, RECONNECT, DISABLE, ENABLE, KILL, KILL_CLIENT, WAIT_CLOSE, with
 * pgbouncer's meaning. The manager's thread keeps what is in force and tells every worker; a worker has its own copy, for
 * groups that come later. Orders that wait (PAUSE, WAIT_CLOSE) count again every now and then until nothing is left. */
#ifndef TANIST_PROXY_CONTROL_H
#define TANIST_PROXY_CONTROL_H

#include <stdint.h>

#include "replication/base/err.h"
#include "proxy/context/gates.h"

struct control;
struct pool_group;
struct proxy;

bool control_paused(const struct control_gates *c, const char *database);
bool control_disabled(const struct control_gates *c, const char *database);

/* Worker's thread: a new group gets what is in force. */
void control_apply(const struct control_gates *c, struct pool_group *g);

enum control_op {
    CONTROL_PAUSE = 1,
    CONTROL_RESUME,
    CONTROL_RECONNECT,
    CONTROL_DISABLE,
    CONTROL_ENABLE,
    CONTROL_KILL,
    CONTROL_KILL_CLIENT,
    CONTROL_CANCEL_CLIENT,
    CONTROL_WAIT_CLOSE,
};

#define CONTROL_NOTHING_TO_CANCEL "this client runs no statement; to release its locks, end it"

struct control_req {
    enum control_op op;
    char database[CONF_NAME_MAX]; /* as clients call it; empty: all */
    uint64_t client;              /* of an order for one client: the id that SHOW CLIENTS shows */
    uint64_t asker;               /* the serial of the console's client */
};

/* e->code 0: done. Once, on the manager's thread, perhaps before control_run returns. */
typedef void (*control_done)(void *arg, const struct err *e);

/* Manager's thread. */
struct control *control_new(struct proxy *p) MUST_CHECK;
void control_run(struct control *c, const struct control_req *req, control_done done, void *arg);
/* The client is gone, or cancels what it waits for: then a PAUSE is undone, too. */
void control_give_up(struct control *c, uint64_t asker, bool cancels);
const struct control_gates *control_gates(const struct control *c);
bool control_any(const struct control *c); /* is anything paused or disabled? */
/* The databases of the configuration have changed. */
void control_reloaded(struct control *c);
/* Whoever waits is told that the daemon ends. Before the workers are stopped. */
void control_stop(struct control *c);
void control_free(struct control *c); /* nothing may be under way */

#endif
