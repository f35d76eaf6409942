#include "cluster_resume.h"

#include <stdio.h>
#include <stdlib.h>

#include "cluster_command.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"
#include "replication/core/decide/interrupted.h"

enum { INTERRUPTIONS_MAX = 3 };
/* The longest wait for a leader, and for a cluster in which the command can go on. */
static const usec_t LEADER_WAIT = 10 * USEC_PER_SEC, SETTLE_WAIT = 60 * USEC_PER_SEC;
static const usec_t RETRY = USEC_PER_SEC;

struct switch_command {
    struct list_node node;
    struct cluster *c;
    struct manager_cmd cmd;
    struct interrupted given;
    /* No leader has the command now; CANCEL was given on this member. */
    bool waits, canceled;
    int interruptions;
    usec_t interrupted_at, led_at, retry_at;
    /* The answer if the command does not go on. */
    struct err why;
    manager_done_cb done;
    void *arg;
};

static void finish_command(struct switch_command *s, const struct err *e, const char *text)
{
    list_remove(&s->c->switch_commands, &s->node);
    s->done(s->arg, e, text);
    free(s);
}

static bool may_go_on(const struct switch_command *s)
{
    return !s->canceled && !s->c->close.pending && !s->c->member_status.parting && !s->c->retired;
}

static void on_switch_answer(void *arg, const struct err *e, const char *text)
{
    struct switch_command *s = arg;
    const usec_t now = clock_now(s->c->clock);
    const bool interrupted =
        (e->code == ERR_STATE || e->code == ERR_CANCELED) && s->interruptions < INTERRUPTIONS_MAX;
    if (!may_go_on(s) || !(interrupted || (e->code == ERR_AGAIN && s->cmd.repeats_on))) {
        finish_command(s, e, text);
        return;
    }
    s->why = *e;
    s->waits = true;
    s->led_at = now;
    s->retry_at = now + RETRY;
    if (!interrupted)
        return;
    s->interruptions++;
    s->interrupted_at = now;
    log_event(LOG_NOTICE, "command.interrupted", LOG_KV({"cluster", s->c->conf.name}), 1,
              "a command has lost its leader, and waits for the next one");
}

static void give_to_leader(struct switch_command *s)
{
    /* The answer may come, and free s, within the call. */
    const struct manager_cmd cmd = s->cmd;
    s->waits = false;
    cluster_command(s->c, &cmd, on_switch_answer, s);
}

static bool has_leader(const struct cluster *c, usec_t now)
{
    const struct coord *k = c->coord;
    return cluster_authority(c) == AUTHORITY_HELD ||
           (k->leader[0] && k->leader_boot != k->self.boot &&
            now - k->leader_changed_at < k->policy.leader_lease);
}

static void report_result(struct switch_command *s, enum interrupted_verdict verdict)
{
    const struct cluster *c = s->c;
    char text[512] = "";
    struct err e = {0};
    if (verdict == INTERRUPTED_DONE)
        snprintf(text, sizeof(text),
                 "%s is the primary of cluster %s now (before: %s), epoch %llu, timeline %u\n"
                 "%sthe leader changed while the command ran: the members' logs have its steps%s\n",
                 c->memory.writer, c->conf.name, s->given.primary,
                 (unsigned long long)c->topo.epoch, c->memory.timeline,
                 s->cmd.kind == MANAGER_ROLL ? "all nodes were restarted\n" : "",
                 s->cmd.kind == MANAGER_FAILOVER ? " and any loss" : "");
    else
        err_set(&e, ERR_REFUSED,
                "the leader changed before the command was done, and %s serves as the primary now: "
                "run the command again if it is still needed",
                c->memory.writer);
    finish_command(s, &e, text);
}

static void resume_command(struct switch_command *s)
{
    const struct cluster *c = s->c;
    const usec_t now = clock_now(c->clock);
    if (!may_go_on(s) || now - s->led_at >= LEADER_WAIT || now - s->interrupted_at >= SETTLE_WAIT) {
        finish_command(s, &s->why, "");
        return;
    }
    if (!has_leader(c, now))
        return;
    s->led_at = now;
    const bool serves =
        c->topo.writer >= 0 && c->topo.writer == view_find(&c->view, c->memory.writer);
    const enum interrupted_verdict verdict =
        interrupted_judge(&s->given, &c->view, &c->memory, serves);
    if (verdict == INTERRUPTED_DONE || verdict == INTERRUPTED_OVERTAKEN) {
        report_result(s, verdict);
    } else if (verdict == INTERRUPTED_REPEAT && now >= s->retry_at) {
        s->cmd.repeats_on = s->given.timeline;
        give_to_leader(s);
    }
}

void cluster_resume_tick(struct cluster *c)
{
    /* A repeat may end other commands, so the list is rotated and no pointer into it is kept. */
    for (size_t left = c->switch_commands.count; left > 0; left--) {
        struct list_node *first = list_pop_front(&c->switch_commands);
        if (!first)
            return;
        struct switch_command *s = LIST_ENTRY(first, struct switch_command, node);
        list_push_back(&c->switch_commands, &s->node);
        if (s->waits)
            resume_command(s);
    }
}

/* Returns true if one of the commands is with no leader, which could cancel it. */
static bool cancel_commands(struct cluster *c)
{
    bool waited = false;
    LIST_FOR_EACH (at, &c->switch_commands) {
        struct switch_command *s = LIST_ENTRY(at, struct switch_command, node);
        s->canceled = true;
        waited |= s->waits;
    }
    return waited;
}

void cluster_resume_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                            void *arg)
{
    if (cmd->kind == MANAGER_CANCEL && cancel_commands(c)) {
        done(arg, &(struct err){0}, "the interrupted command is not repeated: see tanist status\n");
        return;
    }
    const enum interrupted_kind kind = cmd->kind == MANAGER_SWITCHOVER ? INTERRUPTED_SWITCHOVER
                                       : cmd->kind == MANAGER_FAILOVER ? INTERRUPTED_FAILOVER
                                       : cmd->kind == MANAGER_ROLL     ? INTERRUPTED_ROLL
                                                                       : 0;
    if (!kind || !c->coord || !c->memory.timeline || cmd->dry_run || cmd->delay > 0) {
        cluster_command(c, cmd, done, arg);
        return;
    }
    struct switch_command *s = malloc(sizeof(*s));
    BUG_ON(!s);
    *s = (struct switch_command){.c = c, .cmd = *cmd, .given.kind = kind, .done = done, .arg = arg};
    (void)str_copy(s->given.named, sizeof(s->given.named), cmd->node);
    interrupted_note(&s->given, &c->view, &c->memory);
    list_push_back(&c->switch_commands, &s->node);
    give_to_leader(s);
}
