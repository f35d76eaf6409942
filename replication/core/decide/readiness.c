#include "readiness.h"

#include <stddef.h>

#include "replication/base/bug.h"

/* What a write_reason means for a new client. */
enum effect {
    EFFECT_WRITES = 1,
    /* Held until an operator resumes. */
    EFFECT_PAUSED,
    /* Held for a state that passes by itself. After client_hold it counts as EFFECT_READS_ONLY. */
    EFFECT_HELD,
    /* No member can write. Reads go on. */
    EFFECT_READS_ONLY,
    /* Another member may be able to write. */
    EFFECT_REFUSED,
};

static const char HOLD_HINT[] = "run tanist hold off when the work is done; after an interrupted "
                                "upgrade, run that command again";

static const struct {
    const char *name;
    enum effect effect;
    const char *text, *hint;
} writes[WRITE_NR] = {
    [WRITE_OK] = {"ok", EFFECT_WRITES, "the primary takes writes", NULL},
    [WRITE_UNCHECKED] = {"unchecked", EFFECT_WRITES,
                         "the primary gets writes, but rejects the probes of tanist", NULL},
    [WRITE_STOPPING] = {"stopping", EFFECT_REFUSED, "tanist is shutting down", NULL},
    [WRITE_STARTING] = {"starting", EFFECT_READS_ONLY, "tanist is starting", NULL},
    [WRITE_PAUSED] = {"paused", EFFECT_PAUSED, "all databases are paused",
                      "run tanist resume when the work is done"},
    [WRITE_ON_HOLD] = {"hold", EFFECT_PAUSED, "an operator has put the cluster on hold", HOLD_HINT},
    [WRITE_ON_HOLD_NO_RULES] = {"hold-no-rules", EFFECT_REFUSED,
                                "an operator has put the cluster on hold, and this tanist cannot "
                                "read the primary's pg_hba.conf until that ends",
                                HOLD_HINT},
    [WRITE_CHANGING] = {"changing", EFFECT_HELD, "a failover or switchover is under way", NULL},
    [WRITE_SUSPECT] = {"suspect", EFFECT_HELD, "the primary did not answer the last probe", NULL},
    [WRITE_REFILLING] = {"refilling", EFFECT_HELD,
                         "the primary was restarted, and its synchronous replicas are catching up",
                         NULL},
    [WRITE_AWAITS_MANAGER] = {"awaits-manager", EFFECT_HELD,
                              "the cluster's manager has not finished replacing the primary", NULL},
    [WRITE_NO_PRIMARY] =
        {"no-primary", EFFECT_READS_ONLY, "there is no primary",
         "see tanist events; with several members, run tanist status on the leader"},
    [WRITE_PRIMARY_DOWN] = {"primary-down", EFFECT_READS_ONLY, "the primary does not answer",
                            "check the primary and the network to it"},
    [WRITE_OTHER_CLUSTER] = {"other-cluster", EFFECT_REFUSED,
                             "the servers belong to another cluster than before, and await "
                             "tanist adopt",
                             "if they were upgraded or made anew on purpose, run tanist adopt with "
                             "the name of their primary"},
    [WRITE_STALLED] = {"stalled", EFFECT_READS_ONLY,
                       "the primary cannot commit: its WAL does not reach the disk",
                       "check the storage of the primary"},
    [WRITE_DISK_FULL] = {"disk-full", EFFECT_READS_ONLY, "the data disk of the primary is full",
                         "free space on the primary's disk, or enlarge it"},
    [WRITE_XID_LIMIT] = {"xid-limit", EFFECT_READS_ONLY,
                         "the primary has reached the limit of transaction ids",
                         "end old transactions, prepared ones too, and drop stale replication "
                         "slots; then run VACUUM in the database with the oldest datfrozenxid"},
    [WRITE_READ_ONLY] = {"read-only", EFFECT_READS_ONLY,
                         "default_transaction_read_only is on at the primary",
                         "find out why it was set, then reset it"},
    [WRITE_NO_QUORUM] = {"no-quorum", EFFECT_READS_ONLY,
                         "commits wait: too few synchronous replicas confirm them",
                         "start the synchronous replicas, or repair their replication"},
    [WRITE_NO_ETCD] = {"no-etcd", EFFECT_REFUSED,
                       "this tanist has not read the primary from etcd since it started",
                       "check etcd and the connection to it"},
    [WRITE_NO_LEASE] = {"no-permit", EFFECT_REFUSED,
                        "this tanist cannot renew its write lease in etcd",
                        "check etcd and the connection to it"},
    [WRITE_ISOLATED] = {"isolated", EFFECT_REFUSED,
                        "this tanist reaches neither etcd nor a primary",
                        "check etcd, the primary and the network to them"},
    [WRITE_UNREACHABLE] = {"unreachable", EFFECT_REFUSED,
                           "this tanist cannot reach the primary, but another member can",
                           "check the network between this tanist and the primary"},
    [WRITE_UNKNOWN_PRIMARY] = {"unknown-primary", EFFECT_REFUSED,
                               "etcd names a primary that is not in this tanist's configuration",
                               "give all members the same [node] sections"},
    [WRITE_DIFFERS] =
        {"differs", EFFECT_REFUSED,
         "this tanist names the cluster or its nodes differently from the other members",
         "correct what tanist status names in the list of members"},
    [WRITE_NO_RULES] = {"no-rules", EFFECT_REFUSED,
                        "this tanist does not know the rules of the primary's pg_hba.conf",
                        "correct what SHOW FAILED_CHECKS names"},
    [WRITE_REFUSES_SESSIONS] = {"refuses-sessions", EFFECT_READS_ONLY,
                                "the primary runs, but refuses every new session",
                                "check the log and the storage of the primary"},
    [WRITE_CUT_OFF] = {"cut-off", EFFECT_REFUSED,
                       "this tanist is cut off from etcd and from the other members",
                       "check the network of this host, and etcd"},
    [WRITE_UNCONFIRMED] = {"unconfirmed", EFFECT_HELD,
                           "neither etcd nor the replicas have confirmed the primary lately",
                           "if that lasts, repair etcd or start the synchronous replicas"},
    [WRITE_AWAITS_SITES] =
        {"awaits-sites", EFFECT_REFUSED,
         "this site was down, and waits for its standby sites or for tanist site release",
         "another site may have taken over: repair the link, or make sure that none has and run "
         "tanist site release SITE"},
};

static const struct {
    const char *name, *text;
} failovers[FAILOVER_REASON_NR] = {
    [FAILOVER_WOULD_WORK] = {"ok", "a replica can take over"},
    [FAILOVER_NO_REPLICA] = {"no-replica", "there is no replica"},
    [FAILOVER_OTHER_MANAGER] = {"follow",
                                "another program manages the cluster (failover.mode = follow)"},
    [FAILOVER_NO_ETCD] = {"no-etcd", "this tanist does not reach etcd, which a failover needs"},
    [FAILOVER_NO_LEADER] = {"no-leader", "no member is the leader, so none starts a failover"},
    [FAILOVER_NO_PRIMARY] = {"no-primary", "no primary is known"},
    [FAILOVER_NO_QUORUM] = {"no-quorum",
                            "too few members of the quorum answer, or it has just changed"},
    [FAILOVER_UNPROTECTED] = {"unprotected",
                              "the quorum has yielded, and replicas have not caught up yet"},
    [FAILOVER_NO_CANDIDATE] = {"no-candidate", "no replica may be promoted"},
    [FAILOVER_DIFFERS] =
        {"differs", "no member is the leader, and the settings of this one are not the cluster's"},
    [FAILOVER_NO_JOURNAL] = {"no-journal", "the journal in state_dir cannot be written"},
};

static bool lacks_etcd(const struct readiness_facts *f)
{
    return f->etcd != ETCD_UNUSED && f->etcd != ETCD_CONNECTED;
}

/* Workers have no primary to send writes to. */
static enum write_reason without_primary(const struct readiness_facts *f)
{
    const bool down = f->primary == PRIMARY_DOWN || f->primary == PRIMARY_SUSPECT;
    if (f->changing || f->verdict == DECIDE_FAILOVER || f->verdict == DECIDE_SUCCEEDED)
        return WRITE_CHANGING;
    if (f->other_cluster)
        return WRITE_OTHER_CLUSTER;
    if (f->primary == PRIMARY_STALLED)
        return WRITE_STALLED;
    if (f->primary == PRIMARY_REFUSES_SESSIONS)
        return WRITE_REFUSES_SESSIONS;
    if (f->verdict == DECIDE_REFILLING)
        return down ? WRITE_SUSPECT : WRITE_REFILLING;
    if (f->primary == PRIMARY_NOT_PROBED)
        return WRITE_STARTING;
    if (f->verdict == DECIDE_SUSPECT)
        return WRITE_SUSPECT;
    if (f->verdict == DECIDE_SUPERSEDED || f->verdict == DECIDE_NOT_LEADER)
        return WRITE_AWAITS_MANAGER;
    if (f->mode == FAILOVER_FOLLOW && (down || f->verdict == DECIDE_DEMOTED))
        return WRITE_AWAITS_MANAGER;
    return f->just_changed && f->primary == PRIMARY_ANSWERS ? WRITE_CHANGING : WRITE_NO_PRIMARY;
}

static enum write_reason with_primary(const struct readiness_facts *f)
{
    if (f->primary == PRIMARY_DOWN && f->verdict != DECIDE_SUSPECT && !f->changing)
        return WRITE_PRIMARY_DOWN;
    if (f->primary == PRIMARY_DOWN || f->primary == PRIMARY_SUSPECT)
        return WRITE_SUSPECT;
    if (!f->has_write_lease)
        return WRITE_UNCONFIRMED;
    if (f->primary == PRIMARY_STALLED)
        return WRITE_STALLED;
    if (f->disk_full)
        return WRITE_DISK_FULL;
    if (f->primary == PRIMARY_REFUSES_SESSIONS)
        return WRITE_REFUSES_SESSIONS;
    if (f->xid_limit)
        return WRITE_XID_LIMIT;
    if (f->read_only)
        return f->changing || f->just_changed ? WRITE_CHANGING : WRITE_READ_ONLY;
    if (f->commits_wait)
        return f->changing || f->just_changed ? WRITE_CHANGING : WRITE_NO_QUORUM;
    return f->primary == PRIMARY_REJECTS_PROBE ? WRITE_UNCHECKED : WRITE_OK;
}

/* Faults of this daemon come first, because they decide whether logins are refused. */
static enum write_reason why_write(const struct readiness_facts *f)
{
    if (f->stopping)
        return WRITE_STOPPING;
    if (f->cut_off)
        return WRITE_CUT_OFF;
    if (f->writes_refused)
        return f->primary == PRIMARY_NOT_CONFIGURED ? WRITE_UNKNOWN_PRIMARY : WRITE_DIFFERS;
    if (f->awaits_sites)
        return WRITE_AWAITS_SITES;
    if (f->etcd == ETCD_CONNECTING)
        return WRITE_STARTING;
    if (f->etcd == ETCD_NEVER_REACHED)
        return WRITE_NO_ETCD;
    /* No write lease is renewed while transactions on an old primary are awaited. */
    if (!f->has_write_lease && !f->has_short_lease && (f->published || f->etcd == ETCD_LOST))
        return f->etcd == ETCD_CONNECTED && f->just_changed ? WRITE_CHANGING : WRITE_NO_LEASE;
    if (f->etcd == ETCD_LOST && (!f->published || f->primary == PRIMARY_DOWN))
        return WRITE_ISOLATED;
    if (f->etcd == ETCD_LOST && !f->has_write_lease && !f->members_confirm)
        return WRITE_NO_LEASE;
    if (f->primary == PRIMARY_NOT_CONFIGURED)
        return WRITE_UNKNOWN_PRIMARY;
    if (f->primary == PRIMARY_DOWN && f->others_reach_primary && !f->changing)
        return WRITE_UNREACHABLE;
    if (f->on_hold)
        return WRITE_ON_HOLD;
    if (f->paused)
        return WRITE_PAUSED;
    return f->published ? with_primary(f) : without_primary(f);
}

static enum failover_reason why_failover(const struct readiness_facts *f)
{
    if (f->n_nodes < 2)
        return FAILOVER_NO_REPLICA;
    if (f->differs && !f->has_leader)
        return FAILOVER_DIFFERS;
    if (f->mode == FAILOVER_FOLLOW)
        return FAILOVER_OTHER_MANAGER;
    if (lacks_etcd(f))
        return FAILOVER_NO_ETCD;
    if (!f->has_leader)
        return FAILOVER_NO_LEADER;
    if (f->primary == PRIMARY_NONE || f->primary == PRIMARY_NOT_CONFIGURED)
        return FAILOVER_NO_PRIMARY;
    if (f->lacks_journal)
        return FAILOVER_NO_JOURNAL;
    if (f->quorum_unreachable)
        return f->quorum_yielded ? FAILOVER_UNPROTECTED : FAILOVER_NO_QUORUM;
    return f->n_candidates > 0 ? FAILOVER_WOULD_WORK : FAILOVER_NO_CANDIDATE;
}

static const char *hint_for(const struct readiness_facts *f, enum write_reason reason)
{
    if (reason != WRITE_OK)
        return writes[reason].hint;
    if (f->differs)
        return "the configuration of this member differs from the cluster's: see SHOW MEMBERS";
    if (f->etcd == ETCD_LOST)
        return "writes go on without etcd, but no failover can start: repair etcd, or the "
               "connection to it";
    if (f->excluded && !f->has_leader)
        return "earlier members may be writing in failsafe mode, so this one cannot be the leader: "
               "see SHOW MEMBERS";
    if (f->quota_low)
        return "etcd has used half of its quota: see SHOW MEMBERS";
    return f->check_fails ? "a background query fails: see SHOW FAILED_CHECKS" : NULL;
}

struct readiness readiness_assess(const struct readiness_facts *f)
{
    BUG_ON((unsigned)f->etcd >= ETCD_NR);
    BUG_ON((unsigned)f->primary >= PRIMARY_NR);
    struct readiness r = {.write = why_write(f), .failover = why_failover(f)};
    /* Another reason that refuses logins is probably the cause. */
    if (f->no_rules && writes[r.write].effect != EFFECT_REFUSED)
        r.write = r.write == WRITE_ON_HOLD ? WRITE_ON_HOLD_NO_RULES : WRITE_NO_RULES;
    const enum effect effect = writes[r.write].effect;
    /* A member that is not the leader has no verdict of its own. */
    const bool steady = f->verdict == DECIDE_STEADY || f->verdict == DECIDE_DISCOVERED ||
                        (f->verdict == DECIDE_NO_AUTHORITY && f->has_leader && !lacks_etcd(f));
    r.can_write = effect == EFFECT_WRITES;
    r.can_fail_over = r.failover == FAILOVER_WOULD_WORK;
    r.ready = r.can_write || effect == EFFECT_PAUSED ||
              (effect == EFFECT_HELD && f->unwritable_for < f->client_hold);
    r.accepts_logins = effect != EFFECT_REFUSED;
    r.healthy = r.write == WRITE_OK && steady && !f->changing && !f->differs && !f->check_fails &&
                !f->refuses_some && !f->has_rival && !f->quorum_blocked;
    r.hint = hint_for(f, r.write);
    return r;
}

const char *write_reason_name(enum write_reason r)
{
    BUG_ON((unsigned)r >= WRITE_NR);
    return writes[r].name;
}

const char *write_reason_text(enum write_reason r)
{
    BUG_ON((unsigned)r >= WRITE_NR);
    return writes[r].text;
}

const char *failover_reason_name(enum failover_reason r)
{
    BUG_ON((unsigned)r >= FAILOVER_REASON_NR);
    return failovers[r].name;
}

const char *failover_reason_text(enum failover_reason r)
{
    BUG_ON((unsigned)r >= FAILOVER_REASON_NR);
    return failovers[r].text;
}
