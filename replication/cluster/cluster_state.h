/* The state of one cluster's control plane, and what can be read from it: nodes, view, memory,
 * failover machine and the last snapshot. The lowest file of this folder. Owned by the manager;
 * manager's loop only. The proxy uses manager.h, status.h and query.h instead. */
#ifndef TANIST_CLUSTER_STATE_H
#define TANIST_CLUSTER_STATE_H

#include <stdatomic.h>
#include <uv.h>

#include "cluster_agree.h"
#include "cluster_changes.h"
#include "cluster_clean_stop.h"
#include "cluster_collations.h"
#include "cluster_election.h"
#include "cluster_lease.h"
#include "cluster_failsafe.h"
#include "cluster_forget.h"
#include "cluster_readiness.h"
#include "cluster_synchronous.h"
#include "journal.h"
#include "replication/action/actions.h"
#include "replication/base/list.h"
#include "replication/base/loop.h"
#include "replication/core/coordination/coord.h"
#include "replication/core/coordination/forwarded_command.h"
#include "replication/core/coordination/site_boot.h"
#include "replication/core/failover/failover.h"
#include "replication/core/decide/planned.h"
#include "replication/core/decide/prepare.h"
#include "replication/core/decide/proof.h"
#include "replication/core/decide/received.h"
#include "replication/core/decide/rejoin.h"
#include "replication/core/observe/term.h"
#include "replication/monitor/node.h"
#include "replication/publish/publish.h"
#include "replication/core/sample_need.h"
#include "manager_cmd.h"

enum {
    CLUSTER_EVENTS_MAX = 512,
    CLUSTER_REPORT_MAX = 8192,
    CLUSTER_TICK_MS = 100,
    CLUSTER_RUN_TICK_MS = 20,
    CLUSTER_STALL_MS = 200 /* a tick that is later than this: the loop stood still */
};

struct cluster;

/* An operator's command that waits for the machine, and what its report needs. */
struct cluster_command {
    bool active;
    enum manager_cmd_kind kind;
    /* A switchover may lose what core/decide/unreplicated.h names. */
    bool accept_data_loss;
    manager_done_cb done;
    void *arg;
};

/* A switchover that waits for a replica to keep up, while command.active. Writes are not held yet. */
struct cluster_preparing {
    struct cluster_command command;
    /* Names, because a reload may move the nodes. `named` is empty for any replica. */
    char primary[TOPO_NAME_MAX], named[TOPO_NAME_MAX];
    /* Only with node_command are there a CHECKPOINT and a status, and after slow ones another preflight. */
    enum {
        PREPARING_REPLICA = 0,
        PREPARING_PREFLIGHT,
        PREPARING_CHECKPOINT,
        PREPARING_STATUS,
        PREPARING_PREFLIGHT_AGAIN
    } stage;
    /* The end of the last preflight, and what it found. This outlasts the wait. */
    usec_t preflight_at;
    struct preflight_watched watched;
    /* Why a preflight has ended the switchover, perhaps during its run; code 0: none has. */
    struct err objection;
    uint64_t serial;
    /* The named node, a remote one, was told to stream from the primary. */
    bool repointed;
    struct prepare wait;
    usec_t probed_at;
};

/* DRAIN and UNDRAIN are answered when every worker knows. HOLD has no node, and drains the whole cluster. */
enum { CLUSTER_WAITS_MAX = 8 };
struct cluster_wait {
    manager_done_cb done; /* NULL: none */
    void *arg;
    char node[TOPO_NAME_MAX];
    bool drained;
    usec_t until;
};

/* REBUILD ... WAIT (cluster_rebuild.c). */
struct cluster_rebuild_wait {
    manager_done_cb done; /* NULL: none */
    void *arg;
    char node[TOPO_NAME_MAX];
    int progress;
    usec_t until;
};

/* Runs that ended, and how long they held writes; by planned and by success. */
struct cluster_runs {
    uint64_t n;
    usec_t held;
};

/* Moments of a run, for the report and the log. */
struct cluster_run {
    usec_t detected_at, held_at, drained_at, promoted_at, announced_at;
    usec_t step_down_at; /* the old primary was told to restart, or to stop */
    /* Receives the results of FX_STOP and FX_START (cluster_stop.h). */
    void (*stop_ended)(struct cluster *c, const struct failover_effect *fx, const struct err *e);
    uint64_t lost_bytes;
    lsn_t lost_from, lost_to;
    bool lost_known;
    /* A silent member had a write lease after the last moment that the promoted node is known to cover. */
    bool lost_unseen;
    usec_t
        lost_time; /* asynchronous mode: commits of so long before the end may be lost; 0: not known */
    int from, to; /* nodes */
};

/* Sample requests; bit i is for cluster i. Any thread sets a bit (fetch_or acq_rel) and then wakes the manager. The manager
 * clears it when a round begins, so that one wakeup serves all earlier requests. */
struct sample_requests {
    _Atomic uint64_t samples[SAMPLE_NR];
    _Atomic uint64_t shows; /* a read waits for the primary's snapshot (core/observe/visible.h) */
};

/* The shell's part of core/decide/history.h (cluster_history.c). */
struct cluster_history {
    /* The node of view.acknowledged. Two promotions may have taken the same timeline number. */
    char primary[TOPO_NAME_MAX];
    /* The primary's position that was journaled last, and when. */
    lsn_t saved_lsn;
    usec_t saved_at;
    /* The same for the minimum LSN. */
    struct minimum_lsn saved_minimum;
    usec_t minimum_saved_at;
    /* When the operator was last known to work on the nodes; 0: the primary has been judged since. */
    usec_t work_at;
    /* The server that was last announced without a failover. */
    int64_t announced_start;
    uint32_t announced_timeline;
    /* The last incarnation of the primary that began to serve in failsafe mode. */
    int64_t unjudged_start;
    /* What the primary writes since a start that the shared record lacks, and the last such start. Zeroed: there is none. */
    struct reused_lsns unrecorded;
    int64_t unrecorded_start;
    /* When each replica may be detached again. */
    usec_t detach_at[TOPO_NODES_MAX];
};

struct cluster_node_run;
struct name_watch;
struct etcd;
struct etcd_set;

/* The etcds of all sites (cluster_location.c). */
struct cluster_location {
    struct locator core;
    struct cluster_location_client {
        struct cluster *c;
        uint64_t serial; /* as in struct etcd_set */
    } clients[KV_ETCDS_MAX];
    /* The last request of cluster_etcd_send(). */
    int sent_to;
    usec_t sent_at;
    struct site_boot boot;
    /* The wait for the standby sites has been logged. */
    bool wait_logged;
};

/* SITE TAKEOVER (cluster_takeover.c). */
struct cluster_takeover {
    manager_done_cb done; /* NULL: none */
    void *arg;
    char site[TOPO_NAME_MAX];
    /* As in struct location: that of this takeover, and that of the one before it. */
    uint64_t id, former_id;
    usec_t began;
};

/* SITE START (cluster_site_start.c). */
struct cluster_site_start {
    manager_done_cb done; /* NULL: none */
    void *arg;
    char site[TOPO_NAME_MAX];
    usec_t began;
    char report[CLUSTER_REPORT_MAX];
};

/* This daemon's place among several (cluster_coord.c). */
struct cluster_member_status {
    int64_t revision;    /* of the state that was taken last */
    uint64_t generation; /* of it, */
    uint64_t epoch;      /* and the epoch of its first snapshot */
    int site;            /* of this member (core/decide/sites.h) */
    usec_t worked_at;    /* as the leader */
    usec_t shut_out_at;  /* since then, nodes refuse or ignore only this member; 0: they do not */
    bool may_decide;     /* by the configuration, and no stop has begun */
    uint64_t term;       /* our leader term at the last check; 0: we did not lead */
    enum coord_trouble trouble;
    char wanted[TOPO_NAME_MAX];  /* the primary that this daemon has chosen; empty: none */
    uint64_t epoch_min;          /* for it */
    uint64_t drained_generation; /* our workers have drained all earlier generations */
    usec_t drained_at;           /* since then */
    bool record_awaited;         /* a run waits until its step is recorded */
    bool parting;                /* no decisions any more */
    usec_t part_until;
    struct coord_mark journaled;
    struct location location; /* of the state that was taken last */
    struct cluster_agree agree;
    struct cluster_failsafe failsafe;
    struct cluster_forget forget;
    /* When a failure of etcd is logged next (0: there is none), and whether it was. */
    usec_t etcd_log_at;
    bool etcd_logged;
    /* When a low quota may be logged again. */
    usec_t quota_log_at;
    /* Receives etcd's answers to the coordination's requests. */
    void (*on_answer)(void *arg, const struct kv_answer *a);
};

/* A forwarded command that this member runs as the leader. */
struct forwarded_command_run {
    struct cluster *c;
    struct forwarded_command_job job;
    bool busy;
};

/* Forwarded commands (cluster_forwarded_command.c). */
struct cluster_forwarded_commands {
    struct forwarded_commands core;
    struct {
        manager_done_cb done;
        void *arg;
        bool rolls;
    } asks[FORWARDED_COMMAND_ASKS_MAX];
    struct forwarded_command_run runs[FORWARDED_COMMAND_SLOTS];
    /* Receives etcd's answers to the requests of `core`. */
    void (*on_answer)(void *arg, const struct kv_answer *a);
};

/* The configuration as the pure core takes it (cluster_configure.c). */
struct cluster_policy {
    struct health_policy health;
    struct lag_policy lag;
    struct outlier_policy outlier;
    struct decide_policy decide;
    struct failover_policy failover;
    struct quorum_policy quorum;
    /* No quorum proves what a candidate has, and the file does not accept that (cluster_synchronous.h). */
    bool lacks_proof;
    usec_t slow_start;
};

/* When decisions are taken (cluster.c). `soon` runs `on_soon` between two ticks. */
struct cluster_ticks {
    uv_timer_t timer, soon;
    uv_timer_cb on_soon;
    bool dirty;
    struct tilt tilt;
    /* When the cluster was last not quiet (cluster_link.h). */
    usec_t changed_at;
    /* The cluster's start, the last tick, and the end of the last stall of this loop. */
    usec_t began, last_at, stalled_at;
    enum decide_verdict logged;
};

/* The journal's file (cluster_publish.c). */
struct cluster_journal {
    char dir[512]; /* empty: nothing is kept */
    int lock;      /* keeps other processes from our files there; -1: none */
    bool broken;   /* the last write has failed */
    /* While it is broken: the error, and the wall clock's time of the first one. */
    struct err error;
    usec_t broken_since;
    /* The last note could not be written. */
    bool note_failed;
    uint64_t version_reserved;
    usec_t tried_at;
    uint64_t followers; /* bit i: node i is there as a replica on the primary's timeline */
};

/* The way of the next snapshot to the workers (cluster_publish.c). */
struct cluster_publishing {
    struct topology scratch;
    struct received received;
    bool primary_moved;      /* see hold_if_moved() */
    usec_t no_primary_since; /* of no meaning while there is one */
};

/* What goes into the failover machine and comes out of it (cluster_failover.c). */
struct cluster_driver {
    struct failover_effects effects;
    struct failover_event events[CLUSTER_EVENTS_MAX];
    int first_event, n_events, ticks;
    bool pumping;
    uint64_t drain_epoch; /* 0: no barrier is awaited */
    usec_t drain_deadline;
};

/* The failovers and switchovers that have ended (cluster_failover.c). */
struct cluster_past {
    struct cluster_runs runs[2][2];
    /* The last one: whether it has promoted, its end, and until when replicas are probed more often. */
    bool promoted;
    usec_t ended_at, settle_until;
};

/* A switchover that begins at `at` (0: none). The journal gets `wall` (cluster_command.c). */
struct cluster_scheduled {
    struct manager_cmd cmd;
    usec_t at, wall;
};

/* Actions outside of failovers (cluster_action.c). Bits and indexes are those of the nodes. */
struct cluster_repairs {
    uint64_t busy;
    uint64_t slotless; /* its slot could not be made, so it streams without one */
    /* Actions of node_command that are under way, in no order (cluster_node_command.c). */
    struct cluster_node_run *node_runs[TOPO_NODES_MAX];
    /* An earlier process or leader may have ordered repairs until then. */
    usec_t inherited_at;
};

/* The slots of other programs, as the primary last reported them (cluster_slots.c). */
struct cluster_slots {
    struct observe_slots of_others;
    char seen_on[TOPO_NAME_MAX];
};

/* Quorum mode (cluster_quorum.c). */
struct cluster_quorum {
    struct quorum_watch watch;
    struct quorum_step step;
    enum quorum_reason logged;
    bool clearing, confirming;
    uint64_t weak_covered; /* the number of commits below `on` that the quorum has */
    usec_t apply_at, confirm_at;
};

/* Rounds of position samples (cluster_observe.c). */
struct cluster_samples {
    enum sample_need need, last_need;
    usec_t began_at;
    uint64_t pending; /* bit i: node i has not answered */
    /* A probe stands in for the sample of these nodes, so reads may wait for its result. */
    uint64_t failed;
    uv_timer_t timer;
};

/* Handles and nodes whose close is awaited (cluster.c). */
struct cluster_close {
    int dropping; /* nodes that a reload has removed */
    int pending;  /* 0 while the cluster is open */
    void (*done)(void *arg);
    void *arg;
};

struct cluster {
    /* Owner: replication/cluster. These are borrowed from the manager, and never change. */
    int index; /* in the configuration and of the publish slot */
    struct loop *loop;
    const struct clock *clock;
    struct publish *publish;
    struct actions *actions;
    struct sample_requests *sample_requests;
    const struct etcd_set *etcds;

    /* What is configured. Found nodes follow the configured ones; `names` have discover = on. */
    struct cluster_conf conf;
    struct failover_conf failover_conf;
    struct cluster_policy policy;
    int n_nodes, n_names;
    struct node *nodes[TOPO_NODES_MAX];
    struct name_watch *names[TOPO_NODES_MAX];

    /* What is observed, remembered, decided and published. */
    struct view view;
    struct decide_memory memory;
    struct decide_memory stored; /* what etcd has of it, or else the journal */
    struct decision decision;
    struct topology topo;
    struct planned planned;
    unsigned maintenance; /* enum maintenance */
    bool retired;         /* another process decides, and writes the journal (cluster_retire.c) */
    bool interrupted; /* an earlier process ended within a failover, and may have left a fence */
    usec_t leader_certain_at; /* when the primary's Patroni last said that it leads; 0: never */

    /* Coordination by etcd; the pointers are NULL without it. */
    struct etcd *etcd; /* the active one */
    struct cluster_location *location;
    struct coord *coord;
    struct cluster_member_status member_status;
    struct cluster_forwarded_commands *forwarded_commands;
    /* Coordination without etcd. */
    struct cluster_election election;
    struct cluster_lease lease;

    /* Failovers and the operator's commands. */
    struct failover failover;
    struct term_fork fork; /* of the last promotion */
    struct cluster_driver driver;
    struct cluster_run run;
    struct cluster_past past;
    struct cluster_changes changes;
    struct cluster_command command;
    struct cluster_preparing preparing;
    struct cluster_scheduled scheduled;
    struct cluster_clean_stop clean_stop;
    struct cluster_takeover takeover;
    struct cluster_site_start site_start;
    struct cluster_roll *roll;   /* owned; NULL: none (cluster_roll.c) */
    struct list switch_commands; /* cluster_resume.c */
    struct cluster_wait waits[CLUSTER_WAITS_MAX];
    struct cluster_rebuild_wait rebuild_waits[CLUSTER_WAITS_MAX];

    struct cluster_ticks ticks;
    struct cluster_journal journal;
    struct cluster_publishing publishing;
    struct cluster_history history;
    struct cluster_collations collations;
    struct cluster_readiness readiness;
    struct cluster_repairs repairs;
    struct cluster_slots slots;
    struct cluster_quorum quorum;
    struct cluster_synchronous synchronous;
    struct cluster_samples samples;
    struct cluster_close close;

    /* Owner: replication/service. */
    struct cluster_checks checks;
};

/* Returns the name of node i (borrowed), or "none" if there is no such node. */
const char *cluster_node_name(const struct cluster *c, int i);
/* Returns the index of the node that was announced as the primary last, or -1. */
int cluster_last_primary(const struct cluster *c);
/* Fills in how to connect to a node, which must exist. The result may hold a password. */
void cluster_place(const struct cluster *c, int node, struct action_place *out);
/* Returns an owned action on a node, which must exist, with the fields that every kind needs. */
struct action *cluster_new_action(const struct cluster *c, enum failover_effect_kind kind, int node,
                                  usec_t timeout);
/* Takes a, and starts it. Returns 0 if `done` will be called. */
int cluster_start_action(struct cluster *c, struct action *a, action_done_cb done, void *arg,
                         struct err *e);
/* Ranks the candidates for r. Returns the present or last primary, or -1. */
int cluster_rank(const struct cluster *c, const struct failover_request *r,
                 struct candidate_list *list);
/* Probes every node now. The results come later. */
void cluster_probe_all(struct cluster *c);

/* Returns whether this member is the leader now. A daemon that is alone always is. */
enum authority cluster_authority(const struct cluster *c);
/* Returns the leader term that actions on nodes carry; 0 without etcd, or if another member leads. */
uint32_t cluster_term(const struct cluster *c);
/* Returns the leader's name (borrowed), or "nobody". The cluster must have a coordination. */
const char *cluster_leader_name(const struct cluster *c);
/* Returns true if all other members have drained the previous primary, or there is no etcd. */
bool cluster_others_drained(const struct cluster *c);
/* Returns when the primary last answered a client of any member. */
usec_t cluster_answered_at(const struct cluster *c);
/* Asynchronous mode: returns until when silent members may have acknowledged commits, or 0. */
usec_t cluster_silent_until(const struct cluster *c);

/* Returns the index of the etcd that the site of a node uses. The cluster must have a coordination. */
int cluster_etcd_of(const struct cluster *c, int node);
/* Returns the nodes that must not be changed: their site may have taken over, as its etcd is silent. */
uint64_t cluster_unconfirmed(const struct cluster *c);
/* Returns those of them that may be repointed all the same (sites_without_takeover). */
uint64_t cluster_repointable(const struct cluster *c);
/* Returns true if this member is not at the site of the last primary. */
bool cluster_is_remote(const struct cluster *c);
/* Returns true if no node answers this member, while another member has no doubt about the last primary. */
bool cluster_is_blind(const struct cluster *c);
/* Returns the facts of site_boot.h, which borrow c. It requires a coordination. */
struct site_boot_facts cluster_site_boot_facts(const struct cluster *c);
/* Returns the nodes of the sites that this member waits for before it leads or serves. */
uint64_t cluster_awaited_sites(const struct cluster *c);
/* Returns ERR_REFUSED and why, if `node` is one of them; else 0. It may be -1. */
int cluster_check_site(const struct cluster *c, int node, struct err *e);
/* Returns true if one of them looks like the primary of such a takeover. */
bool cluster_suspects_takeover(const struct cluster *c);

/* A note is a file beside the journal, for a fact that older releases would refuse in it. Reads one; a missing note is empty. */
void cluster_read_note(const struct cluster *c, const char *suffix, char *out, size_t cap);
/* Replaces a note. Returns false if that fails; the first failure of a series is logged. */
bool cluster_write_note(struct cluster *c, const char *suffix, struct slice text);

/* Returns the configured policy, with `deliberate` and `coordinated` as they are now. */
struct decide_policy cluster_policy(const struct cluster *c);
/* Asks core/decide/proof.h, with the stored record. */
enum proof_reason cluster_proof(const struct cluster *c, const struct proof_request *r);
/* The same for an order to a node. Returns 0, or ERR_AGAIN and the reason. */
int cluster_check_proof(const struct cluster *c, const struct proof_request *r, struct err *e)
    MUST_CHECK;
/* Returns a random number other than 0. */
uint64_t cluster_random(void);
/* Returns the input for one step of the failover machine. It points into c. */
struct failover_input cluster_input(struct cluster *c);
/* Fills r, which must be zeroed, with m and with everything else that the journal keeps. */
void cluster_fill_record(const struct cluster *c, const struct decide_memory *m,
                         struct journal_record *r);
/* Schedules a decision. It runs from the loop, never within this call. */
void cluster_mark_dirty(struct cluster *c);
/* Schedules a decision after `wait`, unless cluster_mark_dirty() has scheduled one. */
void cluster_decide_in(struct cluster *c, usec_t wait);

#endif
