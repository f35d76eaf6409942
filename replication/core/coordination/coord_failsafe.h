/* Failsafe mode: members renew their write leases without etcd, while all of them confirm the same primary. Pure; part of struct
 * coordination.
 *
 * The etcd key `failsafe` holds the roster: the list of members, each by an id that it keeps in its state_dir. When a listed member
 * cannot reach etcd, every member opens a session on the primary. There it repeatedly sends a message with a counter, by setting its
 * application_name, and reads the messages of the others. A message is a confirmation if its sender sees all listed members with the
 * same roster, generation and settings. A member renews its lease when it has a new confirmation from every listed member. This is safe
 * because the leader is listed: no lease is renewed without its confirmation, and it promotes no replica until `patience` after its
 * last one, unless all members have drained the old primary.
 *
 * That argument rests on these rules:
 *
 * 1. A lease starts no later than the leader's wait. A session sends message n + 2 after the answer to n + 1. So a member that has read
 *    n, and later the confirmation n + 2, can start its lease when it sent the first of these reads.
 * 2. A process that has just started, or has missed a roster, does not know the last confirmation. It waits as if that were now.
 * 3. A roster is replaced, or an unlisted member becomes the leader, only when the roster can renew no more leases. Either a listed
 *    member has recorded on its disk that it withdraws, and never confirms that roster again. Or an unlisted member has revoked the
 *    roster on the primary's disk, and the primary answers no more messages about it. A member stays listed while it may hold a lease.
 * 4. A restarted member confirms only the generation in its journal, and a leader journals a new generation before it promotes.
 * 5. A member of 0.6.0 trusts a roster only while the key `settings` ends with COORD_SETTINGS_GUARD.
 *
 * Quorum mode needs no such leases, so any member may lead. There a confirmation only lets a restarted member trust its journal. */
#ifndef TANIST_CORE_COORD_FAILSAFE_H
#define TANIST_CORE_COORD_FAILSAFE_H

#include "replication/core/decide/decide.h"

enum {
    ROSTER_MAX = 65,
    /* A member has two processes during a restart. */
    FAILSAFE_SESSIONS_MAX = 2 * ROSTER_MAX,
    /* The size of an application_name. */
    FAILSAFE_MESSAGE_MAX = 64
};
#define FAILSAFE_MESSAGE_PREFIX "tanist-fs "

struct roster {
    /* A random number for each version, and that of the version before; 0: none. */
    uint64_t mark, replaces;
    int n;
    struct roster_member {
        uint64_t id;
        char name[TOPO_NAME_MAX];
    } members[ROSTER_MAX];
};

/* The contents of the file CLUSTER.failsafe. */
struct failsafe_record {
    uint64_t id;
    struct roster roster;
    bool withdrawn;
    /* The generation, the digest of the settings and the primary at the last renewal in etcd; generation 0: none. */
    uint64_t generation, settings;
    char primary[TOPO_NAME_MAX];
};

/* The last read that showed one value of a counter, and the primary's position then. */
struct failsafe_sighting {
    uint64_t counter;
    usec_t sent_at;
    lsn_t lsn;
};

/* Another process on the primary that has the same roster, generation and settings. */
struct failsafe_session {
    uint64_t id;
    int pid;
    bool confirms;
    usec_t moved_at;
    /* The newest comes first. */
    struct failsafe_sighting seen[3];
};

struct failsafe {
    /* The roster in etcd, and the mark of the last one that can renew no more leases. */
    struct roster roster;
    int64_t revision;
    uint64_t released;
    /* The last revocation sent, and the last one done: the mark of the roster, and the generation of the primary. */
    struct failsafe_revocation {
        uint64_t mark, generation;
    } revoking, revoked;
    /* The mark of the roster at the last renewal. */
    uint64_t renewed_with;

    struct failsafe_record record;
    bool unsaved;
    /* The id on disk, and the mark of the roster that the file says it has withdrawn from; 0: none. */
    uint64_t id, withdrawn_from;
    /* withdrawn_from in the member key that is being written, and in the one that etcd has. */
    uint64_t sent, said;
    /* Another process has taken over the id (`tanist restart`). Set by the shell. */
    bool retired;

    /* The last time at which this member may have confirmed a lease. */
    usec_t promised_at;
    /* The start of the lease; 0: none. */
    usec_t confirmed_at;
    /* The primary's position in the last answer. */
    struct coord_position {
        uint64_t system_identifier, timeline;
        lsn_t lsn;
    } position;

    uint64_t counter, message_digest;
    usec_t message_at;
    /* Since when a member of the roster is missing on the primary; 0: none is. */
    usec_t incomplete_since;
    int n_sessions;
    struct failsafe_session sessions[FAILSAFE_SESSIONS_MAX];
};

/* The answer to a message: the other sessions' messages, and the primary's position. */
struct failsafe_answer {
    lsn_t lsn;
    int n_rows;
    struct {
        int pid;
        char message[FAILSAFE_MESSAGE_MAX];
    } rows[FAILSAFE_SESSIONS_MAX];
};

enum failsafe_state {
    FAILSAFE_OFF = 0,
    /* An outage of etcd would stop writes: members differ, are too old, or have just changed. */
    FAILSAFE_UNREADY,
    FAILSAFE_READY,
    /* The other members renew this one's lease. */
    FAILSAFE_ACTIVE,
    /* Neither etcd nor the members renew the lease. */
    FAILSAFE_WAITING,
    /* This member is not in the roster, and may not lead. */
    FAILSAFE_EXCLUDED,
    FAILSAFE_STATE_NR
};

struct coord;

/* Takes the record from disk, at the start and after a failed takeover. Without one, `r` has a new id and nothing else. */
void failsafe_recall(struct coord *c, const struct failsafe_record *r, bool saved, usec_t now);
/* Reports that c->failsafe.record is on disk. The shell writes it whenever c->failsafe.unsaved is set. */
void failsafe_saved(struct coord *c);

/* Returns the node on which this member needs a session now, or -1. */
int failsafe_node(const struct coord *c, const struct view *v, const struct decide_memory *m,
                  usec_t now);
/* Returns true and makes the next message, if one is due. Requires an idle session on failsafe_node(). */
bool failsafe_message(struct coord *c, usec_t now, char message[FAILSAFE_MESSAGE_MAX]);
/* Takes the answer to the last message. A member that has not reached etcd since its start gets its state from this. */
void failsafe_learn(struct coord *c, const struct failsafe_answer *a, const struct decide_memory *m,
                    usec_t now);

/* Returns true if this member should now revoke the roster, because it may not lead and no listed member reaches etcd.
 * The shell revokes c->failsafe.revoking.mark on failsafe_node(), unless a member has sent a message there within `patience`. */
bool failsafe_revoke(struct coord *c, usec_t now);
/* Reports that the last revocation is on the primary's disk. */
void failsafe_revoked(struct coord *c);

enum failsafe_state failsafe_state_of(const struct coord *c, usec_t now);
const char *failsafe_state_name(enum failsafe_state s);
/* Returns the name of a member of the roster that is missing on the primary (borrowed), or NULL. */
const char *failsafe_missing(const struct coord *c, usec_t now);

#endif
