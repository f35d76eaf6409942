/* Private to actions_pg.c (connections, deadlines, the end), actions_sql.c and actions_demote.c (what is said to the
 * server). */
#ifndef TANIST_ACTIONS_PG_PRIVATE_H
#define TANIST_ACTIONS_PG_PRIVATE_H

#include "actions_pg.h"
#include "replication/base/list.h"
#include "hook.h"
#include "replication/pg/pgcontrol.h"

enum { SQL_MAX = 4096, ACTIONS_TARGET_PLAN_MAX = 16 };

struct actions_pg {
    struct actions port; /* first */
    uv_loop_t *loop;
    const struct clock *clock;
    struct list runs;
    bool closing;
    void (*closed)(void *arg);
    void *closed_arg;
};

struct actions_run;

/* What a step wants: the next statement is in run->sql, or the action is over. */
enum actions_verdict {
    STEP_SQL = 1,
    STEP_OPTIONAL,
    STEP_LAST, /* a statement that may end the server before it has answered */
    STEP_MOVE, /* go on at what.node; until then it was what.to */
    STEP_WAIT,
    STEP_DONE,
    STEP_FAIL
};
typedef enum actions_verdict (*actions_step_fn)(struct actions_run *r, const struct pgresult *prev);

enum actions_stage {
    RUN_WORKING = 0,
    RUN_ACHIEVED,  /* it ends well, whatever becomes of its remaining statements */
    RUN_LINGERING, /* its callback has come; the next action on the node may take its connection */
    RUN_ENDED      /* its handles are being closed */
};

/* What actions_await_consumers() has found. */
struct actions_consumers {
    int steps;
    usec_t began_at;
    /* The time after which the shutdown ends the logical walsenders, and the pids of the physical
     * ones, which it spares. As text, both together must fit into ACTION_ANSWER_MAX. */
    usec_t wait;
    char physical[ACTION_ANSWER_MAX - 16];
    /* The comma-separated pids of the logical walsenders that would hold up the shutdown. */
    char unconfirmed[SQL_MAX / 2];
};

/* The progress of actions_await_listeners(). */
struct actions_listeners {
    usec_t until;
    /* The present round began at this time of the server, in microseconds. */
    uint64_t since;
    int rounds;
};

struct actions_run {
    struct list_node link;
    struct actions_pg *owner;
    struct action what;
    action_done_cb done; /* NULL once it was called */
    void *arg;
    usec_t deadline;
    actions_step_fn step;
    int at;                           /* which statement comes next */
    int leader_lease_at;              /* the same of what comes before, on each connection */
    enum actions_verdict asked;       /* what the statement under way is */
    struct pgcontrol control, before; /* before: at what.to, when the action has moved on */
    struct hook *hook;
    uv_timer_t timer; /* between polls, and the start */
    char sql[SQL_MAX];
    char kept[SQL_MAX / 2]; /* a primary_conninfo, from one node to the other */
    struct err err;
    struct err refusal;    /* why the last STEP_OPTIONAL gave no result */
    struct err slot_error; /* SLOTS: of a step that has failed */
    struct term_fork fork; /* PROMOTE: as far as it is known */
    /* Of actions_clear_target(): how often it has asked, and what is left to do. */
    int target_queries;
    char target_plan[ACTIONS_TARGET_PLAN_MAX];
    struct actions_consumers consumers;
    struct actions_listeners listeners;
    int busy_polls; /* FENCE: how often the checkpointer was seen at work */
    enum { ORDER_LOCK_NONE = 0, ORDER_LOCK_TRIED, ORDER_LOCK_AWAITED, ORDER_LOCK_HELD } order_lock;
    enum actions_stage stage;
    int closing;
};

/* The machine of an action by SQL; NULL if it is none. */
actions_step_fn actions_sql_step(enum failover_effect_kind kind);
enum actions_verdict actions_fence_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_unfence_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_demote_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_before_stop_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_statement_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_end_senders_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_end_readers_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_create_slot_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_slots_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_shut_out_step(struct actions_run *r, const struct pgresult *prev);
enum actions_verdict actions_clear_target_step(struct actions_run *r, const struct pgresult *prev);
/* The statements that take a recovery target out of the server's files. Call it until it returns STEP_DONE or STEP_FAIL. */
enum actions_verdict actions_clear_target(struct actions_run *r, const struct pgresult *prev);
/* Gives logical consumers a moment to confirm all WAL, and fills r->consumers. Call it until it returns STEP_DONE. */
enum actions_verdict actions_await_consumers(struct actions_run *r, const struct pgresult *prev);
/* Gives every tanist a moment to receive the last notifications. Call it until it returns STEP_DONE. */
enum actions_verdict actions_await_listeners(struct actions_run *r, const struct pgresult *prev);

#define ACTIONS_READ_CONNINFO "SELECT pg_catalog.current_setting('primary_conninfo', true)"
/* The step before a statement that holds a primary_conninfo. */
enum actions_verdict actions_step_quiet(struct actions_run *r);

#endif
