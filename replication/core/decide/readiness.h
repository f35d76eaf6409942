/* Whether a client that comes now can write through this daemon, and whether a failover would
 * work, each with its reason. Pure.
 *
 * The exit code of `tanist status`, /readyz, logins, the dashboard and the metrics all use
 * readiness_assess(). A new state needs a fact, a reason with its row in readiness.c, a row in
 * test_readiness.c and a row in doc/runbook.md. */
#ifndef TANIST_CORE_READINESS_H
#define TANIST_CORE_READINESS_H

#include "decide.h"

/* This daemon's connection to etcd. */
enum readiness_etcd {
    ETCD_UNUSED = 0,
    ETCD_CONNECTED,
    /* No answer yet, but `patience` has not passed since the start. */
    ETCD_CONNECTING,
    ETCD_NEVER_REACHED,
    ETCD_LOST,
    ETCD_NR
};

/* The node that was announced as the primary last, as this daemon's probes see it. */
enum readiness_primary {
    PRIMARY_NONE = 0,
    PRIMARY_NOT_PROBED,
    /* etcd names a node that the configuration lacks. */
    PRIMARY_NOT_CONFIGURED,
    PRIMARY_ANSWERS,
    /* It runs, but rejects the probe: a wrong password, no free connection. */
    PRIMARY_REJECTS_PROBE,
    /* It runs, but its WAL does not reach the disk (stall.h). */
    PRIMARY_STALLED,
    /* The primary runs, but refuses new sessions because of a fault on the server (login_refusal.h,
     * login_outage.h) or because it is shutting down. */
    PRIMARY_REFUSES_SESSIONS,
    PRIMARY_SUSPECT,
    PRIMARY_DOWN,
    PRIMARY_NR
};

struct readiness_facts {
    bool stopping;
    /* A background query fails although the primary runs (SHOW FAILED_CHECKS). */
    bool check_fails;
    /* auth_hba = server, and the primary's rules are not known. */
    bool no_rules;
    /* PAUSE holds every database of the cluster. */
    bool paused;
    bool on_hold;
    enum failover_mode mode;
    enum decide_verdict verdict;
    /* A failover or switchover runs, here or on the leader. */
    bool changing;
    /* One ended a moment ago: replicas reconnect, and members renew their write leases. */
    bool just_changed;
    /* For how long earlier assessments have said that clients cannot write. */
    usec_t unwritable_for;
    usec_t client_hold;

    enum readiness_etcd etcd;
    /* Its database is half full. */
    bool quota_low;
    /* This member may not lead, because it is not in the roster of failsafe mode. */
    bool excluded;
    /* A member holds the leader lease. */
    bool has_leader;
    bool has_write_lease;
    /* The lease is that of quorum_lease.h, which ends whenever etcd and the replicas pause. */
    bool has_short_lease;
    /* All members confirm the primary to each other in failsafe mode, so none serves a client better. */
    bool members_confirm;
    /* The others may go on without this member (cut_off.h). */
    bool cut_off;
    /* Its site was down, and another one may have taken over (site_boot.h). */
    bool awaits_sites;
    /* Another member has reached the primary since this one lost it. */
    bool others_reach_primary;
    /* This member's configuration is not the cluster's, so it does not lead; it may not even write. */
    bool differs, writes_refused;

    /* All nodes that answer belong to another cluster, which has a primary (adopt.h). */
    bool other_cluster;
    enum readiness_primary primary;
    /* Workers send writes to it. */
    bool published;
    bool disk_full;
    /* The primary refuses to assign transaction IDs, to prevent a wraparound. */
    bool xid_limit;
    /* default_transaction_read_only is on for every role. */
    bool read_only;
    /* Its synchronous standbys do not confirm commits (sync_standbys.h). */
    bool commits_wait;
    /* A fault of its own refuses the new sessions of some databases. */
    bool refuses_some;
    /* Another node takes writes too (split_brain.h). */
    bool has_rival;

    int n_nodes;
    /* Replicas that may be promoted. */
    int n_candidates;
    /* Quorum mode: too few members of the quorum answer to fence the primary. */
    bool quorum_unreachable;
    /* The quorum has yielded, and is not in force again (quorum.h). */
    bool quorum_yielded;
    /* Quorum mode is configured, but needs the operator (quorum_obstacle.h). */
    bool quorum_blocked;
    /* The journal cannot be written, and no etcd records the quorum in its place. */
    bool lacks_journal;
};

enum write_reason {
    WRITE_OK = 0,
    WRITE_UNCHECKED,
    WRITE_STOPPING,
    WRITE_STARTING,
    WRITE_PAUSED,
    WRITE_CHANGING,
    WRITE_SUSPECT,
    WRITE_REFILLING,
    WRITE_AWAITS_MANAGER,
    WRITE_NO_PRIMARY,
    WRITE_PRIMARY_DOWN,
    WRITE_STALLED,
    WRITE_DISK_FULL,
    WRITE_READ_ONLY,
    WRITE_NO_QUORUM,
    WRITE_NO_ETCD,
    WRITE_NO_LEASE,
    WRITE_ISOLATED,
    WRITE_UNREACHABLE,
    WRITE_UNKNOWN_PRIMARY,
    WRITE_DIFFERS,
    WRITE_NO_RULES,
    WRITE_REFUSES_SESSIONS,
    WRITE_CUT_OFF,
    WRITE_UNCONFIRMED,
    WRITE_AWAITS_SITES,
    WRITE_ON_HOLD,
    WRITE_ON_HOLD_NO_RULES,
    WRITE_XID_LIMIT,
    WRITE_OTHER_CLUSTER,
    WRITE_NR
};

enum failover_reason {
    FAILOVER_WOULD_WORK = 0,
    FAILOVER_NO_REPLICA,
    FAILOVER_OTHER_MANAGER,
    FAILOVER_NO_ETCD,
    FAILOVER_NO_LEADER,
    FAILOVER_NO_PRIMARY,
    FAILOVER_NO_QUORUM,
    FAILOVER_UNPROTECTED,
    FAILOVER_NO_CANDIDATE,
    FAILOVER_DIFFERS,
    FAILOVER_NO_JOURNAL,
    FAILOVER_REASON_NR
};

struct readiness {
    enum write_reason write;
    enum failover_reason failover;
    bool can_write;
    bool can_fail_over;
    /* A balancer should send clients here: they can write, or are held for a moment. */
    bool ready;
    /* False only if the fault may be this daemon's own, so that another member could do better.
     * If the cluster itself is at fault, new clients may still read. */
    bool accepts_logins;
    /* Clients can write, and neither the primary nor this daemon needs attention. */
    bool healthy;
    /* What to do, a constant text; NULL: nothing, or advice.h knows better. */
    const char *hint;
};

/* Assesses one cluster. Enums in *f must be in range. */
struct readiness readiness_assess(const struct readiness_facts *f);

/* A stable token, and a sentence. It names no node, so it may go to a client that has not
 * authenticated. */
const char *write_reason_name(enum write_reason r);
const char *write_reason_text(enum write_reason r);

/* A stable token, and a sentence. */
const char *failover_reason_name(enum failover_reason r);
const char *failover_reason_text(enum failover_reason r);

#endif
