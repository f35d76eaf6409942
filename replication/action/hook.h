/* Runs an operator's shell command with a deadline; what it prints goes to the log. Manager's loop only.
 *
 * The command has a session and process group of its own. When it runs out of time the whole group is ended, and the command counts as
 * ended only when nobody is left. A server that the command starts and that is meant to stay has a session of its own, too (pg_ctl
 * sees to that). */
#ifndef TANIST_HOOK_H
#define TANIST_HOOK_H

#include <uv.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"

struct hook;

enum { HOOK_ENV_MAX = 24, HOOK_LINE_MAX = 1024 };

struct hook_spec {
    const char *command;
    const char
        *env[HOOK_ENV_MAX]; /* "NAME=value", NULL-terminated; added to the daemon's environment */
    usec_t timeout;         /* then its group gets SIGTERM, */
    usec_t grace;           /* and SIGKILL so much later */
    /* Receives each line of its output and errors, which then do not go to the log. A longer line
     * than HOOK_LINE_MAX is cut. It gets the arg of the callback, and must not close the hook. */
    void (*on_line)(void *arg, const char *line);
};

typedef void (*hook_cb)(void *arg, const struct err *e);

/* NULL with err set when it cannot be started. The callback comes once, never from within the call. */
struct hook *hook_start(uv_loop_t *loop, const struct hook_spec *spec, hook_cb cb, void *arg,
                        struct err *e);
/* Returns the exit status, or -1 after a signal or a timeout. Only within the callback. */
int hook_exit_status(const struct hook *h);
/* Lets the time of a running command begin again. */
void hook_renew(struct hook *h);
/* Ends it as if it had run out of time; its callback does not come any more; done comes when it is gone. */
void hook_close(struct hook *h, void (*done)(void *arg), void *arg);

#endif
