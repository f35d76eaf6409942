/* One tanist process: a real struct cluster, and the simulator's side of all that it calls.
 *
 * The linker puts each function that WRAP() names in place of the product's. The files port_*.c
 * replace the modules that do input and output. watch.c and bugs*.c stand between the cluster and
 * the pure core, to look and to spoil. */
#ifndef TANIST_SIM_DAEMON_H
#define TANIST_SIM_DAEMON_H

#include "event.h"
#include "replication/cluster/cluster.h"
#include "replication/etcd/etcd_set.h"
#include "replication/core/decide/roll.h"
#include "tests/fuzz/wrap.h"

struct sim;
struct sim_daemon;
struct sim_action;

enum {
    SIM_NODES_MAX = 7,
    SIM_SITES_MAX = 3,
    SIM_WORKERS = 2,
    SIM_BRANCHES_MAX = 512,
    /* A node has its probe and a second opinion. */
    SIM_PROBES_MAX = 2 * SIM_NODES_MAX,
    SIM_TIMERS_MAX = 16 + SIM_NODES_MAX,
    SIM_CLOSES_MAX = 64,
    SIM_FILES_MAX = 6,
    /* Node i listens on this port + i. */
    SIM_PORT = 1000,
};

struct sim_timer {
    /* NULL: the place is free. */
    uv_timer_t *handle;
    /* 0: it is stopped. */
    usec_t due;
    /* The one event that stands for it, and its time; 0: there is none. */
    uint64_t event;
    usec_t event_at;
};

/* A control connection, which is opaque to the product. */
struct pgconn {
    bool connected;
    int node;
    struct pgconn_peer peer;
};

/* The client for the etcd of a site, likewise. */
struct etcd {
    int daemon, site;
};

struct sim_probe {
    /* NULL: the place is free. */
    struct probe *real;
    struct pgconn conn;
    /* The query that has no answer yet; 0: none. */
    uint64_t query;
    usec_t deadline;
    /* The node's true timeline when it answered. */
    uint32_t timeline;
};

/* Answers of a node in a row while its disk hangs. */
struct sim_stall {
    usec_t since, at;
    uint64_t inc;
};

/* What the checks and the planted bugs remember of a process. */
struct sim_notes {
    /* When the wait before a switchover began, and the primary's position then. */
    usec_t asked_at;
    lsn_t asked_lsn;
    /* When a choice last gave up the wait for a replica that replayed its own WAL. */
    usec_t awaited_in_vain[SIM_NODES_MAX];
    /* Each node's true timeline at its last good probe, whichever it has shown. */
    uint32_t timeline_at_probe[SIM_NODES_MAX];
    /* The roll under way, or NULL. */
    const struct roll *roll;
    uint32_t limit_seen[SIM_NODES_MAX];
    struct sim_stall stalls[SIM_NODES_MAX];
    /* The actions for each node in the second that began at `since`. */
    struct sim_burst {
        usec_t since;
        int n;
    } bursts[SIM_NODES_MAX];
    /* The quorum's record has got a step that was not checked yet. */
    bool quorum_stepped;
    /* The leader term at the last check; 0: it did not lead. */
    uint64_t term;
    bool blind, notified;
    uint64_t listed_generation;
    int n_listed;
    uint64_t listed[COORD_MEMBERS_MAX];
    /* The state as it was when a watch reported it. */
    struct kv_row state;
};

/* All that ends with the process. */
struct sim_process {
    struct loop loop, worker_loops[SIM_WORKERS];
    struct clock clock;
    struct actions actions;
    struct etcd_set etcds;
    struct etcd clients[SIM_SITES_MAX];
    struct sample_requests sample_requests;
    /* The workers' message to the manager, or NULL. */
    struct loop_msg *posted;
    struct sim_timer timers[SIM_TIMERS_MAX];
    struct sim_probe probes[SIM_PROBES_MAX];
    /* Owned; NULL: the place is free. */
    struct sim_action *running[ACTIONS_MAX];
    struct resolver *resolver;
    bool resolving;
    kv_watch_cb on_watch;
    void *watch_arg;
    /* Callbacks that a close has promised. */
    int n_closes;
    struct {
        void (*done)(void *arg);
        void *arg;
    } closes[SIM_CLOSES_MAX];
    struct sim_notes notes;
};

/* A daemon's state_dir. */
struct sim_disk {
    struct sim_disk_file {
        /* Empty: the place is free. */
        char path[64];
        size_t n;
        char text[JOURNAL_TEXT_MAX];
    } files[SIM_FILES_MAX];
    /* What the journal says. */
    struct decide_memory durable;
    struct coord_mark mark;
    /* What the process wrote last, which differs while the disk refuses it. */
    struct decide_memory written;
    bool refused;
};

/* daemon.c */
/* The run under way, and the daemon whose code runs: the product's calls carry neither. */
extern struct sim *sim_world;
struct sim_daemon *sim_current(void);
/* Starts the process from what its disk has. */
void sim_daemon_start(struct sim *s, struct sim_daemon *d);
/* Ends the process at once. d->cluster stays readable until the next start. */
void sim_daemon_crash(struct sim *s, struct sim_daemon *d);
/* Frees what is left of the process at the end of a run. */
void sim_daemon_free(struct sim *s, struct sim_daemon *d);
/* Lets the process read its configuration again. Not during a failover. */
void sim_daemon_reload(struct sim *s, struct sim_daemon *d);
/* Notes a change of the leader. Call it after each event of d. */
void sim_daemon_check(struct sim *s, struct sim_daemon *d);
/* Returns what d's clock shows. */
usec_t sim_daemon_now(const struct sim *s, const struct sim_daemon *d);
/* Returns true if d runs and is the leader by its own clock. */
bool sim_daemon_leads(const struct sim_daemon *d);
/* Returns the daemon that leads, or did last. */
struct sim_daemon *sim_leader(struct sim *s);
/* Returns what is recorded of the cluster. */
const struct decide_memory *sim_record(const struct sim *s);

/* port_loop.c */
/* Takes SIM_EV_TIMER and SIM_EV_WAKE. */
void sim_loop_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);
/* Promises a callback, which comes with sim_loop_end(). */
void sim_loop_close_later(struct sim_daemon *d, void (*done)(void *arg), void *arg);
/* Runs the promised callbacks. */
void sim_loop_end(struct sim_daemon *d);

/* port_disk.c */
/* Removes the daemon's file whose name has this ending. */
void sim_disk_remove(struct sim_daemon *d, const char *ending);

/* port_probe.c */
/* Takes SIM_EV_PROBE_* and SIM_EV_RESOLVED. */
void sim_probe_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);
/* The server of a node has ended, and with it the idle connections of the probes. */
void sim_probe_server_ended(struct sim *s, int node);

/* port_actions.c */
/* Fills in d's port for actions. */
void sim_actions_init(struct sim_daemon *d);
/* Takes SIM_EV_ACTION_*. */
void sim_actions_event(struct sim *s, struct sim_daemon *d, const struct sim_event *ev);
/* Ends all actions of a cluster that is closed. */
void sim_actions_end(struct sim_daemon *d);

/* bugs.c: each spoils what it is given, if its bug is planted. */
/* The policies that the cluster has made of its configuration. */
void sim_bugs_policies(const struct sim *s, struct cluster *c);
/* What the failover machine sees: before a step with `on`, and after it without. */
void sim_bugs_mislead(const struct sim *s, struct cluster *c, bool on);
/* A step of the quorum's record. */
void sim_bugs_quorum_step(struct sim *s, struct cluster *c, struct quorum_step *step);
/* A probe's answer. */
void sim_bugs_seen(const struct sim *s, const struct cluster *c, int i, struct observation *o);
/* Returns true if the journal shall say that it has written m, and not do it. */
bool sim_bugs_journal_lies(const struct sim *s, const struct sim_daemon *d,
                           const struct decide_memory *m);

/* bugs_coord.c */
/* A watch has fired. */
void sim_bugs_watch(const struct sim *s, struct sim_daemon *d, bool of_state);

#endif
