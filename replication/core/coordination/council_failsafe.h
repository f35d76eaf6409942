/* Failsafe mode: members renew their write leases without etcd, while all of them confirm the same primary. Pure; part of struct
 * council.
 *
 * The *roster*, in the etcd key `failsafe`, lists the members by an id that each keeps in its state_dir. A member that misses etcd, or
 * sees that another one does, opens a session on the primary. There it posts a counter as its application_name, and reads the others'.
 * A post *confirms* while all of the roster are there with the same roster, reign and settings.
 *
 * Why nobody writes to an old primary when a replica is promoted:
 *
 * 1. A confirmation is a promise to pass no barrier for `patience`, unless every member has drained. The sender counts from when it
 *    made the post. A session makes post n + 2 after the answer to n + 1, so whoever has read n, and later a confirming n + 2, knows
 *    that the promise began after the first of these reads was sent. Its lease counts from there, and needs that of every member.
 * 2. Only a member of the roster takes the office, so the leader has promised. A process that cannot know what was promised, because
 *    it has just started or was not in every roster since, acts as if it had promised now.
 * 3. A roster is replaced, or the office taken by somebody outside it, only after one of its members has *withdrawn* from it on disk.
 *    That one never confirms it again, so no new lease rests on it. A member stays listed while it may hold an old one.
 * 4. A restarted member confirms only the reign of its journal, and a leader journals a reign before it promotes.
 * 5. Versions without failsafe mode never confirm, and a line in the key `settings` keeps them from leading while there is a roster.
 *    Version 0.1.0 does not read that key: it must not join a cluster that has a roster (doc/upgrading.md).
 *
 * Quorum mode needs neither leases nor rule 2. There a confirmation only lets a restarted member trust its journal. */
#ifndef TANIST_CORE_COUNCIL_FAILSAFE_H
#define TANIST_CORE_COUNCIL_FAILSAFE_H

#include "replication/core/decide/decide.h"

enum {
    ROSTER_MAX = 65,
    /* A member has two processes during a restart. */
    FAILSAFE_SESSIONS_MAX = 2 * ROSTER_MAX,
    /* The size of an application_name. */
    FAILSAFE_POST_MAX = 64
};
#define FAILSAFE_POST_PREFIX "tanist-fs "

struct roster {
    /* A random number for each version, and that of the version before; 0: none. */
    uint64_t mark, replaces;
    int n;
    struct roster_member {
        uint64_t id;
        char name[TOPO_NAME_MAX];
    } members[ROSTER_MAX];
};

/* What a member keeps on disk beside its journal. */
struct failsafe_record {
    uint64_t id;
    struct roster roster;
    bool withdrawn;
    /* The assignment and the digest of the settings at its last renewal in etcd; reign 0: none. */
    uint64_t reign, settings;
    char writer[TOPO_NAME_MAX];
};

/* The last read that showed one value of a counter, and the primary's position then. */
struct failsafe_sighting {
    uint64_t counter;
    usec_t sent_at;
    lsn_t lsn;
};

/* Another process on the primary that agrees with this one. */
struct failsafe_session {
    uint64_t id;
    int pid;
    bool confirms;
    usec_t moved_at;
    /* The newest comes first. */
    struct failsafe_sighting seen[3];
};

struct failsafe {
    /* The roster in etcd, and the mark of the last one from which somebody has withdrawn. */
    struct roster roster;
    int64_t revision;
    uint64_t released;
    /* The mark of the roster at the last renewal. */
    uint64_t renewed_with;

    struct failsafe_record record;
    bool unsaved;
    /* What the disk has: the id, and the mark of the roster that was withdrawn from; 0: none. */
    uint64_t id, withdrawn_from;
    /* The withdrawal in the member key that is under way, and in the one that etcd has. */
    uint64_t sent, said;
    /* Another process has taken over the id (`tanist restart`). Set by the shell. */
    bool retired;

    usec_t promised_at;
    /* The start of the lease; 0: none. */
    usec_t confirmed_at;
    /* The primary's position in the last answer. */
    struct council_position {
        uint64_t system_identifier, timeline;
        lsn_t lsn;
    } position;

    uint64_t counter, posted_digest;
    usec_t posted_at;
    /* Since when a member of the roster is missing on the primary; 0: none is. */
    usec_t incomplete_since;
    int n_sessions;
    struct failsafe_session sessions[FAILSAFE_SESSIONS_MAX];
};

/* The answer to a post: the other sessions' posts, and the primary's position. */
struct failsafe_answer {
    lsn_t lsn;
    int n_rows;
    struct {
        int pid;
        char post[FAILSAFE_POST_MAX];
    } rows[FAILSAFE_SESSIONS_MAX];
};

enum failsafe_state {
    FAILSAFE_OFF = 0,
    /* An outage of etcd would stop writes: members differ, are too old, or have just changed. */
    FAILSAFE_UNREADY,
    FAILSAFE_READY,
    /* The other members renew this one's lease. */
    FAILSAFE_ACTIVE,
    /* Neither etcd nor all members do. */
    FAILSAFE_WAITING,
    /* This member is not in the roster, and may not lead. */
    FAILSAFE_EXCLUDED,
    FAILSAFE_STATE_NR
};

struct council;

/* Takes the record from disk, at the start and after a failed takeover. Without one, `r` has a new id and nothing else. */
void failsafe_recall(struct council *c, const struct failsafe_record *r, bool saved, usec_t now);
/* Reports that c->failsafe.record is on disk. To be written whenever c->failsafe.unsaved is set. */
void failsafe_saved(struct council *c);

/* Returns the node on which this member needs a session now, or -1. */
int failsafe_node(const struct council *c, const struct view *v, const struct decide_memory *m,
                  usec_t now);
/* Returns true and makes the next post, if one is due. Requires a session on failsafe_node() that has answered all its posts. */
bool failsafe_post(struct council *c, usec_t now, char post[FAILSAFE_POST_MAX]);
/* Takes the answer to the last post. A member that has not reached etcd since its start gets its state from this. */
void failsafe_learn(struct council *c, const struct failsafe_answer *a,
                    const struct decide_memory *m, usec_t now);

enum failsafe_state failsafe_state_of(const struct council *c, usec_t now);
const char *failsafe_state_name(enum failsafe_state s);
/* Returns the name of a member of the roster that is missing on the primary (borrowed), or NULL. */
const char *failsafe_missing(const struct council *c, usec_t now);

#endif
