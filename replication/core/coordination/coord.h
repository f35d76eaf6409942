/* Several tanists in front of one cluster: who decides, who may write, and who has let go of the old writer. Pure: it says what
 * to ask the store next (coord_next) and learns from the answers (coord_learn).
 *
 * Registers:  state          what all publish: the writer, and the decider's record. Written by the decider only.
 *             decider        who decides; rewritten by its owner before `leader lease` runs out.
 *             member/NAME.B  one of each process (B: its boot), rewritten every second or two: its write lease to write.
 *             settings       what must be equal in all members' files (coord_settings.h). Written by the decider, or together
 *                            with the leader lease by a member whose new values every other member has announced, too.
 *             failsafe       the members that confirm each other's write leases without the store (coord_failsafe.h). Written by the
 *                            decider.
 *
 * One rule for both kinds of right: the owner counts its time from the moment before it sent the write, the others from the
 * moment when they saw the register change, each by its own clock. Only a write that was done proves anything; a reading, a bell
 * or silence never does.
 *
 * reign: the number of a writer's assignment. Every change of who is the writer, and of there being none, has a new one.
 * term: the number of a decider's time in leader lease. */
#ifndef TANIST_CORE_COORD_H
#define TANIST_CORE_COORD_H

#include "coord_failsafe.h"
#include "coord_settings.h"
#include "replication/core/decide/decide.h"
#include "replication/core/decide/loss_bound.h"
#include "replication/core/decide/lost_commits.h"
#include "registers.h"

enum {
    COORD_MEMBERS_MAX = 64,
    COORD_ADDRESS_MAX = 128,
    COORD_VERSION_MAX = 24,
    COORD_DIFFERENCE_MAX = 256,
    COORD_RECORD_MAX = 16384
};

#define COORD_GONE UINT64_MAX /* drained: of every writer, for good */

struct coord_policy {
    bool decides;        /* may take the leader lease */
    bool counted;        /* quorum mode: who is silent cannot do harm, and needs no write lease */
    bool failsafe;       /* takes part in failsafe mode */
    usec_t patience;     /* how long a write lease is good for */
    usec_t renew;        /* between two writes of a member; the decider writes twice as often */
    usec_t leader_lease; /* how long the leader lease is good for */
    usec_t
        vacancy; /* a decider whose register did not change for so long is gone; more than `leader lease` */
};
void coord_policy_default(struct coord_policy *p); /* 5 s, 1 s, 2.5 s, 2.55 s */

/* What everybody publishes. */
struct coord_state {
    uint64_t reign;             /* 0: nothing was ever recorded */
    char writer[TOPO_NAME_MAX]; /* empty: there is none */
    bool holding;               /* clients wait for one */
    uint64_t term;              /* of the decider that wrote it */
    uint64_t mark;              /* of this writing: tells one's own from another */
    uint64_t
        frontier; /* of the writer's promotion, and what it had replayed by then (term.h); 0: not known */
    lsn_t replayed;
    char record[COORD_RECORD_MAX]; /* the decider's, opaque here */
};

/* How new a state is. The journal keeps that of the last one, to tell a store that was restored meanwhile. */
struct coord_mark {
    uint64_t reign;
    int64_t revision; /* counts within a reign only: another store has other ones */
};
bool coord_mark_before(struct coord_mark a, struct coord_mark b);

struct coord_member {
    char name[TOPO_NAME_MAX];
    uint64_t boot;
    char address[COORD_ADDRESS_MAX]; /* where its clients come to */
    char version[COORD_VERSION_MAX];
    uint64_t drained; /* it has let go of every writer before this reign */
    usec_t
        heard_at; /* when the writer last answered one of its clients, at the latest; 0: not known */
    bool decides;  /* may take the leader lease */
    bool doubts;   /* the writer does not answer it as it should */
    bool vanished; /* its register is not there any more; its last write lease may still be */
    /* Digest of its settings; 0: its version announces none. */
    uint64_t settings;
    /* Its coord_difference(), or empty, and its coord_writes_barred(). */
    char difference[COORD_DIFFERENCE_MAX];
    bool writes_barred;
    /* Its id, 0 without failsafe mode; the mark of a roster that it has withdrawn from; another process has the id now. */
    uint64_t id, withdrawn_from;
    bool retired;
    /* A later process with its id has left. */
    bool outlived;
    /* How far it has seen the primary write. */
    struct coord_position position;
    int64_t revision;
    usec_t changed_at; /* when that revision was seen first */
};

struct coord_self {
    char name[TOPO_NAME_MAX];
    uint64_t boot; /* random, another one in each process */
    char address[COORD_ADDRESS_MAX];
    char version[COORD_VERSION_MAX];
};

enum coord_ask {
    COORD_NOTHING = 0,
    COORD_READ,   /* look */
    COORD_RENEW,  /* one's own register, and the leader lease if it is ours */
    COORD_TAKE,   /* the leader lease */
    COORD_RECORD, /* the state */
    COORD_LEAVE,
    COORD_EXTEND, /* the leader lease alone: our workers drain, or our write lease is fresh */
    COORD_ASK_NR
};

/* Why nothing that the store shows is believed. */
enum coord_trouble {
    COORD_FINE = 0,
    COORD_OTHER_STORE, /* it went back in time or is another one; stays until tanist is restarted */
    COORD_BEHIND,      /* its state is older than one that we have seen */
    COORD_UNREADABLE,  /* a register of another version */
    COORD_CROWDED,     /* more than COORD_MEMBERS_MAX */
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
    bool differs, writes_barred;
    char why[COORD_DIFFERENCE_MAX];
    struct coord_lease_rules lease;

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

    /* What the store showed last. */
    uint64_t store;
    int64_t revision;
    int64_t state_revision, decider_revision, member_revision; /* 0: not there */
    struct coord_state state; /* before the first answer it may be from failsafe_learn() */
    usec_t reign_seen_at;
    char decider[TOPO_NAME_MAX]; /* empty: the leader lease is free */
    uint64_t decider_boot, term;
    enum quorum_reason safe;  /* what the decider says of a failover; set by its shell */
    struct lost_commits lost; /* the last loss that it knows of; likewise */
    usec_t decider_changed_at, decider_since;
    int n_members; /* without ourselves */
    struct coord_member members[COORD_MEMBERS_MAX];

    /* Our rights. */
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
    uint64_t drained;         /* reign for which they have let go of older writers, */
    uint64_t sent, said;      /* ... as the register under way says it, and the one that is there */
    usec_t heard_at;          /* the writer answered one of our clients */
    bool doubts, said_doubts; /* the writer does not answer us as it should */

    /* What is under way, and what comes next. */
    enum coord_ask asked;
    usec_t sent_at, renew_at, retry_at, race_for;
    /* When the oldest request without a later answer was sent; 0: there is none. */
    usec_t unanswered_since;
    bool rung, leaving, left;
    bool wished; /* `wish` waits to be recorded */
    struct coord_state wish;
    uint64_t wished_on; /* the reign that was known then: another one has to be looked at first */
    char text[3][REGISTER_VALUE_MAX]; /* what the transaction writes */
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
bool coord_writes_barred(const struct coord *c);
/* Returns the name of a member that has not announced the same new settings as this one, or NULL. Stopped and silent members
 * count for as long as their keys exist: a planned stop must not change a setting. */
const char *coord_dissenter(const struct coord *c, usec_t now);
/* policy.counted and policy.patience, or the recorded values where those are stricter. */
bool coord_counted(const struct coord *c);
usec_t coord_patience(const struct coord *c);

/* The next transaction, if one is due and none is under way. To be asked at every tick and after every event. `random` spreads
 * races and marks writings. */
bool coord_next(struct coord *c, usec_t now, uint64_t random, struct register_txn *t);
/* The answer to the last transaction. */
void coord_learn(struct coord *c, const struct register_answer *a, usec_t now);
void coord_ring(struct coord *c); /* something changed: look soon */
/* When that look is due; USEC_NEVER: none waits, or an answer comes first. */
usec_t coord_look_at(const struct coord *c);

/* May we decide? HELD for as long as nobody else can hold it. */
enum authority coord_authority(const struct coord *c, usec_t now);
/* The term in which we may; 0: none. A leader lease that ran out and was taken again has another one, though nobody may have seen
 * it LOST. */
uint64_t coord_term_held(const struct coord *c, usec_t now);
/* Until when clients may write, and hear of commits; USEC_NEVER in quorum mode. */
usec_t coord_write_lease(const struct coord *c);

/* Asynchronous mode: takes the primary's position from the view, and shortens the write lease if the lag nears max_lag (loss_bound.h).
 * `primary` is the node that gets our clients' writes, or TOPO_NO_WRITER. */
void coord_watch_lag(struct coord *c, const struct view *v, int primary, uint64_t max_lag,
                     usec_t now);
/* Returns the highest position on the timeline of m that another member has reported or failsafe mode has read, or 0. */
lsn_t coord_reported_lsn(const struct coord *c, const struct decide_memory *m);
/* Returns until when members that have not confirmed the present reign may have acknowledged commits; 0: all have confirmed it. */
usec_t coord_silent_until(const struct coord *c);

/* The decider wants `s` recorded (writer, holding, record; the rest is filled in). True: the state is like that. False: it
 * is under way, or cannot be now; ask again after the next answer. The last wish counts. */
bool coord_record(struct coord *c, const struct coord_state *s, usec_t now);

/* Our workers do nothing any more that the state forbids: only then is a write lease to be had. */
void coord_follow(struct coord *c);
/* ... and have let go of every writer before this reign. */
void coord_drained(struct coord *c, uint64_t reign);
void coord_heard(struct coord *c, usec_t at); /* the writer answered one of our clients */
/* The writer does not answer us as it should: the decider shall look. Is there another one that says so? */
void coord_doubts(struct coord *c, bool doubts);
bool coord_others_doubt(const struct coord *c, usec_t now);

/* Has everybody else let go of the writers before this reign? In quorum mode nobody waits long for who is silent. If not, *who
 * (may be NULL) is one that has not. */
bool coord_barrier(const struct coord *c, uint64_t reign, usec_t now, const char **who);
/* When the writer last answered a client of anybody else's. */
usec_t coord_heard_at(const struct coord *c);

/* Clean end, when our workers serve nobody any more: go on with coord_next until `left`. */
void coord_leave(struct coord *c);

#endif
