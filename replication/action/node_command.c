#include "node_command.h"

#include <stdlib.h>
#include <string.h>

#include "hook.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

/* The longest values are the monitor's connection string and two hosts. */
enum { ENVIRONMENT_BYTES = 4096 + NODE_COMMAND_SOURCES_MAX };
static const usec_t GRACE = 5 * USEC_PER_SEC;

struct node_command {
    struct hook *hook;
    enum node_action action;
    char cluster[TOPO_NAME_MAX], node[TOPO_NAME_MAX];
    struct node_report report;
    char last_text[ERR_TEXT_MAX];
    struct err canceled;
    node_command_cb cb;
    void *arg;
    char command[];
};

struct environment {
    struct hook_spec *spec;
    int n;
    size_t used;
    char bytes[ENVIRONMENT_BYTES];
};

static void set_text(struct environment *env, const char *name, const char *value)
{
    struct strbuf b;
    BUG_ON(env->n + 1 >= HOOK_ENV_MAX || env->used >= sizeof(env->bytes));
    strbuf_init(&b, env->bytes + env->used, sizeof(env->bytes) - env->used);
    strbuf_addf(&b, "TANIST_%s=%s", name, value ? value : "");
    BUG_ON(b.truncated);
    env->spec->env[env->n++] = b.p;
    env->used += b.n + 1;
}

static void set_number(struct environment *env, const char *name, uint64_t value)
{
    char text[24];
    struct strbuf b;
    strbuf_init(&b, text, sizeof(text));
    if (value)
        strbuf_addf(&b, "%llu", (unsigned long long)value);
    set_text(env, name, text);
}

static void set_all(struct environment *env, const struct node_command_spec *s)
{
    set_text(env, "EVENT", "node");
    set_text(env, "ACTION", node_report_action_name(s->action));
    set_text(env, "ROLE",
             s->action == NODE_ACTION_START_PRIMARY   ? "primary"
             : s->action == NODE_ACTION_START_REPLICA ? "replica"
                                                      : NULL);
    set_text(env, "COPY",
             s->copy == NODE_COPY_BESIDE     ? "beside"
             : s->copy == NODE_COPY_IN_PLACE ? "in-place"
                                             : NULL);
    if (s->abandoned)
        set_text(env, "ABANDONED", "yes");
    set_text(env, "CLUSTER", s->cluster);
    set_number(env, "EPOCH", s->epoch);
    set_text(env, "NODE", s->node.name);
    set_text(env, "HOST", s->node.host);
    set_number(env, "PORT", s->node.port);
    set_text(env, "NEW_NODE", s->primary.name);
    set_text(env, "NEW_HOST", s->primary.host);
    set_number(env, "NEW_PORT", s->primary.port);
    set_text(env, "RELAY_HOST", s->relay.host);
    set_number(env, "RELAY_PORT", s->relay.port);
    set_number(env, "SYSTEM_ID", s->system_identifier);
    set_number(env, "TIMELINE", s->timeline);
    set_text(env, "MONITOR", s->monitor);
    if (s->password_file && *s->password_file)
        set_text(env, "MONITOR_PASSWORD_FILE", s->password_file);
    set_text(env, "SLOT", s->slot);
    set_text(env, "REPLICATION_USER", s->replication_user);
    if (s->sources)
        set_text(env, "SOURCES", s->sources);
    if (s->end_senders)
        set_text(env, "END_SENDERS", s->end_senders);
}

/* A shell quotes a command that it cannot run, and the line becomes an event that HTTP shows. */
static void hide_command(const char *command, const char *line, char out[HOOK_LINE_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, HOOK_LINE_MAX);
    for (const char *found; (found = strstr(line, command)); line = found + strlen(command))
        strbuf_addf(&b, "%.*snode_command", (int)(found - line), line);
    strbuf_adds(&b, line);
}

static void on_line(void *arg, const char *line)
{
    struct node_command *n = arg;
    const struct log_kv kv[] = {{"cluster", n->cluster},
                                {"node", n->node},
                                {"action", node_report_action_name(n->action)},
                                {"directory", n->report.wal_kept}};
    const bool was_kept = n->report.wal_kept[0] != '\0';
    const int n_warnings = n->report.n_warnings;
    if (n->action == NODE_ACTION_REWIND || n->action == NODE_ACTION_CLONE)
        hook_renew(n->hook);
    if (!node_report_take(&n->report, line)) {
        char text[HOOK_LINE_MAX];
        hide_command(n->command, line, text);
        (void)str_copy(n->last_text, sizeof(n->last_text), text);
        log_event(LOG_INFO, "node.output", kv, 3, "%s", text);
    } else if (!was_kept && n->report.wal_kept[0]) {
        log_event(LOG_WARNING, "rejoin.wal_kept", kv, 4,
                  "the WAL that only %s had is kept in %s on its host", n->node,
                  n->report.wal_kept);
    } else if (n->report.n_warnings > n_warnings && n->action != NODE_ACTION_CHECK) {
        log_event(LOG_WARNING, "node.warning", kv, 3, "%s: %s", n->node,
                  n->report.warnings[n_warnings]);
    }
}

static void finish(struct node_command *n, int exit_status, const struct err *e)
{
    n->report.result = node_report_result(exit_status);
    n->hook = NULL;
    n->cb(n->arg, &n->report, e);
    free(n);
}

static void on_ended(void *arg, const struct err *ended)
{
    struct node_command *n = arg;
    struct err e = *ended;
    if (e.code && n->report.error[0])
        err_set(&e, ended->code, "%s", n->report.error);
    else if (e.code && n->last_text[0])
        err_set(&e, ended->code, "%s: %s", ended->text, n->last_text);
    finish(n, hook_exit_status(n->hook), &e);
}

static void on_canceled(void *arg)
{
    struct node_command *n = arg;
    finish(n, -1, &n->canceled);
}

struct node_command *node_command_start(uv_loop_t *loop, const struct node_command_spec *spec,
                                        node_command_cb cb, void *arg, struct err *e)
{
    BUG_ON(!spec->command[0] || !spec->node.name || !cb);
    const size_t size = strlen(spec->command) + 1;
    struct node_command *n = calloc(1, sizeof(*n) + size);
    if (!n) {
        err_set(e, ERR_NOMEM, "out of memory");
        return NULL;
    }
    memcpy(n->command, spec->command, size);
    n->action = spec->action;
    n->cb = cb;
    n->arg = arg;
    (void)str_copy(n->cluster, sizeof(n->cluster), spec->cluster);
    (void)str_copy(n->node, sizeof(n->node), spec->node.name);
    struct hook_spec hook = {
        .command = spec->command, .timeout = spec->timeout, .grace = GRACE, .on_line = on_line};
    struct environment env = {.spec = &hook};
    set_all(&env, spec);
    n->hook = hook_start(loop, &hook, on_ended, n, e);
    explicit_bzero(env.bytes, sizeof(env.bytes)); /* the monitor may hold a password */
    if (n->hook)
        return n;
    free(n);
    return NULL;
}

const struct node_report *node_command_report(const struct node_command *n)
{
    return &n->report;
}

void node_command_cancel(struct node_command *n, const char *why)
{
    if (!n->hook || n->canceled.code)
        return;
    err_set(&n->canceled, ERR_CANCELED, "%s", why);
    hook_close(n->hook, on_canceled, n);
}
