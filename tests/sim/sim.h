/* The failover simulator: one deterministic run of a whole cluster in virtual time.
 *
 * Real: replication/cluster with its journal, the nodes' monitors, the delivery of snapshots, and all of replication/core.
 * Modelled: PostgreSQL nodes, node_command, etcd, network, disks, workers with clients, time.
 * One seed gives one run: no wall clock, one generator, events ordered by (time, sequence). */
#ifndef TANIST_SIM_H
#define TANIST_SIM_H

#include <stdint.h>
#include <stdio.h>

#include "replication/base/prng.h"
#include "proxy/core/commit/doubt.h"
#include "replication/action/node_command.h"
#include "aimed.h"
#include "daemon.h"
#include "event.h"
#include "excuses.h"
#include "history.h"
#include "hold.h"
#include "power.h"
#include "probemodel.h"
#include "protections.h"
#include "scenario.h"
#include "shares.h"
#include "sites.h"
#include "slotmodel.h"
#include "etcd.h"

#define SIM_MS  USEC_PER_MS
#define SIM_SEC USEC_PER_SEC

/* When the faults of a run end, and how long it goes on at most. */
#define SIM_FAULTS_END (40 * SIM_SEC)
#define SIM_REST       (60 * SIM_SEC)

#define SIM_STATE_DIR  "/simulated"
/* The section with discover = on, and the address that its name has. */
#define SIM_FOUND_SECTION "pool"
#define SIM_FOUND_ADDRESS "10.0.0.2"

enum {

    SIM_CLIENTS = 3, /* of each worker */
    SIM_COMMITTERS = 2,
    SIM_COMMITS_MAX = 1 << 16,
    SIM_OPEN_MAX = 128,
    SIM_TOLD_MAX = 512,
    SIM_EVENTS_MAX = 4096,
    SIM_FORKS_MAX = 32,
    SIM_EPOCHS_MAX = 4096,

    SIM_WAITERS_MAX = 256,
    SIM_CHECKPOINT_BYTES = 30,

    /* End points of the network: nodes, then the manager and the workers of each daemon, then the etcds. */
    SIM_DAEMON_ENDS = 1 + SIM_WORKERS,
    SIM_STORE_END = SIM_NODES_MAX + SIM_DAEMONS_MAX * SIM_DAEMON_ENDS,
    SIM_ENDS = SIM_STORE_END + SIM_SITES_MAX,
    SIM_SYSID = 77,
};

struct sim_key {
    usec_t at;
    uint64_t seq;
    int slot;
};

/* A timeline as it is, not as it is numbered: two nodes promoted at once get one number, but different branches. So does a primary that
 * is set back, and no history file shows that fork. */
struct sim_fork {
    uint32_t timeline, branch;
    lsn_t end;
};

/* synchronous_standby_names as the server takes it. */
struct sim_sync {
    int k; /* 0: none */
    uint64_t secret, members;
    char text[QUORUM_TEXT_MAX];
};

struct sim_node {
    bool up, frozen, starting, dead_host;
    uint64_t incarnation; /* of the server process */
    bool recovery, promoting, read_only;
    uint32_t timeline, branch;
    int n_forks;
    struct sim_fork forks[SIM_FORKS_MAX];
    lsn_t flush, replay;
    lsn_t receive; /* of this incarnation's streaming; 0 none */
    int upstream;  /* primary_conninfo; -1 empty */
    bool use_slot; /* primary_slot_name is set */
    uint64_t slots;
    bool streaming;
    usec_t heard_at, streaming_since;
    uint32_t wal_rate, replay_rate; /* bytes in one streaming step */
    usec_t wrote_at;                /* last client write */
    struct sim_sync sync, was_sync; /* a walsender may still use the old one until sync_at */
    usec_t sync_at;
    uint64_t app;                 /* secret in the receiver's application name; 0 none */
    lsn_t confirmed;              /* flush position that the upstream has heard of */
    uint64_t next_xid, start_xid; /* of a primary */
    usec_t life_at;               /* it began to write */
    uint64_t term;                /* highest of a decider that acted here */
    lsn_t life_lsn;
    /* Where its checkpoint at the start as a primary is; 0: there has been another one. */
    lsn_t start_checkpoint;
    /* It streams other WAL under its own timeline number: it confirms that, and cannot replay it. */
    bool misled;
    /* It has replayed such WAL after all, so its data is that of two histories. */
    bool spliced;
    /* When it last stopped. */
    usec_t down_at;
    /* Since when replay is paused by command; 0: it is not. */
    usec_t paused_at;
    /* max_connections, and the highest one of a primary in its WAL. */
    uint32_t limit, limit_in_wal;
    /* Its receiver was told to stop, and still runs. */
    bool leaving;
    /* Without an upstream, its primary_conninfo names ACTIONS_NOWHERE. */
    bool detached;
    /* A switchover's stop is under way; it has ended, and the node has not started since. */
    bool stopping, stopped;
    /* Where the checkpoint record of that stop begins; 0: there was none. */
    lsn_t stop_checkpoint;
    /* Now, and when that began last; 0: never in this run. */
    bool disk_hangs;
    usec_t disk_hung;
    bool refuses_checkpoint;
    /* When the statement of a fence arrives that its daemon has given up, and its term; 0: none is on its way. */
    usec_t late_fence_at;
    uint64_t late_fence_term;
};

enum sim_bug {
    SIM_BUG_NONE = 0,
    SIM_BUG_NO_BARRIER,       /* promotes although workers have not drained */
    SIM_BUG_LEAST_ADVANCED,   /* chooses by positions turned upside down */
    SIM_BUG_IGNORE_VETO,      /* does not look at what replicas hear */
    SIM_BUG_EPOCH_KEPT,       /* announces the new writer under the old epoch */
    SIM_BUG_EARLY_DRAIN,      /* a worker reports drained with a write in flight */
    SIM_BUG_JOURNAL_LIES,     /* the journal says written and is not */
    SIM_BUG_SHORT_SWITCHOVER, /* a switchover does not wait for the last WAL */
    SIM_BUG_REVOKE_LESS,      /* quorum mode: one member less is revoked than needed */
    SIM_BUG_FORGET_OPEN,      /* a new writer counts as safe before its members have caught up */
    SIM_BUG_FORGET_OLD,       /* while the quorum changes only the new one is looked at */
    SIM_BUG_LATE_NAMES,       /* the candidate is promoted without names in force */
    SIM_BUG_REVOKE_LIES,      /* a receiver is said to be stopped and is not */
    SIM_BUG_NO_SETTLE,        /* an older quorum is forgotten while walsenders still use it */
    SIM_BUG_STALE_POSITIONS,  /* positions from before the revocation choose the candidate */
    SIM_BUG_COUNT_ALL,        /* members count as caught up when they are not */
    SIM_BUG_STALE_WATCH,      /* what was seen of the last writer counts for the next one */
    SIM_BUG_NO_INTENT,        /* the quorum is changed without its intent in the journal */
    SIM_BUG_LATE_FRONTIER,    /* the frontier is asked for once the candidate is a primary */
    SIM_BUG_NO_TERMS,         /* a committed id is taken for the transaction that was meant */
    SIM_BUG_HASTY_ANSWER,     /* an answer counts before the manager has looked again */
    SIM_BUG_LOST_IF_SILENT,   /* whose id was not heard of is told that it was lost */
    SIM_BUG_NO_SECOND_CHANCE, /* silence counts although all were silent */
    SIM_BUG_NO_PREPARE,       /* a switchover does not wait for replay before it holds writers */
    SIM_BUG_EARLY_PROMOTE,    /* a switchover does not wait for the shutdown checkpoint */
    SIM_BUG_ROLL_ANY_ORDER,   /* a roll does not read the new limits */
    SIM_BUG_START_RACES,      /* a failover begins while node_command starts the primary */
    SIM_BUG_START_REPLACED,   /* the primary is started although a promotion may have begun */
    SIM_BUG_CLONE_RUNNING,    /* a node goes on confirming commits while it gets a new copy */
    SIM_BUG_IGNORE_LIMITS,    /* the limits of the nodes are not compared */
    SIM_BUG_COPY_PAST_CLIENT, /* a copy of a slot is advanced past its original */
    SIM_BUG_UNMARKED_COPY,    /* the operator's slot on a replica is taken for a copy */
    SIM_BUG_NO_REWIND_WAL,    /* our slots give up the WAL that a rewind needs */
    SIM_BUG_IGNORE_STALL,     /* a primary that answers counts as well */
    SIM_BUG_IGNORE_PROMOTION, /* follow mode keeps the old primary while it answers */
    SIM_BUG_EARLY_YIELD,      /* commits stop waiting before that is recorded */
    SIM_BUG_EARLY_PROTECTED,  /* a yield is forgotten as soon as a replica is back */
    SIM_BUG_SAME_ZONE,        /* a replica in the primary's zone joins the quorum */
    SIM_BUG_SAME_ZONE_PLAN,   /* ... or is planned for the quorum of the next primary */
    SIM_BUG_NO_FETCH,         /* the preferred node is promoted without what it lacks */
    SIM_BUG_NO_PRIORITY,      /* priorities are not looked at */
    SIM_BUG_TRUSTS_FOUND,     /* a node that was found by a name counts as a configured one */
    SIM_BUG_TRUSTS_COPY, /* a primary on a newer timeline is judged by its position, not by its fork point */
    SIM_BUG_TRUSTS_SNAPSHOT, /* a primary that has restarted is not compared with what it had */
    SIM_BUG_TRUSTS_RESTART, /* replicas that were away at that time are not compared with it later */
    SIM_BUG_NO_MINIMUM,     /* what the quorum has replayed is not remembered */
    SIM_BUG_NO_WITHHOLDING,  /* a replica that has missed a restart streams before it is compared */
    SIM_BUG_LATE_FENCE,      /* the end of a fence does not wait for the fence */
    SIM_BUG_FORGETS_WAIVER,  /* a restart protects a replica whose timeline a failover has ended */
    SIM_BUG_STALE_TIMELINE,  /* a replica's control file is believed */
    SIM_BUG_EARLY_HOLD,      /* hold on returns before the workers have drained */
    SIM_BUG_REPAIRS_IN_HOLD, /* node_command works during a hold */

    /* of several daemons */
    SIM_BUG_LATE_WRITE_LEASE,   /* a write lease is counted from the answer */
    SIM_BUG_BELL_WRITE_LEASE,   /* a bell is taken for a write lease */
    SIM_BUG_OLD_LEADER_LEASE,   /* authority is looked at only when a run begins */
    SIM_BUG_BLIND_LEADER_LEASE, /* the leader lease is taken without comparing */
    SIM_BUG_EARLY_LIST,         /* who must let go is listed before the hold, not with it */
    SIM_BUG_GONE_IS_DRAINED,    /* a member whose register vanished counts as drained */
    SIM_BUG_TIMEOUT_IS_NO,      /* what got no answer is taken for not written */
    SIM_BUG_DEAF_WATCH,         /* the state is looked at only when a bell says that it changed */
    SIM_BUG_BUSY_FOLLOWER,      /* who does not decide repairs all the same */
    SIM_BUG_NO_SECOND_LOOK,     /* clients hear of commits though the write lease has run out */
    SIM_BUG_OLD_SESSION,        /* a node goes on to obey the decider before */
    SIM_BUG_BROKEN_PROMISE,     /* a leader does not wait for leases that it has confirmed */
    SIM_BUG_NEWCOMER_LEADS,     /* a daemon outside of the roster takes the leader lease */
    SIM_BUG_REVOKED_CONFIRMS,   /* the primary answers messages about a revoked roster */
    SIM_BUG_STALE_POST,         /* a post whose counter stands still confirms */
    SIM_BUG_MAJORITY_CONFIRMS,  /* more than half of the roster renew a lease */
    SIM_BUG_NO_FAILSAFE,        /* confirmations renew no lease */
    SIM_BUG_SHARE_UNANNOUNCED,  /* a daemon takes connections before it has claimed them */
    SIM_BUG_SHARE_NO_DEMAND,    /* a claim does not tell of clients that wait */
    SIM_BUG_UNEQUAL_LEADER,     /* a daemon whose file differs decides all the same */
    SIM_BUG_OWN_LEASE,     /* its write lease follows its own file, not the recorded settings */
    SIM_BUG_TRUSTS_BACKUP, /* a daemon that starts believes whatever the store shows */

    /* of sites */
    SIM_BUG_MOVE_UNANNOUNCED,    /* a move is not written into the etcd that is left */
    SIM_BUG_TAKEOVER_KEEPS_LESS, /* a takeover does not wait for the node of its plan */
    SIM_BUG_IGNORE_SILENT_SITE,  /* a leader changes nodes of a site whose etcd is silent */
    SIM_BUG_REWINDS_LOST_SITE,   /* the nodes that were given up are repaired like any others */
    SIM_BUG_BOOTS_UNASKED,       /* a site that was down serves without asking the others */
    SIM_BUG_NR
};

/* A client that commits with its transaction id known, and what it is told if the answer is lost. */
struct sim_committer {
    uint64_t conn, inc; /* 0: idle; of the server when it was asked */
    int node;
    uint64_t xid;
    usec_t sent_at, learned, until;
    uint32_t branch; /* of the node, when it was asked */
    bool in_doubt;
    uint64_t tx; /* the transaction in doubt, as the model knows it */
    struct doubt_case fact;
    uint64_t ask;
    usec_t asked_at;
};

/* What really happened: a commit in the WAL of a branch. tx: of a committer, 0: of anybody else. */
struct sim_commit {
    uint64_t xid, tx;
    lsn_t lsn;
    uint32_t branch;
    bool unseen; /* of a life within VIEW_GAP that the manager knows nothing of */
};

struct sim_open {
    uint64_t xid, inc; /* 0: free */
    int node;
};

struct sim_told {
    uint64_t tx; /* certainly not committed, it was told */
    int commit;  /* its index; -1: none so far */
    /* The history that the answer was about. */
    uint32_t branch;
    lsn_t lsn;
};

struct sim_worker {
    uint64_t epoch, version, drained, reign;
    int writer;
    /* Owned: the snapshot in use, and the unread one; NULL: none. */
    struct topo_snapshot *snapshot, *mail;
    /* Of the unread one: its reign, and how long transactions on the old writer may go on. */
    uint64_t mail_reign;
    usec_t mail_grace;
    bool draining;
    usec_t slow; /* extra delay of adoption (fault) */
    struct sim_committer committers[SIM_COMMITTERS];
    struct {
        uint64_t conn; /* of the write in flight; 0 none */
        int node;
        uint64_t epoch, reign;
        usec_t sent_at;
    } clients[SIM_CLIENTS];
};

/* What one daemon published so far. */
struct sim_seen {
    int epoch_writer[SIM_EPOCHS_MAX]; /* + 2: node or none + 1; 0 not published */
    int epoch_acks[SIM_EPOCHS_MAX];   /* node + 1 that acknowledged a write in this epoch */
    uint64_t epoch, version;          /* newest */
    usec_t acked_at;
    /* The last position that this process has published of a primary. */
    uint32_t branch;
    lsn_t lsn;
    uint64_t boot;
};

/* One tanist process, and what it leaves on its disk. */
struct sim_daemon {
    int index;
    bool alive;
    /* Of the process; 0: there is none. */
    uint64_t boot;
    /* Owned. After a crash it shows the last state, until the next start. */
    struct cluster *cluster;
    struct sim_process process;
    struct sim_disk disk;
    struct sim_worker workers[SIM_WORKERS];
    usec_t clock_offset; /* jumps of its clock */
    bool stopped;        /* the process stands still, time does not */
    usec_t stopped_at;   /* by its clock */
    usec_t lost_at;      /* it has a run, and no leader lease any more */
    int rate;            /* its clock is so many of a thousand too fast */
    struct sim_seen seen;
    enum failover_state state; /* of its run, for the check of its length */
    usec_t entered, since;
};

/* The newest one that the store had. */
struct sim_reign {
    uint64_t reign, term;
    int writer;
    usec_t since;
};

/* A client hears that its write is done. */
struct sim_ack {
    int worker, node;
    uint64_t epoch, reign; /* in which it was sent */
    uint32_t branch;
    lsn_t lsn;
};

struct sim_check {
    usec_t hopeless_at;        /* when too few nodes could last follow the primary for its quorum */
    int newest_writer;         /* of the newest snapshot, or state, with a writer */
    uint64_t newest_writer_at; /* its epoch; among several its reign */
    lsn_t acked_lsn;           /* newest acknowledged write of the present writer */
    uint32_t acked_branch;
    usec_t acked_at;
    struct sim_reign reign;
    /* The nodes that --accept-data-loss or adopt has chosen, and that were not announced since. */
    uint64_t forced;
    /* The branches that these commands have ended without detaching their quorum. */
    bool unrevoked[SIM_BRANCHES_MAX];
    long acks, promotions, failovers, switchovers, restores, kept, gave_up, lost_writes;
    long doubts, told_committed, told_lost, told_unknown, told_wrong;
    lsn_t served[SIM_BRANCHES_MAX]; /* by branch: newest write that a server acknowledged */
    bool pure_switchover;           /* the run under way was and is planned */
    const char *broken;             /* invariant, NULL while all hold */
    char detail[160];
};

/* Zones, yield and priorities (layout.c). */
struct sim_layout {
    struct prng prng;
    /* Nothing goes wrong but the loss of whole zones, so that deadlines can be demanded. */
    bool zones_only;
    /* The nodes that are gone with their zone, since when, and when they return or the next zone is lost. */
    uint64_t lost;
    usec_t next_at;
    /* The term of the last leader that was seen. */
    uint64_t term;
    /* What status said of that zone: it may be lost; commits go on without it. */
    bool losable, writable;
    bool yielded;
    /* When replicas are next made to fall behind; 0: never. */
    usec_t behind_at;
    long zones_lost, yields, fetches;
};

/* An action of node_command. It outlives a daemon that crashes. */
struct node_command {
    /* NODE_ACTION_NONE: there is none. */
    enum node_action action;
    int primary;
    uint32_t timeline;
    /* It is a step of a switchover. */
    bool of_run;
    /* As in struct node_command_spec. */
    bool abandoned;
    /* Its daemon has crashed. */
    bool orphaned;
    uint64_t boot;
    node_command_cb done;
    void *arg;
    /* When it acts, and when it is ended for taking too long. */
    usec_t at, deadline;
    enum node_result result;
    lsn_t checkpoint;
    /* When it began: the primary's position, and whether the node ran. Whether it has run since. */
    uint32_t branch;
    lsn_t lsn;
    bool was_up, overtaken;
};

struct sim_repair {
    /* node_command is set; and nobody else starts most nodes. */
    bool on, alone;
    struct prng prng;
    usec_t strike_at, boot_at[SIM_NODES_MAX];
    struct node_command jobs[SIM_DAEMONS_MAX][SIM_NODES_MAX];
};

/* What the operator wants (operator.c). */
struct sim_operator {
    bool switchover, maintenance;
    uint64_t drained;
};

struct sim {
    uint64_t seed;
    enum sim_bug bug;
    bool trace;
    struct prng prng;
    usec_t now, heal_at, end_at;
    bool healed;
    usec_t calm_since; /* all that must be true in the end is; 0: it is not */
    uint64_t seq, ids, hash;
    int n_events;
    int n_slots; /* in use at most so far; the keys behind n_events name the free ones */
    struct sim_key heap[SIM_EVENTS_MAX];
    struct sim_event events[SIM_EVENTS_MAX];
    int n_waiters;
    struct sim_event waiters[SIM_WAITERS_MAX]; /* commits that wait for a quorum, oldest first */
    int n_commits, n_told;
    struct sim_open open[SIM_OPEN_MAX];
    struct sim_told told[SIM_TOLD_MAX];
    int n_nodes;
    int found; /* the node that was found by a name; -1: none */
    uint32_t branches;
    uint32_t timeline_of[SIM_BRANCHES_MAX];
    struct sim_node nodes[SIM_NODES_MAX];
    struct sim_shown shown[SIM_NODES_MAX];
    struct sim_rights rights;
    int cut[SIM_ENDS][SIM_ENDS]; /* > 0: messages from row to column are lost */
    int loss_percent;
    usec_t delay_max;
    int journal_fail_percent, reply_loss_percent;
    usec_t stale_max;     /* answers of probes are late by up to so much */
    usec_t write_every;   /* at most between two writes of a client */
    usec_t bypass_every;  /* ... and of somebody past us */
    uint32_t fault_kinds; /* swarm: which are on in this run */
    uint32_t trouble_kinds;
    /* When the operator wants a roll (0: not any more), and the limit in every node's files (0: no roll in this run). */
    usec_t roll_at;
    uint32_t roll_limit;
    bool store_only;  /* nothing goes wrong but in the store */
    bool clock_stood; /* a daemon was paused and did not notice: two may think that they decide */
    /* Bit i: node i has another version of libc. 0: no node tells its version. */
    uint64_t other_libc;
    uint64_t by_hand; /* bit i: somebody promoted node i behind our back */
    int still;        /* the writer when all nodes stood still, if it was well; -1: they did not */
    uint64_t still_inc;
    usec_t still_since, woken_at; /* the first of them went on; 0: none yet */
    struct view names;            /* of the nodes: nothing was ever seen in it */
    struct sim_etcd store;
    struct sim_slots slot_model;
    struct sim_shares shares;
    int who;     /* whose event it is, for the trace */
    int decider; /* the daemon that took the leader lease last */
    int n_daemons;
    struct sim_daemon daemons[SIM_DAEMONS_MAX];
    struct sim_repair repair;
    struct sim_history history;
    struct sim_excuses excuses;
    struct sim_aimed aimed;
    struct sim_power power;
    struct sim_hold hold;
    struct sim_protections protections;
    struct sim_check check;
    struct sim_operator operator;
    enum failover_mode mode;
    enum step_down step_down;
    struct quorum_policy quorum;
    struct sim_layout layout;
    struct sim_sites sites;
    struct sim_script script;
};

/* End points of a daemon. */
static inline int sim_manager_end(int daemon)
{
    return SIM_NODES_MAX + daemon * SIM_DAEMON_ENDS;
}

static inline int sim_worker_end(int daemon, int worker)
{
    return sim_manager_end(daemon) + 1 + worker;
}

/* found.c: a node that was found by a name. */
void sim_found_init(struct sim *s);
/* Makes the last node a found one, before the daemons start. */
void sim_found_make_last(struct sim *s);
void sim_found_follow(struct sim *s);
void sim_found_check_order(struct sim *s, const struct failover_effect *fx);
void sim_found_check_state(struct sim *s);

/* world.c: time, events, chance, trace. */
void sim_push(struct sim *s, usec_t delay, struct sim_event ev);
bool sim_pop(struct sim *s, struct sim_event *ev);
uint32_t sim_below(struct sim *s, uint32_t n);
bool sim_chance(struct sim *s, uint32_t percent);
void sim_trace(struct sim *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void sim_hash(struct sim *s, uint64_t x);
uint64_t sim_id(struct sim *s);
/* net: false when lost; else *delay. */
bool sim_send(struct sim *s, int from, int to, usec_t *delay);

/* settings.c: both return a borrowed configuration, which the next call overwrites. */
const struct repl_conf *sim_settings(const struct sim *s, enum sim_file file, int daemon);
const struct repl_conf *sim_settings_of(const struct sim *s, const struct sim_daemon *d);

/* operator.c */
/* Gives the commands that are wanted. */
void sim_operator_tick(struct sim *s);
/* Returns the leader if it can take a command now, else NULL. */
struct sim_daemon *sim_operator_leader(struct sim *s);
/* Orders a new copy for the node. */
void sim_operator_rebuild(struct sim *s, struct sim_daemon *leader, int node);
/* Gives a command with all its options. */
void sim_operator_give(struct sim *s, struct sim_daemon *d, const struct manager_cmd *cmd);
/* Gives a command to a daemon that runs. `node` may be -1. */
void sim_operator_command(struct sim *s, struct sim_daemon *d, enum manager_cmd_kind kind,
                          int node);

/* pgmodel.c */
void sim_pg_init(struct sim *s);
void sim_pg_crash(struct sim *s, int i);
void sim_pg_start(struct sim *s, int i);
void sim_pg_freeze(struct sim *s, int i, bool frozen);
/* A new copy of the writer in place of what node i had. */
void sim_pg_rebuild(struct sim *s, int i, int writer);
/* Stops node i, and gives it the disk of `snapshot`. A primary goes on with other WAL under the same timeline number. */
void sim_pg_set_back(struct sim *s, int i, const struct sim_node *snapshot);
/* Starts such a primary on a new timeline, as the end of an archive recovery does. */
void sim_pg_end_restore(struct sim *s, int i);
void sim_pg_stream(struct sim *s);
void sim_pg_event(struct sim *s, const struct sim_event *ev);
bool sim_pg_act(
    struct sim *s,
    const struct failover_effect *fx); /* at the node; false: it answers with an error */
bool sim_pg_has(const struct sim_node *n, uint32_t branch, lsn_t lsn);
bool sim_pg_write(struct sim *s, int i, bool bypass, lsn_t *lsn);
/* Sets synchronous_standby_names. */
void sim_pg_set_sync(struct sim *s, int i, const char *names);
/* Returns the secret in the first of tanist's application names in text, or 0. */
uint64_t sim_pg_secret_of(const char *text);
/* The newest position of node i that enough members have confirmed. */
lsn_t sim_pg_confirmed_lsn(const struct sim *s, int i);

/* roll.c */
void sim_roll_init(struct sim *s);
void sim_roll_tick(struct sim *s, struct sim_daemon *leader);
/* The roll of d orders the restart of node i. */
void sim_roll_check_restart(struct sim *s, const struct sim_daemon *d, int i);
/* Node i was stopped by d, and starts with the new limit if d has a roll. */
void sim_roll_take_limit(struct sim *s, const struct sim_daemon *d, int i);

/* stop.c */
/* Stops the primary i. Returns where its shutdown checkpoint begins, or 0 if that fails. */
lsn_t sim_stop_primary(struct sim *s, int i);
/* Starts it again: as a replica of `primary`, or with -1 as the primary. */
bool sim_stop_undo(struct sim *s, int i, int primary);
void sim_stop_event(struct sim *s, const struct sim_event *ev);
void sim_stop_check_promote(struct sim *s, const struct sim_daemon *d, int node);

/* node_repair.c */
void sim_node_repair_init(struct sim *s);
/* The machine of node i runs again. */
void sim_node_repair_boot(struct sim *s, int i);
/* All machines lose power, and return one by one. */
void sim_node_repair_lose_power(struct sim *s);
void sim_node_repair_tick(struct sim *s);
/* tanist starts no primary beside a node of a later timeline, so the operator does. */
void sim_node_repair_by_hand(struct sim *s);
/* Returns a node that node_command has not brought back, or -1. */
int sim_node_repair_missing(struct sim *s);

/* conditions.c */
bool sim_cond_paused(const struct sim_node *n);
/* One step of a replica's replay. */
void sim_cond_replay(struct sim_node *n);
/* The receiver is told to stop. True if it goes on for now, because replay is behind. */
bool sim_cond_keeps_receiver(struct sim_node *n);
void sim_cond_end_senders(struct sim *s, int primary);
/* Node i restarts with a higher limit; all nodes with lower ones restart with the highest. */
void sim_cond_raise_limit(struct sim *s, int i);
void sim_cond_level_limits(struct sim *s);
/* The heartbeat that follows the answer o of node i. */
void sim_cond_beat(struct sim *s, int i, bool beat, struct observation *o);
/* The other manager of follow mode makes every node a replica of the newest primary. */
void sim_cond_manage(struct sim *s);
/* Rules: a run has chosen its candidate; the view has taken a probe; decide() has answered. */
void sim_cond_check_chosen(struct sim *s, struct sim_daemon *d);
void sim_cond_check_probe(struct sim *s, struct sim_daemon *d, int i, bool answered);
void sim_cond_check_decision(struct sim *s, const struct sim_daemon *d,
                             const struct decision *found);

/* layout.c */
/* Gives some seeds zones, a quorum that yields, or priorities. After sim_pg_init. */
void sim_layout_init(struct sim *s);
/* Loses a zone or brings it back, when that is due, and checks the deadlines. */
void sim_layout_tick(struct sim *s);
/* The zone is due to return at layout.next_at. Both calls check what status has said of it. */
void sim_layout_lose_zone(struct sim *s, const char *zone);
void sim_layout_return_zone(struct sim *s);
/* Rules: a write was acknowledged under record r; a run has chosen its candidate; the faults are long over. */
void sim_layout_check_served(struct sim *s, const struct quorum_record *r, int node, lsn_t lsn);
void sim_layout_check_chosen(struct sim *s, const struct sim_daemon *d);
void sim_layout_check_end(struct sim *s, int followers);

/* proxymodel.c */
void sim_proxy_start(struct sim *s, struct sim_daemon *d);
void sim_proxy_crash(struct sim_daemon *d);
/* Takes a snapshot for worker w. Returns the unread one that it replaces, or NULL. */
struct topo_snapshot *sim_proxy_mail(struct sim *s, struct sim_daemon *d, int w,
                                     struct topo_snapshot *snapshot);
bool sim_proxy_has_write_lease(const struct sim *s, const struct sim_daemon *d);
/* A worker uses a connection only if it leads to the server of its snapshot. Returns false if that of ev (a = worker, c = node) does
 * not. Only runs in which a node may come back with other data rely on this. */
bool sim_proxy_reaches(const struct sim *s, const struct sim_event *ev);
/* Commits whose quorum has them by now. */
void sim_proxy_synced(struct sim *s);
void sim_proxy_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);

void sim_proxy_wait(struct sim *s, const struct sim_event *ev);

/* committers.c: transaction ids, and commits in doubt (I7) */
void sim_tx_start(struct sim *s, struct sim_daemon *d);
void sim_tx_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);
/* The first id that node i has not seen in the WAL up to there. */
uint64_t sim_tx_frontier(const struct sim *s, int i, lsn_t upto);
/* Node i begins a life as a primary. */
void sim_tx_life(struct sim *s, int i, bool restarted);
/* ... and ends it. */
void sim_tx_end(struct sim *s, int i);
void sim_tx_commit(struct sim *s, int i, uint64_t xid, uint64_t tx, lsn_t lsn);
/* Whatever was told as lost is not on node i. */
void sim_tx_check(struct sim *s, int i);

/* faults.c */
void sim_faults_crash(struct sim *s, struct sim_daemon *d); /* it starts again soon */
void sim_faults_init(struct sim *s);
/* Faults that aim at moments: a node was promoted, the quorum's record changed, a run began. */
void sim_faults_promoted(struct sim *s, int node);
void sim_faults_quorum(struct sim *s);
void sim_faults_run(struct sim *s);
/* A daemon has sent an order to `node`, or has written a record. `node` may be -1. */
void sim_faults_order(struct sim *s, int node);
/* These replicas lose the writer for `time`, and the writer fails during that time or soon after. */
void sim_faults_behind(struct sim *s, int writer, uint64_t replicas, usec_t time);
/* A candidate begins to fetch WAL from `source`. */
void sim_faults_fetch(struct sim *s, int candidate, int source);
/* The operator wants a switchover. */
void sim_faults_operator(struct sim *s);
void sim_faults_event(struct sim *s, const struct sim_event *ev);

/* faults_coord.c */
void sim_trouble_init(struct sim *s);
void sim_trouble_run(struct sim *s);
/* The leader stands still, or loses etcd. */
void sim_trouble_leader(struct sim *s);
usec_t sim_trouble_order(struct sim *s, struct sim_daemon *d); /* so much later it is sent */
void sim_trouble_heal(struct sim *s);
void sim_trouble_event(struct sim *s, const struct sim_event *ev);

/* check.c */
void sim_check_fail(struct sim *s, const char *invariant, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void sim_check_publish(struct sim *s, struct sim_daemon *d, const struct topology *t);
/* An order leaves a daemon for a node. */
void sim_check_order(struct sim *s, struct sim_daemon *d, const struct action *what,
                     const struct failover_effect *fx);
void sim_check_effect(struct sim *s, struct sim_daemon *d, const struct failover_effect *fx);
void sim_check_start(struct sim *s, struct sim_daemon *d, enum failover_kind kind);
void sim_check_ack(struct sim *s, struct sim_daemon *d, const struct sim_ack *a);
void sim_check_served(struct sim *s, int node, uint32_t branch, lsn_t lsn);
/* The journal's record of the quorum changed. */
void sim_check_quorum(struct sim *s);

/* The operator has chosen the node's history: what it lacks need not be on the next primary. */
void sim_check_give_up(struct sim *s, int node);
/* Returns true if node i confirms no commit to the primary that d replaces. */
bool sim_check_detached(const struct sim *s, const struct sim_daemon *d, int i);
/* A node became a primary. */
void sim_check_promoted(struct sim *s, int node);
void sim_check_always(struct sim *s, struct sim_daemon *d);
/* What must be true in the end is true. */
bool sim_check_calm(struct sim *s);
void sim_check_announced(struct sim *s, struct sim_daemon *d, int writer, uint64_t at);
void sim_check_end(struct sim *s);

/* check_coord.c: several daemons */
/* The state in the store changed. */
void sim_check_state(struct sim *s);
/* A node is to be promoted: all others have let go of the old writer. */
void sim_check_others(struct sim *s, struct sim_daemon *d);
/* A run goes on. */
void sim_check_step(struct sim *s, const struct failover_effect *fx);
void sim_check_leaders(struct sim *s);
/* A client of d may not write now. */
void sim_check_refused(struct sim *s, struct sim_daemon *d);
/* From time to time. */
void sim_check_healed(struct sim *s);
bool sim_check_hopeless(struct sim *s);
bool sim_check_all_serve(struct sim *s, int writer);
void sim_check_coord_end(struct sim *s, int writer);

/* run.c: a whole run; false when an invariant broke. */
struct sim_options {
    uint64_t seed;
    enum sim_bug bug;
    bool trace;
    /* A seed without the faults of history.c is not run. */
    bool history_only;
    bool aimed;  /* aimed.h; else the seed chooses */
    bool sites;  /* sites.h */
    int daemons; /* 0: as the seed says */
    /* NULL: the seed chooses the cluster and its faults. */
    const struct sim_scenario *scenario;
};
bool sim_run(struct sim *s, const struct sim_options *o);

/* bugs.c */
const char *sim_bug_name(enum sim_bug b);
/* What a run must have for a planted bug to show. */
enum sim_need {
    NEEDS_QUORUM = 1,
    NEEDS_ASYNC = 2,
    NEEDS_FOLLOW = 4,
    NEEDS_MEMBERS = 8,
    NEEDS_ALONE = 16,
    /* No switchover stops or restarts the old primary. */
    NEEDS_NO_STOP = 32,
    /* The faults of history.c, which no other bug gets. */
    NEEDS_HISTORY = 64,
    NEEDS_SITES = 128,
    NEEDS_AIM = 256,
    /* power.c and hold.c. */
    NEEDS_POWER = 512,
    NEEDS_HOLD = 1024,
};
/* Returns a set of these. */
unsigned sim_bug_needs(enum sim_bug b);

#endif
