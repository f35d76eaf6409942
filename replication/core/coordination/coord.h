/* The coordination of a cluster's members: which one leads, which may write, and which have drained the old primary. Pure: it
 * makes the next request to etcd (coord_next) and learns from the answers (coord_learn).
 *
 * Keys:  state          The primary and the leader's record. Only the leader writes it, and all members publish it.
 *        decider        The leader's name. The leader rewrites it before its leader lease expires.
 *        member/NAME.B  The write lease of one process (B is its boot id), which rewrites it every second or two.
 *        settings       What must be equal in all members' files (coord_settings.h). The leader writes it. So does a member
 *                       that takes the leader lease with new values, if coord_dissenter() finds no member against them.
 *        failsafe       The members that confirm each other's write leases without etcd (coord_failsafe.h). The leader writes it.
 *        location       Which etcd is the active one, if sites have their own (location.h).
 *
 * Both leases follow one rule. The owner counts from the moment before it sent the write, and the others from the moment when
 * they saw the key change, each by its own clock. Only a successful write proves anything; a read, a watch or silence never does.
 *
 * The primary generation (stored as `reign`) grows whenever another node, or none, is assigned as the primary.
 * The term grows whenever a member takes the leader lease.
 *
 * The leader writes its name and term twice a second. A member's key has the generation that it
 * has drained, and the primary's position. A member that sees the key decider unchanged for
 * longer than the leader lease replaces it, with the next term.
 *
 * In a failover, the leader writes a state without a primary, and promotes when every member has
 * drained it or has lost its write lease. In quorum mode that lease is short (quorum_lease.h).
 *
 * PREFIX/.system/IDENTIFIER/cluster binds a system identifier to one cluster name. Each journal
 * records the newest state seen, so a member recognises an older etcd. */
#ifndef TANIST_CORE_COORD_H
#define TANIST_CORE_COORD_H

#include "coord_failsafe.h"
#include "coord_settings.h"
#include "replication/core/decide/collation_record.h"
#include "replication/core/decide/decide.h"
#include "replication/core/decide/loss_bound.h"
#include "replication/core/decide/lost_commits.h"
#include "replication/core/decide/primary_changes.h"
#include "kv.h"

enum {
    COORD_MEMBERS_MAX = 64,
    COORD_ADDRESS_MAX = 128,
    COORD_VERSION_MAX = 24,
    COORD_DIFFERENCE_MAX = 256,
    COORD_FAULTS_MAX = 256,
    COORD_RECORD_MAX = 16384
};

#define COORD_GONE UINT64_MAX /* as `drained`: the member has left for good */

struct coord_policy {
    bool decides;      /* may take the leader lease */
    bool remote;       /* is at a standby site or shut out from the nodes, so others should lead */
    bool counted;      /* quorum mode: no commit depends on a write lease */
    bool failsafe;     /* takes part in failsafe mode */
    bool spares_reads; /* does not read etcd after a mere renewal of another member */
    usec_t lease_ttl;  /* how long a write lease is good for */
    usec_t renew;      /* between a member's writes; the leader writes twice as often */
    usec_t leader_lease; /* how long the leader lease is good for */
    usec_t vacancy;      /* a leader that is silent so long is gone; above leader_lease */
};
void coord_policy_default(struct coord_policy *p); /* 5 s, 1 s, 2.5 s, 2.55 s */

/* The shared state, which every member publishes to its workers. */
struct coord_state {
    uint64_t generation;         /* 0: nothing was ever recorded */
    char primary[TOPO_NAME_MAX]; /* empty: there is none */
    bool holding;                /* clients wait for one */
    uint64_t term;               /* of the leader that wrote it */
    uint64_t mark;               /* random, so that a member recognizes its own write */
    uint64_t first_xid; /* first XID and replay position at the promotion (term.h); 0: not known */
    lsn_t replayed;
    char record[COORD_RECORD_MAX]; /* the leader's, opaque here */
};

/* The age of a state. The journal keeps the last one, to detect that etcd was restored from a backup. */
struct coord_mark {
    uint64_t generation;
    int64_t revision; /* comparable only within a generation, because etcd may be replaced */
};
bool coord_mark_before(struct coord_mark a, struct coord_mark b);

enum { COORD_SECRET_MAX = 33 };

struct coord_member {
    char name[TOPO_NAME_MAX];
    uint64_t boot;
    char address[COORD_ADDRESS_MAX]; /* where its clients connect */
    char version[COORD_VERSION_MAX];
    uint64_t drained;   /* it has drained the primaries before this generation */
    usec_t answered_at; /* the primary's last answer to its clients, at the latest; 0: not known */
    bool decides;       /* may take the leader lease */
    bool doubts;        /* the primary seems unhealthy to it */
    bool remote;        /* as in struct coord_policy */
    bool vanished;      /* its key is gone, but its last write lease may still be valid */
    /* A file without `synchronous` means quorum mode to it. To a member of 0.6.0 it means off. */
    bool defaults_to_quorum;
    /* Digest of its settings; 0: it announces none. */
    uint64_t settings;
    /* Its coord_difference(), or empty, and its coord_writes_refused(). */
    char difference[COORD_DIFFERENCE_MAX];
    bool writes_refused;
    /* Its id, 0 without failsafe mode; the mark of a roster that it has withdrawn from; another process has the id now. */
    uint64_t id, withdrawn_from;
    bool retired;
    /* The mark of the roster that it would confirm; 0: none. */
    uint64_t roster;
    /* A later process with its id has left. */
    bool outlived;
    /* See service/member_secrets.h. It is empty if the member announces none. */
    char secret[COORD_SECRET_MAX];
    /* What its clients have met on replicas, as objection_encode() writes it; may be empty. */
    char faults[COORD_FAULTS_MAX];
    /* How far it has seen the primary write. */
    struct coord_position position;
    /* It may be the only one that has served a restart which no leader has judged. */
    struct reused_lsns reused;
    int64_t revision;
    usec_t changed_at; /* when that revision was seen first */
};

struct coord_self {
    char name[TOPO_NAME_MAX];
    uint64_t boot; /* random, another one in each process */
    char address[COORD_ADDRESS_MAX];
    char version[COORD_VERSION_MAX];
    char secret[COORD_SECRET_MAX];
};

enum coord_ask {
    COORD_NOTHING = 0,
    COORD_READ,   /* all keys, without a change */
    COORD_RENEW,  /* one's own key, and the leader lease if it is ours */
    COORD_TAKE,   /* the leader lease */
    COORD_RECORD, /* the state */
    COORD_LEAVE,
    COORD_EXTEND, /* the leader lease alone: our workers drain, or our write lease is fresh */
    COORD_FORGET, /* another member's key is deleted */
    COORD_ASK_NR
};

/* The reason why etcd's answers are not trusted. */
enum coord_trouble {
    COORD_FINE = 0,
    COORD_OTHER_ETCD, /* it went back in time or is another one; stays until tanist is restarted */
    COORD_BEHIND,     /* its state is older than one that we have seen */
    COORD_UNREADABLE, /* a key of another version */
    COORD_CROWDED,    /* more than COORD_MEMBERS_MAX */
    COORD_UNKNOWN_SITE, /* the configuration lacks the active etcd */
    COORD_TROUBLE_NR
};

/* Under which cluster name etcd knows the servers' system identifier. */
enum coord_claim {
    COORD_CLAIM_OURS = 0,
    /* Not known yet: this member does not take the leader lease. */
    COORD_CLAIM_PENDING,
    COORD_CLAIM_OTHER
};

/* This member's configuration beside the cluster's. */
struct coord_agreement {
    char own[COORD_SETTINGS_MAX], recorded[COORD_SETTINGS_MAX];
    /* Of `own`. */
    uint64_t digest;
    /* Of `recorded`; 0: etcd has no settings. */
    int64_t revision;
    /* The key ends with COORD_SETTINGS_GUARD, which `recorded` leaves out. */
    bool guarded;
    enum coord_claim claim;
    char claimed_by[TOPO_NAME_MAX];

    /* Derived from the above and the state by coord_compare(). */
    bool differs, writes_refused;
    char why[COORD_DIFFERENCE_MAX];
    struct coord_lease_rules lease;
    struct coord_change change;
    /* The digest of `recorded` when `own` last agreed with it; 0: it never did, or `recorded` has changed since. */
    uint64_t agreed;

    /* coord_announcement() in the member key that is under way, and in the one that etcd has. */
    uint64_t sent, said;
};

struct coord {
    struct coord_policy policy;
    struct coord_self self;
    struct coord_agreement agreement;
    struct failsafe failsafe;
    enum coord_trouble trouble;
    struct coord_mark newest; /* ever seen; after coord_init the shell puts the journal's here */

    /* What etcd showed last. */
    uint64_t etcd_id;
    int64_t revision;
    int64_t state_revision, leader_revision, member_revision; /* 0: not there */
    struct coord_state state; /* before the first answer it may be from failsafe_learn() */
    usec_t generation_seen_at;
    char leader[TOPO_NAME_MAX]; /* empty: the leader lease is free */
    uint64_t leader_boot, term;
    enum quorum_reason safe;    /* what the leader says of a failover; set by its shell */
    struct lost_commits lost;   /* the last loss that it knows of; likewise */
    struct minimum_lsn minimum; /* likewise */
    struct reused_lsns reused;  /* likewise */
    /* The record of a change that our leader lease carries, and the last one in another member's.
     * The shell sets the first, and empties both (cluster_changes.h). */
    char change_told[PRIMARY_CHANGE_TEXT_MAX], change_heard[PRIMARY_CHANGE_TEXT_MAX];
    /* The newest record of collation versions that this member has had, or has received from a
     * leader. */
    struct collation_record collations;
    /* The primary's timeline, set by the shell, and the last one on which the key of a member was
     * deleted that may still run; 0: none. */
    uint64_t timeline, forgotten_on;
    usec_t leader_changed_at, leader_since;
    int n_members; /* without ourselves */
    struct coord_member members[COORD_MEMBERS_MAX];

    /* Our leases. */
    usec_t leader_until;      /* 0: not ours */
    usec_t write_lease_until; /* 0: none */
    /* When the last successful renewal of the write lease was sent. */
    usec_t renewed_at;

    /* The lag, and since when it has been above LOSS_RISK_NONE. */
    enum loss_risk risk;
    usec_t risk_since;
    /* The primary's position as the shell saw it last, in the member key that is under way, and in the one that etcd has. */
    struct coord_position position, position_sent, position_said;

    /* What our workers do. */
    int64_t followed;         /* revision of the state that they follow; -1: none yet */
    uint64_t drained;         /* they have drained the primaries before this generation */
    uint64_t sent, said;      /* `drained` in the key that is under way, and in etcd */
    usec_t answered_at;       /* to one of our clients */
    bool doubts, said_doubts; /* the primary seems unhealthy to us */
    /* As in struct coord_member. The next renewal announces it. */
    char faults[COORD_FAULTS_MAX];

    /* What is under way, and what comes next. */
    enum coord_ask asked;
    usec_t sent_at, renew_at, retry_at, race_for;
    /* When the oldest request without a later answer was sent; 0: there is none. */
    usec_t unanswered_since;
    /* When the last request with a trusted answer was sent; 0: there was none. */
    usec_t learned_at;
    /* When coord_take_renewals() last spared a read. */
    usec_t spared_at;
    /* How long that answer took. */
    usec_t round_trip;
    /* Since when such answers have come without an outage. */
    usec_t learning_since;
    /* Until then a member may have renewed its write lease in a key that was deleted before we saw it; 0: never. */
    usec_t blind_until;
    /* The member that an operator has told us to forget; empty: none. */
    char forgetting[TOPO_NAME_MAX];
    bool watch_fired, leaving, left;
    /* Another etcd has become the active one, and has not answered as such yet. */
    bool relocating;
    bool has_pending; /* `pending` waits to be recorded */
    struct coord_state pending;
    uint64_t pending_base;      /* the generation that `pending` was based on */
    char text[3][KV_VALUE_MAX]; /* what the transaction writes */
};

void coord_init(struct coord *c, const struct coord_self *self, const struct coord_policy *p);

/* Sets this member's shared settings (coord_settings.h), at the start and after a reload. */
void coord_set_settings(struct coord *c, const char *text);
/* Sets what etcd says about the system identifier. `owner` is the other cluster name, or empty. */
void coord_set_claim(struct coord *c, enum coord_claim claim, const char *owner);
/* Returns how this member's configuration differs from the cluster's (borrowed), or NULL if it does not. A member whose settings
 * differ from the recorded ones has no authority. */
const char *coord_difference(const struct coord *c);
/* Returns true if the difference leaves this member without a trustworthy primary. It then has no write lease in any mode. */
bool coord_writes_refused(const struct coord *c);
/* Returns the name of a member that has not announced the same new settings as this one, or NULL; one that runs comes first.
 * Stopped and silent members count for as long as their keys exist: a planned stop must not change a setting. Only a change that
 * adds or removes a node goes on without them, because hosts leave together with their members. */
const char *coord_dissenter(const struct coord *c, usec_t now);
/* The shared settings of a file with synchronous = auto, in quorum mode and without it. */
struct coord_settings_choice {
    const char *quorum, *asynchronous;
};
/* Returns true if the cluster is asynchronous, and this member must keep to that for now: another member would not agree to quorum
 * mode, so none that asks for it could lead. */
bool coord_stays_asynchronous(const struct coord *c, struct coord_settings_choice texts);
/* Return policy.counted and policy.lease_ttl, or the recorded values where those are stricter. */
bool coord_counted(const struct coord *c);
usec_t coord_lease_ttl(const struct coord *c);

/* Returns true and fills in t if a transaction is due and none is under way. Call it at every tick and after every event.
 * `random` spreads the members' attempts to lead, and marks our writes. */
bool coord_next(struct coord *c, usec_t now, uint64_t random, struct kv_txn *t);
/* Takes the answer to the last transaction. */
void coord_learn(struct coord *c, const struct kv_answer *a, usec_t now);
/* Takes the keys that a watch has shown. Returns true if they need no read, because the policy spares reads and they only renew leases.
 * That prolongs the waits for the others' leases, and never a lease of this member. */
bool coord_take_renewals(struct coord *c, const struct kv_answer *written, usec_t now);
void coord_watch_fired(struct coord *c); /* The watch has fired, so a read is due soon. */
/* Returns when that read is due, or USEC_NEVER if none is needed or an answer must come first. */
usec_t coord_read_at(const struct coord *c);
/* With a slow etcd, a transaction is due after every answer. Returns true if the leases last through another request before it. */
bool coord_can_wait(const struct coord *c, usec_t now);

/* Returns AUTHORITY_HELD for as long as no other member can hold the leader lease. */
enum authority coord_authority(const struct coord *c, usec_t now);
/* Returns the term in which we lead, or 0. A leader lease that expired and was taken again has a new term, even if no caller saw
 * AUTHORITY_LOST in between. */
uint64_t coord_term_held(const struct coord *c, usec_t now);
/* Returns until when clients may write and have commits acknowledged. In quorum mode that is USEC_NEVER once the leader can know of
 * this member, and quorum_lease.h shortens it. */
usec_t coord_write_lease(const struct coord *c);

/* Asynchronous mode: takes the primary's position from the view, and shortens the write lease if the lag nears max_lag (loss_bound.h).
 * `primary` is the node that gets our clients' writes, or TOPO_NO_WRITER. */
void coord_watch_lag(struct coord *c, const struct view *v, int primary, uint64_t max_lag,
                     usec_t now);
/* Returns the highest position on the timeline of m that another member has reported or failsafe mode has read, or 0. */
lsn_t coord_reported_lsn(const struct coord *c, const struct decide_memory *m);
/* Returns until when members that have not confirmed the present generation may have acknowledged commits; 0: all have confirmed it. */
usec_t coord_silent_until(const struct coord *c);

/* Proposes the primary, `holding` and `record` of s, as the leader. Returns true if etcd has them. Otherwise the write is under
 * way or not possible now: call again after the next answer. A later call replaces the pending write. */
bool coord_record(struct coord *c, const struct coord_state *s, usec_t now);

/* Reports that our workers obey the current state. Only then can this member get a write lease. */
void coord_follow(struct coord *c);
/* Reports that our workers have drained every primary before this generation. */
void coord_drained(struct coord *c, uint64_t generation);
void coord_primary_answered(struct coord *c, usec_t at); /* to one of our clients */
/* A member to which the primary seems unhealthy announces that, so that the leader probes the primary. */
void coord_doubts(struct coord *c, bool doubts);
bool coord_others_doubt(const struct coord *c, usec_t now);
/* Returns true if the other member m is alive, and has announced no doubt about the primary. */
bool coord_vouches(const struct coord *c, const struct coord_member *m, usec_t now);
/* Returns true if that holds for any other member. */
bool coord_others_vouch(const struct coord *c, usec_t now);

/* Returns true if all other members have drained the primaries before this generation. Otherwise *who (may be NULL) is one that
 * has not, if its name is known. In quorum mode a silent member is awaited only briefly. */
bool coord_barrier(const struct coord *c, uint64_t generation, usec_t now, const char **who);
/* Returns true if each member that has not drained has been silent for a whole lease TTL. That matters in quorum mode, where a member
 * can write without etcd even after coord_barrier. Their names are appended to `silent`, with commas between them. A key from before
 * a member's restart is listed as that member's earlier process, which may still serve clients after an online restart. */
bool coord_undrained_are_silent(const struct coord *c, uint64_t generation, usec_t now,
                                struct strbuf *silent);
/* Returns when the primary last answered a client of another member. */
usec_t coord_answered_at(const struct coord *c);

/* Leaves the cluster, once our workers serve no clients. Keep calling coord_next() until `left` is set. */
void coord_leave(struct coord *c);

/* Sets the secret that our key has from its next write on. */
void coord_set_secret(struct coord *c, const char *secret);

/* Gives up the etcd in use, and with it the leader lease. From now on only reads are sent, and every
 * answer must be passed as KV_UNKNOWN until coord_enter_etcd(). */
void coord_leave_etcd(struct coord *c);
/* Also gives up the primary and the write lease, because a site has taken over. */
void coord_forget_state(struct coord *c);
/* Prepares for `a`, the first answer of the new etcd to a read. Call coord_learn() next. */
void coord_enter_etcd(struct coord *c, const struct kv_answer *a, usec_t now);

#endif
