#include "cluster_forwarded_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster.h"
#include "cluster_command.h"
#include "cluster_coord.h"
#include "cluster_location.h"
#include "replication/base/bug.h"
#include "replication/base/log.h"
#include "replication/base/str.h"

/* ---- a command as text: [from PRIMARY] KIND LOSS DELAY NODE ---- */

/* A dry run, a repeat and a rebuild in place are kinds of their own.
 * A repeat has its timeline in place of the delay. */
static const struct {
    const char *name;
    enum manager_cmd_kind kind;
    bool dry_run, in_place, repeats;
} kinds[] = {{"switchover", .kind = MANAGER_SWITCHOVER},
             {"switchover-again", MANAGER_SWITCHOVER, .repeats = true},
             {"switchover-dry-run", MANAGER_SWITCHOVER, .dry_run = true},
             {"failover", .kind = MANAGER_FAILOVER},
             {"failover-again", MANAGER_FAILOVER, .repeats = true},
             {"failover-dry-run", MANAGER_FAILOVER, .dry_run = true},
             {"roll", .kind = MANAGER_ROLL},
             {"roll-again", MANAGER_ROLL, .repeats = true},
             {"cancel", .kind = MANAGER_CANCEL},
             {"adopt", .kind = MANAGER_ADOPT},
             {"rebuild", .kind = MANAGER_REBUILD},
             {"rebuild-in-place", MANAGER_REBUILD, .in_place = true},
             {"rebuild-wait", .kind = MANAGER_REBUILD_WAIT},
             {"drain", .kind = MANAGER_DRAIN},
             {"undrain", .kind = MANAGER_UNDRAIN},
             {"reindexed", .kind = MANAGER_REINDEXED},
             {"hold-on", .kind = MANAGER_HOLD_ON},
             {"hold-off", .kind = MANAGER_HOLD_OFF},
             {"maintenance-on", .kind = MANAGER_MAINTENANCE_ON},
             {"maintenance-off", .kind = MANAGER_MAINTENANCE_OFF}};

/* The second word of a command. A leader that does not know a word takes it for no flag. */
static const char LOSS_FORCED[] = "1", LOSS_ACCEPTED[] = "2";

static void write_command(const struct manager_cmd *cmd, char out[FORWARDED_COMMAND_WHAT_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, FORWARDED_COMMAND_WHAT_MAX);
    if (cmd->from[0])
        strbuf_addf(&b, "from %s ", cmd->from);
    const bool in_place = cmd->in_place && cmd->kind == MANAGER_REBUILD;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (kinds[i].kind == cmd->kind && kinds[i].dry_run == cmd->dry_run &&
            kinds[i].in_place == in_place && kinds[i].repeats == (cmd->repeats_on != 0))
            strbuf_adds(&b, kinds[i].name);
    strbuf_addf(&b, " %s %lld %s",
                cmd->force              ? LOSS_FORCED
                : cmd->accept_data_loss ? LOSS_ACCEPTED
                                        : "0",
                (long long)(cmd->repeats_on ? cmd->repeats_on : cmd->delay), cmd->node);
}

/* The next word; *p is moved behind the blank after it. */
static bool take_word(const char **p, char *out, size_t cap)
{
    const size_t n = strcspn(*p, " ");
    if (!(*p)[n] || !slice_copy(out, cap, (struct slice){*p, n}))
        return false;
    *p += n + 1;
    return true;
}

static bool read_command(const char *p, struct manager_cmd *out)
{
    char kind[24], loss[4], delay[24];
    uint64_t us = 0;
    *out = (struct manager_cmd){0};
    if (slice_starts(slice_of(p), "from ") &&
        (!take_word(&p, kind, sizeof(kind)) || !take_word(&p, out->from, sizeof(out->from))))
        return false;
    if (!take_word(&p, kind, sizeof(kind)) || !take_word(&p, loss, sizeof(loss)) ||
        !take_word(&p, delay, sizeof(delay)) || !str_to_u64(delay, &us) || us > INT64_MAX / 2 ||
        !str_copy(out->node, sizeof(out->node), p))
        return false;
    out->force = strcmp(loss, LOSS_FORCED) == 0;
    out->accept_data_loss = out->force || strcmp(loss, LOSS_ACCEPTED) == 0;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (strcmp(kinds[i].name, kind) != 0)
            continue;
        out->kind = kinds[i].kind;
        out->dry_run = kinds[i].dry_run;
        out->in_place = kinds[i].in_place;
        out->delay = kinds[i].repeats ? 0 : (usec_t)us;
        out->repeats_on = kinds[i].repeats ? (uint32_t)us : 0;
    }
    return out->kind != 0;
}

/* ---- here a command was given ---- */

void cluster_send_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                          void *arg)
{
    char what[FORWARDED_COMMAND_WHAT_MAX];
    struct err e = {0};
    write_command(cmd, what);
    const int i = forwarded_commands_ask(&c->forwarded_commands->core, what, clock_now(c->clock));
    if (i < 0) {
        err_set(&e, ERR_LIMIT, "%d commands are already waiting for the leader",
                FORWARDED_COMMAND_ASKS_MAX);
        done(arg, &e, "");
        return;
    }
    if (cmd->dry_run)
        forwarded_commands_mark_preview(&c->forwarded_commands->core, i);
    c->forwarded_commands->asks[i].done = done;
    c->forwarded_commands->asks[i].arg = arg;
    c->forwarded_commands->asks[i].rolls = cmd->kind == MANAGER_ROLL;
    if (cmd->kind == MANAGER_ROLL)
        (void)publish_take_longest_wait(c->publish, c->index);
    cluster_coord_tick(c);
}

static void report_results(struct cluster *c)
{
    struct forwarded_command *r = malloc(sizeof(*r));
    BUG_ON(!r);
    int i;
    while ((i = forwarded_commands_result(&c->forwarded_commands->core, c->coord,
                                          clock_now(c->clock), r)) >= 0) {
        struct err e = {0};
        if (r->code)
            err_set(&e, r->code, "%s", r->error);
        const size_t n = strlen(r->report);
        if (c->forwarded_commands->asks[i].rolls && n > 0)
            snprintf(r->report + n, sizeof(r->report) - n,
                     "longest pause of a client of this member: %lld ms\n",
                     (long long)(publish_take_longest_wait(c->publish, c->index) / USEC_PER_MS));
        c->forwarded_commands->asks[i].done(c->forwarded_commands->asks[i].arg, &e, r->report);
    }
    free(r);
}

/* ---- here it is run ---- */

static void on_run(void *arg, const struct err *e, const char *text)
{
    struct forwarded_command_run *r = arg;
    r->busy = false;
    forwarded_commands_done(&r->c->forwarded_commands->core, &r->job, e, text);
    if (!r->c->close.pending)
        cluster_mark_dirty(r->c);
}

static void start_job(struct cluster *c, const struct forwarded_command_job *j)
{
    struct forwarded_command_run *r = &c->forwarded_commands->runs[j->slot];
    struct manager_cmd cmd;
    struct err e = {0};
    if (r->busy)
        err_set(&e, ERR_STATE, "an earlier command has not ended");
    else if (!read_command(j->what, &cmd))
        err_set(&e, ERR_INVALID, "the leader does not know this command");
    if (e.code) {
        forwarded_commands_done(&c->forwarded_commands->core, j, &e, "");
        return;
    }
    *r = (struct forwarded_command_run){.c = c, .job = *j, .busy = true};
    cmd.cluster = c->index;
    log_event(LOG_INFO, "command.carried", LOG_KV({"cluster", c->conf.name}), 1,
              "from another tanist: %s", j->what);
    cluster_command(c, &cmd, on_run, r);
}

/* ---- between the coordination and etcd ---- */

void cluster_forwarded_commands_see(struct cluster *c, const struct kv_answer *a)
{
    forwarded_commands_see(&c->forwarded_commands->core, c->coord, a, clock_now(c->clock));
}

static void on_forwarded_command_answer(void *arg, const struct kv_answer *a)
{
    struct cluster *c = arg;
    if (c->close.pending)
        return;
    a = cluster_location_screen(c, a);
    forwarded_commands_learn(&c->forwarded_commands->core, c->coord, a, clock_now(c->clock));
    if (c->member_status.parting) {
        cluster_parted(c);
        return;
    }
    if (a->outcome == KV_REFUSED)
        coord_watch_fired(c->coord);
    cluster_forwarded_commands_work(c);
    cluster_coord_tick(c);
}

void cluster_forwarded_commands_work(struct cluster *c)
{
    struct forwarded_command_job j;
    while (forwarded_commands_job(&c->forwarded_commands->core, c->coord, clock_now(c->clock), &j))
        start_job(c, &j);
    report_results(c);
}

/* ---- start and stop ---- */

struct cluster_forwarded_commands *cluster_forwarded_commands_new(void)
{
    struct cluster_forwarded_commands *e = calloc(1, sizeof(*e));
    BUG_ON(!e);
    forwarded_commands_init(&e->core);
    e->on_answer = on_forwarded_command_answer;
    return e;
}

void cluster_forwarded_commands_end(struct cluster *c, const struct err *e)
{
    for (int i = 0; c->forwarded_commands && i < FORWARDED_COMMAND_ASKS_MAX; i++)
        if (c->forwarded_commands->core.asks[i].number) {
            c->forwarded_commands->core.asks[i].number = 0;
            c->forwarded_commands->asks[i].done(c->forwarded_commands->asks[i].arg, e, "");
        }
}
