/* One cluster's control plane: its nodes, view, memory, failover machine and what was published last. Made and owned by
 * the manager; manager's loop only. Not for other folders: they use manager.h, status.h and query.h.
 *
 * observe (nodes) -> view -> decide (cluster_decide) -> act (cluster_failover.c) -> publish (cluster_publish). Probe
 * callbacks only record and mark dirty; decisions are taken in a turn of their own. */
#ifndef TANIST_CLUSTER_H
#define TANIST_CLUSTER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

#include "replication/action/actions.h"
#include "replication/base/loop.h"
#include "cluster_readiness.h"
#include "cluster_agree.h"
#include "replication/core/coordination/council.h"
#include "replication/core/failover/failover.h"
#include "replication/core/decide/planned.h"
#include "replication/core/decide/prepare.h"
#include "replication/core/decide/rejoin.h"
#include "replication/core/decide/slots.h"
#include "replication/core/observe/term.h"
#include "journal.h"
#include "replication/manager.h"
#include "replication/monitor/node.h"
#include "replication/publish/publish.h"

enum {
    CLUSTER_EVENTS_MAX = 512,
    CLUSTER_REPORT_MAX = 8192,
    CLUSTER_TICK_MS = 100,
    CLUSTER_RUN_TICK_MS = 20,
    CLUSTER_STALL_MS = 200 /* a tick that is later than this: the loop stood still */
};

/* An operator's command that waits for the machine, and what its report needs. */
struct cluster_command {
    bool active;
    enum manager_cmd_kind kind;
    manager_done_cb done;
    void *arg;
};

/* A switchover that waits for a replica to keep up, while command.active. No writer is held yet. */
struct cluster_preparing {
    struct cluster_command command;
    /* Names, because a reload may move the nodes. `named` is empty for any replica. */
    char writer[TOPO_NAME_MAX], named[TOPO_NAME_MAX];
    bool accept_loss;
    struct prepare wait;
    usec_t probed_at;
};

/* DRAIN and UNDRAIN are answered when every worker knows. */
enum { CLUSTER_WAITS_MAX = 8 };
struct cluster_wait {
    manager_done_cb done; /* NULL: none */
    void *arg;
    char node[TOPO_NAME_MAX];
    bool drained;
    usec_t until;
};

/* Moments of a run, for the report and the log. */
/* Runs that ended, and how long they held writes; by planned and by success. */
struct cluster_runs {
    uint64_t n;
    usec_t held;
};

struct cluster_run {
    usec_t detected_at, held_at, drained_at, promote_sent_at, promoted_at, announced_at;
    usec_t step_down_at; /* demote = sql: the old primary was told to restart */
    uint64_t lost_bytes;
    lsn_t lost_from, lost_to;
    bool lost_known;
    /* A silent member had a permit after the last moment that the promoted node is known to cover. */
    bool lost_unseen;
    usec_t
        lost_time; /* asynchronous mode: commits of so long before the end may be lost; 0: not known */
    int from, to; /* nodes */
};

/* Wishes for samples, bit i: of cluster i. Set by any thread (fetch_or acq_rel), which then wakes the manager; cleared by the
 * manager when a round begins, so that one wake serves all that wish before it. */
enum sample_need {
    SAMPLE_NONE = 0,
    SAMPLE_OF_USE,  /* nobody waits, but it would spare somebody the wait */
    SAMPLE_TO_TURN, /* somebody waits to choose another replica */
    SAMPLE_AWAITED, /* somebody waits for what it wrote or saw */
    SAMPLE_NR
};
struct cluster_wishes {
    _Atomic uint64_t samples[SAMPLE_NR];
    _Atomic uint64_t shows; /* somebody waits for what the writer shows (core/observe/visible.h) */
};

struct strbuf;
struct store;

/* This daemon's place among several (cluster_council.c). */
struct cluster_seat {
    int64_t revision; /* of the state that was taken last */
    uint64_t reign;   /* of it, */
    uint64_t epoch;   /* and the epoch of its first snapshot */
    bool may_decide;  /* by the configuration, and no stop has begun */
    uint64_t term;    /* in which we decided when it was looked at last; 0: we did not */
    enum council_trouble trouble;
    char wanted[TOPO_NAME_MAX]; /* the writer that this daemon has chosen; empty: none */
    uint64_t epoch_min;         /* for it */
    uint64_t let_go_reign;      /* our workers have drained all before this reign, */
    usec_t let_go_at;           /* since then */
    bool record_awaited;        /* a run waits until its step is recorded */
    bool parting;               /* no decisions any more */
    usec_t part_until;
    struct council_mark journaled;
    struct cluster_agree agree;
    /* When a failure of etcd is logged next (0: there is none), and whether it was. */
    usec_t etcd_log_at;
    bool etcd_logged;
};

struct cluster {
    int index; /* in the configuration and of the publish slot */
    struct loop *loop;
    const struct clock *clock;
    struct publish *publish;
    struct actions *actions;
    struct cluster_wishes *wishes;
    struct store *store;     /* borrowed; NULL: this daemon is alone, */
    struct council *council; /* and there is no council */
    struct cluster_seat seat;
    struct cluster_errands *errands; /* cluster_errand.c; NULL without a council */

    struct cluster_conf conf;
    struct failover_conf failover_conf;
    struct health_policy health_policy;
    struct lag_policy lag_policy;
    struct outlier_policy outlier_policy;
    usec_t slow_start; /* for SHOW NODES */
    struct decide_policy decide_policy;
    struct failover_policy failover_policy;

    int n_nodes;
    struct node *nodes[TOPO_NODES_MAX];
    struct view view;
    struct tilt tilt;
    usec_t ticked_at, stalled_at; /* the last tick; the end of the last stall of our own loop */

    /* What is journaled. */
    char state_dir[512]; /* empty: nothing is kept */
    int lock;            /* keeps others from our files there; -1: none */
    bool retired;        /* another process decides, and writes them (cluster_retire.c) */
    bool journal_broken; /* said so once */
    struct decide_memory memory;
    uint64_t version_reserved;
    uint64_t followers; /* bit i: node i is there as a replica on the writer's timeline */
    bool maintenance;
    struct planned planned;
    bool
        interrupted; /* an earlier process ended in the middle of a run: it may have left a soft fence behind */

    struct cluster_readiness readiness;
    struct decision decision;
    enum decide_verdict said; /* verdict that was logged last */
    struct topology topo;     /* published last */
    struct topology scratch;
    bool writer_moved;        /* see cluster_hold_if_moved */
    usec_t leader_certain_at; /* when the writer's Patroni last said that it leads; 0: never */
    struct term_fork fork;    /* of the last promotion */
    usec_t writerless_at;     /* since when there is no writer; of no meaning while there is one */

    struct failover failover;
    struct failover_effects effects;
    struct failover_event events[CLUSTER_EVENTS_MAX];
    int first_event, n_events;
    bool pumping;
    uint64_t drain_epoch; /* 0: no barrier is awaited */
    usec_t drain_deadline;
    int run_ticks;
    struct cluster_run run;
    struct cluster_runs runs[2][2];
    struct cluster_command command;
    struct cluster_preparing preparing;
    struct manager_cmd plan; /* a switchover that begins at plan_at */
    usec_t plan_at;          /* 0: none */
    usec_t plan_wall;        /* the same by the wall clock, for the journal */
    struct cluster_wait waits[CLUSTER_WAITS_MAX];
    usec_t began; /* nodes that are first seen soon after have not been away */

    /* Repairs outside of runs: bit i while an action on node i is under way, and when the next one may start. */
    uint64_t repairing;
    uint64_t slotless; /* followers whose slot could not be made: they are pointed without one */
    usec_t repair_at[TOPO_NODES_MAX];
    usec_t witness_at[TOPO_NODES_MAX]; /* not sooner: the role may have no right to do it */
    struct slots_idle idle[TOPO_NODES_MAX];
    char idle_slot[TOPO_NAME_MAX];        /* for DROP_SLOT */
    struct observe_slots slots_of_others; /* on the writer, when it was asked last */
    int slots_seen_on;
    usec_t
        silent_since[TOPO_NODES_MAX], /* a replica that points at the writer but does not stream */
        diverged_since
            [TOPO_NODES_MAX]; /* a replica with WAL that the writer's history does not have */

    /* Quorum mode (cluster_quorum.c). */
    struct quorum_policy quorum_policy;
    struct quorum_watch watch;
    struct quorum_step quorum_step;
    enum quorum_reason quorum_said;
    bool quorum_clearing, confirming;
    uint64_t weak_covered; /* so many of the commits below `on` are on the quorum */
    usec_t apply_at;

    usec_t ended_at; /* of the last run */
    bool promoted_last;
    usec_t rejoin_at[TOPO_NODES_MAX]; /* not sooner */

    usec_t settle_until; /* after a run: watch the followers closely */

    enum sample_need sample_need; /* for the next round of samples */
    enum sample_need sampled_for; /* what the last one was for */
    usec_t sampled_at;            /* its start */
    uint64_t sampling;            /* bit i: node i has not answered it */

    uv_timer_t tick, soon, sample_timer;
    bool dirty;
    int dropping; /* nodes that a reload removed and whose close is awaited */
    int closing;  /* handles and nodes whose close is awaited; 0 while open */
    void (*on_closed)(void *arg);
    void *closed_arg;
};

/* What a cluster borrows from the manager. */
struct cluster_env {
    struct loop *loop;
    const struct clock *clock;
    struct publish *publish;
    struct actions *actions;
    struct cluster_wishes *wishes; /* of all clusters */
    struct store *store;           /* NULL: alone */
};

/* Reads the journal. Returns owned, or NULL with err set. */
struct cluster *cluster_new(const struct cluster_env *env, const struct repl_conf *conf, int index,
                            struct err *e);
void cluster_start(struct cluster *c);
void cluster_close(struct cluster *c, void (*done)(void *arg),
                   void *arg);          /* idempotent; c stays readable */
void cluster_parted(struct cluster *c); /* goes on with it, when the council was told */
void cluster_free(struct cluster *c);
/* Nodes may come, go and change. Not during a run. */
void cluster_reload(struct cluster *c, const struct repl_conf *conf);

void cluster_hint(struct cluster *c, uint64_t nodes);
void cluster_want_sample(struct cluster *c, enum sample_need need);
void cluster_acked(struct cluster *c); /* a worker acknowledged something */
/* Is everything paused by command? */
void cluster_paused(struct cluster *c, bool paused);
/* RESUME after a restart of tanist, which had ended the pause itself. False: there is nothing to resume. */
bool cluster_resume_left(struct cluster *c);
void cluster_command(struct cluster *c, const struct manager_cmd *cmd, manager_done_cb done,
                     void *arg);

/* cluster_retire.c. Another process is to decide in place of this one, which goes on observing for the clients that it has. ERR_AGAIN: an
 * action on a node is under way. And back, if the other one has failed; ERR_STATE: it is still there. */
int cluster_retire(struct cluster *c, struct err *e) MUST_CHECK;
int cluster_unretire(struct cluster *c, struct err *e) MUST_CHECK;

/* ---- between the cluster*.c files ---- */
/* A switchover that was planned for now begins. */
void cluster_plan_due(struct cluster *c);
/* What an earlier process had planned. */
void cluster_plan_take(struct cluster *c, const struct journal_record *r);
/* False: there is no run, or it has told a node to promote. */
bool cluster_failover_cancel(struct cluster *c);

/* Ranks the candidates for r. Returns the present or last primary, or -1. */
int cluster_rank(const struct cluster *c, const struct failover_request *r,
                 struct candidate_list *list);
/* 0 if a run could start now; else ERR_REFUSED and why. */
int cluster_run_check(struct cluster *c, const struct failover_request *r, struct err *e);
/* Starts a run. If that returns 0, the end of the run answers the command. */
int cluster_run_command(struct cluster *c, const struct failover_request *r,
                        const struct cluster_command *command, struct err *e);

/* The wait before a switchover (cluster_prepare.c). If the start returns 0, the command is answered later: by the run, or
 * with the reason why none began. */
int cluster_prepare_start(struct cluster *c, const struct failover_request *r,
                          const struct cluster_command *command, struct err *e);
/* Call after each decision. */
void cluster_prepare_tick(struct cluster *c);
/* Ends the wait, if there is one, and answers its command with `why`. */
void cluster_prepare_end(struct cluster *c, const char *why);
/* Lines for the report of a dry run: what the switchover from `writer` to `next` would wait for, and whom it would miss. */
void cluster_prepare_plan(const struct cluster *c, int writer, int next, struct strbuf *b);

/* node is the primary of a cluster that was made anew (cluster_adopt.c). */
void cluster_adopt(struct cluster *c, const struct manager_cmd *cmd, int node, manager_done_cb done,
                   void *arg);

/* Decides soon, in a turn of its own (cluster.c). */
void cluster_mark_dirty(struct cluster *c);
void cluster_decide_in(struct cluster *c, usec_t wait); /* ... or after so long, at the latest */
void cluster_probe_all(struct cluster *c);
/* Answers the commands that wait for the workers and need not any more; e: all of them. */
void cluster_answer_waits(struct cluster *c, const struct err *e);
/* Judges who gets no reads because it answers worse than the others (cluster_outlier.c). */
void cluster_outliers(struct cluster *c);
struct failover_input cluster_input(struct cluster *c);
enum authority cluster_authority(const struct cluster *c);

/* ---- several daemons (cluster_council.c); without a council all of it is as for one ---- */
void cluster_council_configure(struct cluster *c, const struct repl_conf *conf);
void cluster_council_tick(struct cluster *c);
/* The office's term, for what is done to nodes; 0: there is no council, or another one decides. */
uint32_t cluster_term(const struct cluster *c);
void cluster_claim_nodes(struct cluster *c);
/* The writer from now on: published as soon as all members can know it. */
void cluster_assign(struct cluster *c, int writer, bool holding, uint64_t epoch_min);
/* What is published is what the store says. */
void cluster_assigned(const struct cluster *c, struct decide_publish *what);
/* Is m recorded for all? If not it will be: ask again. */
bool cluster_recorded(struct cluster *c, const struct decide_memory *m);
/* Has everybody else let go of the writer that was before? */
bool cluster_others_drained(const struct cluster *c);
usec_t cluster_heard_at(const struct cluster *c);
/* Asynchronous mode: until when members that do not answer may have acknowledged commits; or 0. */
usec_t cluster_silent_until(const struct cluster *c);
const char *cluster_decider(const struct cluster *c);
void cluster_council_resign(struct cluster *c);
/* False: the good-bye is under way; ask again. */
bool cluster_council_part(struct cluster *c);
/* The run's step is recorded; another tanist decides: there is no run any more (cluster_failover.c). */
void cluster_run_recorded(struct cluster *c);
void cluster_run_drop(struct cluster *c);

/* From the configuration (cluster_configure.c). */
void cluster_set_policies(struct cluster *c, const struct repl_conf *conf);
void cluster_add_nodes(struct cluster *c, const struct repl_conf *conf);
/* One of the things that are closed before the cluster is freed. */
void cluster_closed_one(void *arg);

/* Publishes if anything differs from the last snapshot; a new epoch is journaled before (cluster_publish.c). */
void cluster_publish(struct cluster *c, int writer, bool holding, uint64_t epoch_min);
/* Writes memory, drained nodes and maintenance. 0 also without persistence. What must not happen without its intent on
 * disk (quorum mode) looks at the result, and at cluster_recorded(). */
int cluster_journal(struct cluster *c, const struct decide_memory *m, struct err *e);
void cluster_fill_record(const struct cluster *c, const struct decide_memory *m,
                         struct journal_record *r);
int cluster_read_journal(struct cluster *c, struct journal_record *r, struct err *e);
void cluster_take_record(struct cluster *c, const struct journal_record *r);
void cluster_journal_now(struct cluster *c); /* here only, not in the store; a failure is logged */
void cluster_take_drained(struct cluster *c, const struct journal_record *r);

/* Two managers would promote two nodes: from the first sign of another one on tanist only follows, until the configuration is
 * read anew and no node shows one (cluster_follow.c). */
void cluster_respect_manager(struct cluster *c, const struct view_node *n,
                             const struct node_conf *conf);
/* At every tick: starts the requests to Patroni, and the lookups and checks of addresses, that are due. */
void cluster_follow_tick(struct cluster *c);
/* Before every decision: puts the mode and Patroni's verdicts into the view. */
void cluster_judge_patroni(struct cluster *c);
/* The on_patroni of node_sink. */
void cluster_patroni_answered(void *arg);
/* cluster_moved.c. The on_addr of node_sink. */
void cluster_node_moved(void *arg, struct node *node);
/* After the writer's node has moved to another server, withholds the writer until every worker has left the old server. */
void cluster_hold_if_moved(struct cluster *c, struct decide_publish *what);
/* A control connection to this node has failed. If it reached another server, the node's address is checked. */
void cluster_connect_failed(struct cluster *c, const char *node, const struct err *e);
/* Where nodes report to (cluster_observe.c). */
struct node_sink cluster_sink(struct cluster *c);

/* Runs of the failover machine (cluster_failover.c). */
const char *cluster_node_name(const struct cluster *c, int i);
void cluster_failover_start(struct cluster *c);
int cluster_run_start(struct cluster *c, const struct failover_request *r, struct err *e);
/* A tick or a change of the view while a run is under way. */
void cluster_failover_tick(struct cluster *c);
void cluster_action_ended(struct cluster *c, const struct failover_effect *fx, const struct err *e);

/* Slots of others: what a change of the writer would leave behind, and did (cluster_slots.c). */
void cluster_slots_plan(const struct cluster *c, int writer, int next, struct strbuf *b);
void cluster_slots_look(struct cluster *c, int writer);

/* Actions on nodes (cluster_action.c). repair: not part of a run. Returns 0 when the action is under way. */
void cluster_place(const struct cluster *c, int node, struct action_place *out);
int cluster_action(struct cluster *c, enum failover_effect_kind kind, int node, int to,
                   usec_t timeout, bool repair);
/* Fences old primaries that came back, points strays at the writer. Outside of runs. */
void cluster_repair(struct cluster *c);
/* One more step of the cohort while the writer is healthy; outside of runs (cluster_quorum.c). */
void cluster_quorum(struct cluster *c);
enum quorum_reason cluster_quorum_safe(const struct cluster *c);
/* Commits with synchronous_commit below `on` that the quorum need not have. */
uint64_t cluster_quorum_weak(const struct cluster *c);
/* Another node is the writer: it has them or not. */
void cluster_quorum_weak_gone(struct cluster *c);
/* The checkpoint that quorum mode waits for ended. */
void cluster_quorum_confirmed(struct cluster *c, const struct err *e, usec_t started_at);
/* The names that were cleared are gone. */
void cluster_quorum_cleared(struct cluster *c);
uint64_t cluster_random(void);
/* No repairs of replicas for a moment. */
void cluster_rest(struct cluster *c, usec_t now);

#endif
