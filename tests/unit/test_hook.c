/* Commands that run out of time end with all that they started, but for what has a session of its own. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "replication/base/attrs.h"
#include "replication/action/hook.h"

static char dir[] = "/tmp/test_hook.XXXXXX";

struct outcome {
    struct err e;
    int calls, dones;
};

static void on_result(void *arg, const struct err *e)
{
    struct outcome *o = arg;
    o->e = *e;
    o->calls++;
}

static void on_done(void *arg)
{
    ((struct outcome *)arg)->dones++;
}

/* The process of which a command wrote the number runs. */
static bool lives(const char *name)
{
    char path[64], state = 'Z';
    int pid = 0;
    snprintf(path, sizeof(path), "%s/%s", dir, name);
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    assert_int_equal(fscanf(f, "%d", &pid), 1);
    fclose(f);
    snprintf(path, sizeof(path), "/proc/%d/stat", pid);
    f = fopen(path, "r");
    if (f) {
        (void)!fscanf(f, "%*d (%*[^)]) %c", &state);
        fclose(f);
    }
    return state != 'Z';
}

static struct hook *start(uv_loop_t *loop, const char *command, int timeout_ms, struct outcome *o)
{
    char folder[64];
    struct err e = {0};
    snprintf(folder, sizeof(folder), "DIR=%s", dir);
    const struct hook_spec spec = {.command = command,
                                   .env = {folder},
                                   .timeout = timeout_ms * USEC_PER_MS,
                                   .grace = 100 * USEC_PER_MS};
    struct hook *h = hook_start(loop, &spec, on_result, o, &e);
    assert_non_null(h);
    return h;
}

static void ends(void **state)
{
    enum { LONG = 60000, SHORT = 1000 };
    static const struct {
        const char *command;
        int timeout_ms, code;
        const char *gone, *stays;
    } rows[] = {
        {"exit 0", LONG, 0, NULL, NULL},
        {"exit 3", LONG, ERR_IO, NULL, NULL},
        {"kill -9 $$", LONG, ERR_IO, NULL, NULL},
        /* What it leaves behind when it ends by itself stays. */
        {"sleep 30 & echo $! >$DIR/left", LONG, 0, NULL, "left"},
        {"sleep 30 & echo $! >$DIR/child; wait", SHORT, ERR_TIMEOUT, "child", NULL},
        {"trap '' TERM; echo $$ >$DIR/deaf; while :; do sleep 30; done", SHORT, ERR_TIMEOUT, "deaf",
         NULL},
        {"setsid sleep 30 & echo $! >$DIR/daemon; sleep 30", SHORT, ERR_TIMEOUT, NULL, "daemon"},
    };
    (void)state;
    struct outcome o[ARRAY_LEN(rows)] = {0};
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        start(&loop, rows[i].command, rows[i].timeout_ms, &o[i]);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(o[i].calls, 1);
        assert_int_equal(o[i].e.code, rows[i].code);
        if (rows[i].gone)
            assert_false(lives(rows[i].gone));
        if (rows[i].stays)
            assert_true(lives(rows[i].stays));
    }
}

/* The daemon ends: done comes when nobody is left. */
static void closed(void **state)
{
    (void)state;
    char ready[64];
    struct outcome o = {0};
    uv_loop_t loop;
    assert_int_equal(uv_loop_init(&loop), 0);
    struct hook *h =
        start(&loop, "sleep 30 & echo $! >$DIR/closed; echo >$DIR/ready; wait", 60000, &o);
    snprintf(ready, sizeof(ready), "%s/ready", dir);
    for (int i = 0; i < 20000 && access(ready, R_OK) != 0; i++)
        usleep(1000);
    assert_true(lives("closed"));
    hook_close(h, on_done, &o);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(o.calls, 0);
    assert_int_equal(o.dones, 1);
    assert_false(lives("closed"));
}

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) ? 0 : -1;
}

static int remove_dir(void **state)
{
    char command[128];
    (void)state;
    /* Those that were to stay. */
    snprintf(command, sizeof(command), "kill $(cat %s/left %s/daemon); rm -r %s", dir, dir, dir);
    return system(command); /* NOLINT(bugprone-command-processor): the shell is the point */
}

struct lines {
    struct hook *hook;
    int n, exit_status;
    size_t longest;
    char last[HOOK_LINE_MAX];
};

static void on_line(void *arg, const char *line)
{
    struct lines *l = arg;
    l->n++;
    l->longest = strlen(line) > l->longest ? strlen(line) : l->longest;
    snprintf(l->last, sizeof(l->last), "%s", line);
}

static void on_last_line(void *arg, const struct err *e)
{
    struct lines *l = arg;
    (void)e;
    l->exit_status = hook_exit_status(l->hook);
}

/* More than a pipe holds, a line that is too long, and a last one without its end. */
static void output(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct err e = {0};
    struct lines l = {0};
    const struct hook_spec spec = {.command =
                                       "seq 30000; printf '%5000d\\n' 1 >&2; printf last; exit 65",
                                   .timeout = 60 * USEC_PER_SEC,
                                   .on_line = on_line};
    assert_int_equal(uv_loop_init(&loop), 0);
    l.hook = hook_start(&loop, &spec, on_last_line, &l, &e);
    assert_non_null(l.hook);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(l.n, 30002);
    assert_int_equal(l.longest, HOOK_LINE_MAX - 1);
    assert_string_equal(l.last, "last");
    assert_int_equal(l.exit_status, 65);
}

/* Kubernetes sets TANIST_PORT for a Service named tanist, and at least seven variables for each other one. */
static void large_environment(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct lines l = {0};
    const struct hook_spec spec = {.command = "echo $TANIST_PORT $S2000_SERVICE_PORT",
                                   .env = {"TANIST_PORT=5432"},
                                   .timeout = 60 * USEC_PER_SEC,
                                   .on_line = on_line};
    setenv("TANIST_PORT", "tcp://192.0.2.1:6432", 1);
    for (int i = 1; i <= 2000; i++) {
        char name[32];
        (void)snprintf(name, sizeof(name), "S%d_SERVICE_PORT", i);
        setenv(name, "80", 1);
    }
    assert_int_equal(uv_loop_init(&loop), 0);
    l.hook = hook_start(&loop, &spec, on_last_line, &l, NULL);
    assert_non_null(l.hook);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_string_equal(l.last, "5432 80");
}

static void no_descriptor_is_inherited(void **state)
{
    (void)state;
    uv_loop_t loop;
    struct lines l = {0};
    const struct hook_spec spec = {
        .command = "echo $(ls /proc/self/fd)", .timeout = 60 * USEC_PER_SEC, .on_line = on_line};
    const int open_across_exec = dup(STDIN_FILENO);
    assert_true(open_across_exec > STDERR_FILENO);
    assert_int_equal(uv_loop_init(&loop), 0);
    l.hook = hook_start(&loop, &spec, on_last_line, &l, NULL);
    assert_non_null(l.hook);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    /* The fourth is the folder that ls reads. */
    assert_string_equal(l.last, "0 1 2 3");
    assert_int_equal(close(open_across_exec), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ends), cmocka_unit_test(closed), cmocka_unit_test(output),
        cmocka_unit_test(large_environment), cmocka_unit_test(no_descriptor_is_inherited)};
    return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
