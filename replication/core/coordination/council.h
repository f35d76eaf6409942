/* Several tanists in front of one cluster: who decides, who may write, and who has let go of the old writer. Pure: it says what
 * to ask the store next (council_next) and learns from the answers (council_learn).
 *
 * Registers:  state          what all publish: the writer, and the decider's record. Written by the decider only.
 *             decider        who decides; rewritten by its owner before `office` runs out.
 *             member/NAME.B  one of each process (B: its boot), rewritten every second or two: its permit to write.
 *             settings       what must be equal in all members' files (council_settings.h). Written by the decider, or together
 *                            with the office by a member whose new values every other member has announced, too.
 *             failsafe       the members that confirm each other's permits without the store (council_failsafe.h). Written by the
 *                            decider.
 *
 * One rule for both kinds of right: the owner counts its time from the moment before it sent the write, the others from the
 * moment when they saw the register change, each by its own clock. Only a write that was done proves anything; a reading, a bell
 * or silence never does.
 *
 * reign: the number of a writer's assignment. Every change of who is the writer, and of there being none, has a new one.
 * term: the number of a decider's time in office. */
#ifndef TANIST_CORE_COUNCIL_H
#define TANIST_CORE_COUNCIL_H

#include "council_failsafe.h"
#include "council_settings.h"
#include "replication/core/decide/decide.h"
#include "replication/core/decide/loss_bound.h"
#include "registers.h"

enum {
    COUNCIL_MEMBERS_MAX = 64,
    COUNCIL_ADDRESS_MAX = 128,
    COUNCIL_VERSION_MAX = 24,
    COUNCIL_DIFFERENCE_MAX = 256,
    COUNCIL_RECORD_MAX = 16384
};

#define COUNCIL_GONE UINT64_MAX /* drained: of every writer, for good */

struct council_policy {
    bool decides;    /* may take the office */
    bool counted;    /* quorum mode: who is silent cannot do harm, and needs no permit */
    bool failsafe;   /* takes part in failsafe mode */
    usec_t patience; /* how long a permit is good for */
    usec_t renew;    /* between two writes of a member; the decider writes twice as often */
    usec_t office;   /* how long the office is good for */
    usec_t
        vacancy; /* a decider whose register did not change for so long is gone; more than `office` */
};
void council_policy_default(struct council_policy *p); /* 5 s, 1 s, 2.5 s, 2.55 s */

/* What everybody publishes. */
struct council_state {
    uint64_t reign;             /* 0: nothing was ever recorded */
    char writer[TOPO_NAME_MAX]; /* empty: there is none */
    bool holding;               /* clients wait for one */
    uint64_t term;              /* of the decider that wrote it */
    uint64_t mark;              /* of this writing: tells one's own from another */
    uint64_t
        frontier; /* of the writer's promotion, and what it had replayed by then (term.h); 0: not known */
    lsn_t replayed;
    char record[COUNCIL_RECORD_MAX]; /* the decider's, opaque here */
};

/* How new a state is. The journal keeps that of the last one, to tell a store that was restored meanwhile. */
struct council_mark {
    uint64_t reign;
    int64_t revision; /* counts within a reign only: another store has other ones */
};
bool council_mark_before(struct council_mark a, struct council_mark b);

struct council_member {
    char name[TOPO_NAME_MAX];
    uint64_t boot;
    char address[COUNCIL_ADDRESS_MAX]; /* where its clients come to */
    char version[COUNCIL_VERSION_MAX];
    uint64_t drained; /* it has let go of every writer before this reign */
    usec_t
        heard_at; /* when the writer last answered one of its clients, at the latest; 0: not known */
    bool decides;  /* may take the office */
    bool doubts;   /* the writer does not answer it as it should */
    bool vanished; /* its register is not there any more; its last permit may still be */
    /* Digest of its settings; 0: its version announces none. */
    uint64_t settings;
    /* Its council_difference(), or empty, and its council_writes_barred(). */
    char difference[COUNCIL_DIFFERENCE_MAX];
    bool writes_barred;
    /* Its id, 0 without failsafe mode; the mark of a roster that it has withdrawn from; another process has the id now. */
    uint64_t id, withdrawn_from;
    bool retired;
    /* A later process with its id has left. */
    bool outlived;
    /* How far it has seen the primary write. */
    struct council_position position;
    int64_t revision;
    usec_t changed_at; /* when that revision was seen first */
};

struct council_self {
    char name[TOPO_NAME_MAX];
    uint64_t boot; /* random, another one in each process */
    char address[COUNCIL_ADDRESS_MAX];
    char version[COUNCIL_VERSION_MAX];
};

enum council_ask {
    COUNCIL_NOTHING = 0,
    COUNCIL_READ,   /* look */
    COUNCIL_RENEW,  /* one's own register, and the office if it is ours */
    COUNCIL_TAKE,   /* the office */
    COUNCIL_RECORD, /* the state */
    COUNCIL_LEAVE,
    COUNCIL_EXTEND, /* the office alone: our workers drain, or our permit is fresh */
    COUNCIL_ASK_NR
};

/* Why nothing that the store shows is believed. */
enum council_trouble {
    COUNCIL_FINE = 0,
    COUNCIL_OTHER_STORE, /* it went back in time or is another one; stays until tanist is restarted */
    COUNCIL_BEHIND,      /* its state is older than one that we have seen */
    COUNCIL_UNREADABLE, /* a register of another version */
    COUNCIL_CROWDED,    /* more than COUNCIL_MEMBERS_MAX */
    COUNCIL_TROUBLE_NR
};

/* Under which cluster name etcd knows the servers' system identifier. */
enum council_claim {
    COUNCIL_CLAIM_OURS = 0,
    /* Not known yet: this member does not take the office. */
    COUNCIL_CLAIM_PENDING,
    COUNCIL_CLAIM_OTHER
};

/* This member's configuration beside the cluster's. */
struct council_agreement {
    char own[COUNCIL_SETTINGS_MAX], recorded[COUNCIL_SETTINGS_MAX];
    /* Of `own`. */
    uint64_t digest;
    /* Of `recorded`; 0: etcd has no settings. */
    int64_t revision;
    /* The key ends with COUNCIL_SETTINGS_GUARD, which `recorded` leaves out. */
    bool guarded;
    enum council_claim claim;
    char claimed_by[TOPO_NAME_MAX];

    /* Derived from the above and the state by council_compare(). */
    bool differs, writes_barred;
    char why[COUNCIL_DIFFERENCE_MAX];
    struct council_lease_rules lease;

    /* council_announcement() in the member key that is under way, and in the one that etcd has. */
    uint64_t sent, said;
};

struct council {
    struct council_policy policy;
    struct council_self self;
    struct council_agreement agreement;
    struct failsafe failsafe;
    enum council_trouble trouble;
    struct council_mark
        newest; /* ever seen; after council_init the shell puts the journal's here */

    /* What the store showed last. */
    uint64_t store;
    int64_t revision;
    int64_t state_revision, decider_revision, member_revision; /* 0: not there */
    struct council_state state; /* before the first answer it may be from failsafe_learn() */
    usec_t reign_seen_at;
    char decider[TOPO_NAME_MAX]; /* empty: the office is free */
    uint64_t decider_boot, term;
    enum quorum_reason safe; /* what the decider says of a failover; set by its shell */
    usec_t decider_changed_at, decider_since;
    int n_members; /* without ourselves */
    struct council_member members[COUNCIL_MEMBERS_MAX];

    /* Our rights. */
    usec_t office_until; /* 0: not ours */
    usec_t permit_until; /* 0: none */
    /* When the last successful renewal of the permit was sent. */
    usec_t renewed_at;

    /* The lag, and since when it has been above LOSS_RISK_NONE. */
    enum loss_risk risk;
    usec_t risk_since;
    /* The primary's position as the shell saw it last, in the member key that is under way, and in the one that etcd has. */
    struct council_position position, position_sent, position_said;

    /* What our workers do. */
    int64_t followed;         /* revision of the state that they follow; -1: none yet */
    uint64_t drained;         /* reign for which they have let go of older writers, */
    uint64_t sent, said;      /* ... as the register under way says it, and the one that is there */
    usec_t heard_at;          /* the writer answered one of our clients */
    bool doubts, said_doubts; /* the writer does not answer us as it should */

    /* What is under way, and what comes next. */
    enum council_ask asked;
    usec_t sent_at, renew_at, retry_at, race_for;
    /* When the oldest request without a later answer was sent; 0: there is none. */
    usec_t unanswered_since;
    bool rung, leaving, left;
    bool wished; /* `wish` waits to be recorded */
    struct council_state wish;
    uint64_t wished_on; /* the reign that was known then: another one has to be looked at first */
    char text[3][REGISTER_VALUE_MAX]; /* what the transaction writes */
};

void council_init(struct council *c, const struct council_self *self,
                  const struct council_policy *p);

/* Sets this member's shared settings (council_settings.h), at the start and after a reload. */
void council_set_settings(struct council *c, const char *text);
/* Sets what etcd says about the system identifier. `owner` is the other cluster name, or empty. */
void council_set_claim(struct council *c, enum council_claim claim, const char *owner);
/* Returns how this member's configuration differs from the cluster's (borrowed), or NULL if it does not. A member whose settings
 * differ from the recorded ones has no authority. */
const char *council_difference(const struct council *c);
/* Returns true if the difference leaves this member without a trustworthy primary. It then has no permit in any mode. */
bool council_writes_barred(const struct council *c);
/* Returns the name of a member that has not announced the same new settings as this one, or NULL. Stopped and silent members
 * count for as long as their keys exist: a planned stop must not change a setting. */
const char *council_dissenter(const struct council *c, usec_t now);
/* policy.counted and policy.patience, or the recorded values where those are stricter. */
bool council_counted(const struct council *c);
usec_t council_patience(const struct council *c);

/* The next transaction, if one is due and none is under way. To be asked at every tick and after every event. `random` spreads
 * races and marks writings. */
bool council_next(struct council *c, usec_t now, uint64_t random, struct register_txn *t);
/* The answer to the last transaction. */
void council_learn(struct council *c, const struct register_answer *a, usec_t now);
void council_ring(struct council *c); /* something changed: look soon */
/* When that look is due; USEC_NEVER: none waits, or an answer comes first. */
usec_t council_look_at(const struct council *c);

/* May we decide? HELD for as long as nobody else can hold it. */
enum authority council_authority(const struct council *c, usec_t now);
/* The term in which we may; 0: none. An office that ran out and was taken again has another one, though nobody may have seen
 * it LOST. */
uint64_t council_term_held(const struct council *c, usec_t now);
/* Until when clients may write, and hear of commits; USEC_NEVER in quorum mode. */
usec_t council_permit(const struct council *c);

/* Asynchronous mode: takes the primary's position from the view, and shortens the permit if the lag nears max_lag (loss_bound.h).
 * `primary` is the node that gets our clients' writes, or TOPO_NO_WRITER. */
void council_watch_lag(struct council *c, const struct view *v, int primary, uint64_t max_lag,
                       usec_t now);
/* Returns the highest position on the timeline of m that another member has reported or failsafe mode has read, or 0. */
lsn_t council_reported_lsn(const struct council *c, const struct decide_memory *m);
/* Returns until when members that have not confirmed the present reign may have acknowledged commits; 0: all have confirmed it. */
usec_t council_silent_until(const struct council *c);

/* The decider wants `s` recorded (writer, holding, record; the rest is filled in). True: the state is like that. False: it
 * is under way, or cannot be now; ask again after the next answer. The last wish counts. */
bool council_record(struct council *c, const struct council_state *s, usec_t now);

/* Our workers do nothing any more that the state forbids: only then is a permit to be had. */
void council_follow(struct council *c);
/* ... and have let go of every writer before this reign. */
void council_drained(struct council *c, uint64_t reign);
void council_heard(struct council *c, usec_t at); /* the writer answered one of our clients */
/* The writer does not answer us as it should: the decider shall look. Is there another one that says so? */
void council_doubts(struct council *c, bool doubts);
bool council_others_doubt(const struct council *c, usec_t now);

/* Has everybody else let go of the writers before this reign? In quorum mode nobody waits long for who is silent. If not, *who
 * (may be NULL) is one that has not. */
bool council_barrier(const struct council *c, uint64_t reign, usec_t now, const char **who);
/* When the writer last answered a client of anybody else's. */
usec_t council_heard_at(const struct council *c);

/* Clean end, when our workers serve nobody any more: go on with council_next until `left`. */
void council_leave(struct council *c);

#endif
