/* The live record of one node: its addresses, its probe, and when to probe next. Manager's loop only.
 *
 * Heap object owned by a cluster (cluster_state.h), which is told of everything through node_sink. */
#ifndef TANIST_NODE_H
#define TANIST_NODE_H

#include <uv.h>

#include "replication/base/clock.h"
#include "replication/base/err.h"
#include "replication/core/decide/hung_restore.h"
#include "replication/core/decide/last_primary.h"
#include "replication/core/decide/node_repair.h"
#include "replication/core/decide/password_copy.h"
#include "replication/core/decide/weak_stream.h"
#include "replication/core/decide/recovery_target.h"
#include "replication/core/decide/restartpoint.h"
#include "replication/core/decide/blocked_replay.h"
#include "replication/core/observe/health.h"
#include "replication/core/observe/login_outage.h"
#include "replication/core/observe/login_refusal.h"
#include "node_address.h"
#include "replication/action/fencing_lock.h"
#include "patroni_api.h"
#include "replication/pg/probe.h"
#include "replication/conf/repl_conf.h"

struct node;

struct node_sink {
    void (*on_result)(void *arg, struct node *n, const struct probe_result *r);
    void (*on_sample)(void *arg, struct node *n, const struct probe_sample *s);
    void (*on_addr)(void *arg, struct node *n); /* node_addr or node_server changed */
    void (*on_patroni)(void *arg);              /* patroni.known changed */
    void *arg;
};

/* What the cluster remembers of its work on the node's slots (cluster_slots.c). */
struct node_slot_work {
    bool busy;
    /* Lists that were asked for up to this moment need no plan. */
    usec_t planned_at;
    /* Of the last plan. */
    uint64_t digest;
    usec_t ended_at;
    /* Not sooner is a failure logged, or the node pointed at the primary for a slot. */
    usec_t log_at, attach_at;
};

/* A rebuild that was ordered on this member, under a leader's term and a postmaster of the primary (cluster_repeat.c). */
struct node_rebuild_order {
    uint64_t term;
    int64_t primary_start;
    bool in_place;
    usec_t lapses_at;
};

/* Whether the node takes new sessions (service/login_check.c). */
struct node_logins {
    struct login_refusal refusal;
    /* A worker has sent a hint since the last round began. */
    bool clients_refused;
    /* The end of the last round; 0: there was none. */
    usec_t checked_at;
    /* A database that it refused then, and the server's message. */
    char database[TOPO_NAME_MAX], error[ERR_TEXT_MAX];
};

/* Whether the node accepts new connections at all (service/outage_check.c). */
struct node_outage {
    struct login_outage seen;
    /* The kind of outage that was logged last. */
    enum login_outage_kind kind;
    bool running;
    /* If the last test login was refused with 57P03 (cannot_connect_now), this identifies the
     * connection that the probe had open at that time. Otherwise it is 0. */
    uint64_t refused_beside;
    char error[ERR_TEXT_MAX];
};

/* Whether tanist could act on the replica (service/access_check.c). Zeroed: it could. */
struct node_access {
    bool running;
    /* The last attempt has failed; so has the one before it. */
    bool failed, barred;
    /* The next attempt is made then, or once the node has other settings than at the last. */
    usec_t ask_at;
    uint64_t settings_version;
    char error[ERR_TEXT_MAX];
};

/* What clients have met on the replica (service/fault_check.h). Zeroed: nothing. */
struct node_faults {
    /* When a read last failed for one of its files, and under which postmaster; 0: none did. */
    usec_t file_at;
    int64_t file_incarnation;
    /* When its pg_hba.conf last refused a login, and which one; 0: it refuses none. */
    usec_t hba_at;
    uint64_t hba_login;
    /* The bits of enum node_fault that other members announce. */
    unsigned of_members;
};

/* The node's state in service/collation_check.h. Zeroed at first. */
struct node_collation_check {
    bool running;
    /* The incarnation that was last asked for its versions, and when. */
    int64_t incarnation;
    usec_t asked_at;
    /* The collation libraries whose difference from the primary has been logged. */
    unsigned logged;
};

/* service/node_command_check.h */
struct node_command_check {
    /* 0: not planned yet. */
    usec_t due;
    bool running;
    char error[ERR_TEXT_MAX];
    /* The postmaster's start time when the last check began, and the files that were replaced since
     * it loaded them. */
    int64_t postmaster_start;
    char replaced[ERR_TEXT_MAX];
};

struct node {
    struct node_conf conf;
    int index; /* in the view and in the topology */
    struct node_sink sink;
    uv_loop_t *loop;
    const struct clock *clock;
    uv_timer_t timer;
    struct probe probe;
    /* A second opinion: when the established connection has been silent for half of its time, a new connection is asked
     * as well, so that two witnesses are heard within one check_timeout. */
    struct probe second;
    struct fencing_lock fencing_lock;
    struct patroni_api patroni;
    struct observation
        miss; /* what the first witness had to say, kept until the other one is heard */
    bool has_miss, first_failed;
    int excused;               /* probes in a row that do not count (cluster_observe.c) */
    struct node_repair repair; /* cluster_node_repair.c */
    struct observe_slots slots;
    struct node_slot_work slot_work;
    struct node_rebuild_order rebuild_order;
    /* cluster_site_start.c */
    enum { SITE_START_NONE = 0, SITE_START_SENT, SITE_START_DONE, SITE_START_FAILED } site_start;
    struct node_logins logins;
    struct node_outage outage;
    struct shutdown shutdown;
    /* Owned: what probe.shutdown.backends points to; NULL before the first shutdown. */
    char *shutdown_backends;
    struct node_access access;
    struct node_faults faults;
    struct node_collation_check collation_check;
    struct node_command_check command_check;
    /* What node_command said after a cold start, and when to ask again (service/cold_start.c). */
    struct last_primary_disk disk;
    usec_t disk_ask_at;
    struct recovery_target_work recovery_target;
    struct password_copy password_copy;
    struct weak_stream weak_stream;
    struct restartpoint restartpoint;
    struct blocked_replay blocked_replay;
    struct hung_restore restore;
    struct probe_target target;
    struct node_address address;
    /* What on_addr reported last. */
    char published_addr[PROBE_ADDR_LEN];
    int64_t published_server;
    bool probe_when_resolved;
    usec_t timeout; /* of the next probe */
    usec_t sample_timeout;

    /* Counters for SHOW NODES. */
    uint64_t probes, failures;
    usec_t last_duration;

    int closing;
    void (*on_closed)(void *arg);
    void *closed_arg;
};

/* Returns owned, or NULL without memory. */
struct node *node_new(uv_loop_t *loop, const struct clock *clock, const struct node_conf *conf,
                      const char *monitor, const struct node_sink *sink);
/* The configuration changed; drops the connection when the place or the credentials did. */
void node_reconfigure(struct node *n, const struct node_conf *conf, const char *monitor);
/* When the question was sent that is not answered yet; 0: none is open. */
usec_t node_asked_at(const struct node *n);
/* Arms the timer for the moment that the failure detector advises. */
void node_schedule(struct node *n, const struct health *h, const struct health_policy *p);
/* Probes now, whatever the schedule says. */
void node_probe(struct node *n, usec_t timeout);
/* Whether probes write a heartbeat when the node is a primary: on the announced writer only. */
void node_beat(struct node *n, bool on);
/* False when no sample can be taken now. */
bool node_sample(struct node *n, usec_t timeout, const struct probe_ask *ask);
/* This tanist decides, in this term: the node shall know, for as long as it does. 0: it does not any more. */
void node_claim(struct node *n, uint32_t term);
/* The address in use; empty for sockets and while unresolved. */
const char *node_addr(const struct node *n);
/* The server that the probes observe (TOPO_SERVER_SQL); 0 before the first answer. */
int64_t node_server(const struct node *n);
/* Returns the target of a control connection to the node, which borrows from n. */
struct pgconn_target node_target(const struct node *n);
/* Reports that a connection to the node has failed: its address may lead to another server. */
void node_suspect(struct node *n);
/* Call at every tick of the cluster. With `follows`, another manager may move the address at any time. */
void node_tick(struct node *n, usec_t timeout, bool follows);
/* Frees n in the end. */
void node_close(struct node *n, void (*on_closed)(void *arg), void *arg);

#endif
