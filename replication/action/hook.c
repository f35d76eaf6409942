#include "hook.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/bug.h"
#include "replication/base/no_inherit.h"

/* How often a group that was told to end is looked at. A process that the kernel does not let go after SIGKILL runs no line of its program
 * any more: it is awaited for a while only. */
enum { LOOK_MS = 20, UNKILLABLE_MS = 5000 };
/* One turn of the loop reads at most what a pipe holds. */
enum { PIPE_BYTES = 65536 };

enum hook_state {
    HOOK_RUNNING = 1,
    HOOK_TERMINATED, /* the group got SIGTERM */
    HOOK_KILLED,     /* and SIGKILL */
    HOOK_OVER,       /* its handles are being closed */
};

struct hook {
    uv_process_t process;
    uv_timer_t timer;
    uv_poll_t poll;
    int output; /* our end of the pipe; -1: there is none */
    void (*on_line)(void *arg, const char *line);
    char line[HOOK_LINE_MAX];
    size_t line_n;
    uint64_t timeout_ms;
    enum hook_state state;
    pid_t group;
    uint64_t grace_ms, since; /* since: the state, by the loop's clock in ms */
    bool exited;              /* the shell */
    int exit_status;
    hook_cb cb;
    void *arg;
    struct err result;
    int handles;
    void (*done)(void *arg);
    void *done_arg;
};

static void on_handle_closed(uv_handle_t *handle)
{
    struct hook *h = handle->data;
    if (--h->handles > 0)
        return;
    if (h->output >= 0)
        close(h->output);
    if (h->cb)
        h->cb(h->arg, &h->result);
    if (h->done)
        h->done(h->done_arg);
    free(h);
}

static void end_line(struct hook *h)
{
    h->line[h->line_n] = '\0';
    if (h->line_n && h->cb)
        h->on_line(h->arg, h->line);
    h->line_n = 0;
}

static void read_output(struct hook *h)
{
    char bytes[PIPE_BYTES];
    const ssize_t n = read(h->output, bytes, sizeof(bytes));
    for (ssize_t i = 0; i < n; i++) {
        if (bytes[i] == '\n' || bytes[i] == '\r')
            end_line(h);
        else if (h->line_n + 1 < sizeof(h->line))
            h->line[h->line_n++] = bytes[i];
    }
    if (n == 0)
        uv_poll_stop(&h->poll);
}

static void on_output(uv_poll_t *p, int status, int events)
{
    (void)status;
    (void)events;
    read_output(p->data);
}

static void hook_end(struct hook *h)
{
    if (h->state == HOOK_OVER)
        return;
    h->state = HOOK_OVER;
    /* The end of the pipe is not awaited: a server that the command has started may hold it. */
    if (h->output >= 0) {
        read_output(h);
        end_line(h);
        uv_close((uv_handle_t *)&h->poll, on_handle_closed);
    }
    uv_close((uv_handle_t *)&h->process, on_handle_closed);
    uv_close((uv_handle_t *)&h->timer, on_handle_closed);
}

/* "pid (any name) state ppid pgrp ...": a member of the group that is not only waiting for its parent to look at it, which in a
 * container may be never. */
static bool is_member(const char *pid, pid_t group)
{
    char path[32 + NAME_MAX], line[512];
    snprintf(path, sizeof(path), "/proc/%s/stat", pid);
    FILE *f = fopen(path, "re");
    const size_t n = f ? fread(line, 1, sizeof(line) - 1, f) : 0;
    if (f)
        fclose(f);
    line[n] = '\0';
    const char *behind = strrchr(line, ')');
    char state = 0;
    int parent = 0, pgrp = 0;
    return behind && sscanf(behind + 1, " %c %d %d", &state, &parent, &pgrp) == 3 &&
           pgrp == group && state != 'Z' && state != 'X';
}

static bool group_lives(pid_t group)
{
    if (kill(-group, 0) != 0 && errno == ESRCH)
        return false;
    DIR *proc = opendir("/proc");
    bool lives = !proc;
    for (const struct dirent *d; !lives && (d = readdir(proc)) != NULL;)
        lives = isdigit((unsigned char)d->d_name[0]) && is_member(d->d_name, group);
    if (proc)
        closedir(proc);
    return lives;
}

static void signal_group(struct hook *h, enum hook_state state, int sig)
{
    h->state = state;
    h->since = uv_now(h->timer.loop);
    (void)kill(-h->group, sig);
}

static void on_timer(uv_timer_t *t);

static void terminate(struct hook *h)
{
    signal_group(h, HOOK_TERMINATED, SIGTERM);
    uv_timer_start(&h->timer, on_timer, LOOK_MS, LOOK_MS);
}

static void on_timer(uv_timer_t *t)
{
    struct hook *h = t->data;
    const uint64_t waited = uv_now(t->loop) - h->since;
    if (h->state == HOOK_RUNNING) {
        err_set(&h->result, ERR_TIMEOUT, "the command did not end in time and was ended");
        terminate(h);
    } else if (h->exited && !group_lives(h->group)) {
        hook_end(h);
    } else if (h->state == HOOK_TERMINATED && waited >= h->grace_ms) {
        signal_group(h, HOOK_KILLED, SIGKILL);
    } else if (h->state == HOOK_KILLED && waited >= UNKILLABLE_MS && h->exited) {
        hook_end(h);
    }
}

/* What the shell leaves behind when it ends by itself is meant to go on. */
static void on_exit_status(uv_process_t *p, int64_t status, int sig)
{
    struct hook *h = p->data;
    h->exited = true;
    if (h->state != HOOK_RUNNING)
        return;
    h->exit_status = sig ? -1 : (int)status;
    if (sig)
        err_set(&h->result, ERR_IO, "the command was ended by signal %d", sig);
    else if (status)
        err_set(&h->result, ERR_IO, "the command ended with exit status %d", (int)status);
    hook_end(h);
}

/* Returns an owned array of borrowed texts, or NULL. Kubernetes adds variables for each Service, so there can be thousands. Ours come
 * last, where the shell prefers them to others of the same name. */
static char **hook_environment(const struct hook_spec *spec)
{
    size_t n = 0;
    while (environ[n])
        n++;
    char **env = calloc(n + HOOK_ENV_MAX + 1, sizeof(*env));
    if (!env)
        return NULL;
    memcpy(env, environ, n * sizeof(*env));
    for (int i = 0; i < HOOK_ENV_MAX && spec->env[i]; i++)
        env[n++] = (char *)(uintptr_t)spec->env[i]; /* uv's interface lacks const */
    return env;
}

static int spawn(uv_loop_t *loop, struct hook *h, const struct hook_spec *spec, char **env,
                 int output)
{
    char shell[] = "/bin/sh", flag[] = "-c";
    char *args[] = {shell, flag, (char *)(uintptr_t)spec->command, NULL};
    /* A log that nobody reads would stop the command at its first line. */
    const bool is_full = poll(&(struct pollfd){.fd = output, .events = POLLOUT}, 1, 0) == 0;
    const uv_stdio_container_t out = {.flags = is_full ? UV_IGNORE : UV_INHERIT_FD,
                                      .data.fd = output};
    uv_stdio_container_t io[3] = {{.flags = UV_IGNORE}, out, out};
    const uv_process_options_t options = {.exit_cb = on_exit_status,
                                          .file = shell,
                                          .args = args,
                                          .env = env,
                                          .stdio_count = 3,
                                          .stdio = io,
                                          .flags = UV_PROCESS_DETACHED}; /* leads a group */
    no_inherit();
    return uv_spawn(loop, &h->process, &options);
}

struct hook *hook_start(uv_loop_t *loop, const struct hook_spec *spec, hook_cb cb, void *arg,
                        struct err *e)
{
    int ends[2] = {-1, STDERR_FILENO};
    struct hook *h = calloc(1, sizeof(*h));
    char **env = hook_environment(spec);
    if (!h || !env || (spec->on_line && pipe2(ends, O_CLOEXEC) != 0)) {
        err_errno(e, errno, "the command cannot be started");
        free(env);
        free(h);
        return NULL;
    }
    BUG_ON(uv_timer_init(loop, &h->timer) != 0);
    h->timer.data = h->process.data = h;
    h->handles = 2; /* also a process that could not be spawned wants closing */
    h->state = HOOK_RUNNING;
    h->exit_status = -1;
    h->output = ends[0];
    const int rc = spawn(loop, h, spec, env, ends[1]);
    free(env);
    if (spec->on_line) {
        close(ends[1]);
        BUG_ON(uv_poll_init(loop, &h->poll, h->output) != 0); /* makes it non-blocking */
        h->poll.data = h;
        h->handles++;
        uv_poll_start(&h->poll, UV_READABLE, on_output);
    }
    if (rc != 0) {
        err_set(e, ERR_IO, "the command cannot be started: %s", uv_strerror(rc));
        hook_end(h);
        return NULL;
    }
    h->group = h->process.pid;
    h->grace_ms = (uint64_t)(spec->grace / USEC_PER_MS);
    h->cb = cb;
    h->arg = arg;
    h->on_line = spec->on_line;
    h->timeout_ms = (uint64_t)(spec->timeout / USEC_PER_MS);
    hook_renew(h);
    return h;
}

int hook_exit_status(const struct hook *h)
{
    BUG_ON(h->state != HOOK_OVER);
    return h->exit_status;
}

void hook_renew(struct hook *h)
{
    if (h->state == HOOK_RUNNING)
        uv_timer_start(&h->timer, on_timer, h->timeout_ms, 0);
}

void hook_close(struct hook *h, void (*done)(void *arg), void *arg)
{
    h->cb = NULL;
    h->done = done;
    h->done_arg = arg;
    if (h->state == HOOK_RUNNING)
        terminate(h);
}
