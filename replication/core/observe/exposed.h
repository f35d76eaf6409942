/* Exposed commits: those that the primary shows although its quorum may lack them. Pure.
 *
 * An ordinary commit stays invisible until the quorum has confirmed it. A weak commit does not, nor does one whose wait was ended by a
 * cancel request, a termination or a restart. A client may have been told of it, or may have built on it, so a successor must have it.
 *
 * WAL positions cannot tell such a commit from WAL that nobody has seen, which a failover may drop. Transaction ids can. When the quorum
 * has not confirmed the position of the previous probe, the primary lists the commits that it has shown since the last confirmed
 * position, and the replicas are asked for them. Until one has them all, a successor needs all WAL up to that list (minimum_lsn.h).
 *
 * So a commit is protected within two probes after its flush, whoever made it. A quorum that keeps up costs no query.
 * A list covers the transactions that ran at its first snapshot and the newest 10,000, in at most 200 ranges. */
#ifndef TANIST_CORE_EXPOSED_H
#define TANIST_CORE_EXPOSED_H

#include "observe.h"

enum { EXPOSED_SNAPSHOT_MAX = 2048, EXPOSED_IDS_MAX = 200 * 44 + 3 };

/* The parameter of the first is the result of exposed_list_since(), and that of the second is `ids` of the list. */
extern const char EXPOSED_LIST_SQL[], EXPOSED_CHECK_SQL[];

struct exposed_list {
    /* When the primary was asked; 0: there is no list. */
    usec_t at;
    /* The primary's flush position after the list. */
    lsn_t lsn;
    /* The text of an SQL array. It is empty if no transaction has committed, or if the query has failed. */
    char ids[EXPOSED_IDS_MAX];
    bool failed;
};

/* What a probe of a primary has found besides its observation. */
struct exposed_sample {
    /* The snapshot before the observation's positions. */
    char snapshot[EXPOSED_SNAPSHOT_MAX];
    /* The position that the quorum has flushed. */
    lsn_t confirmed;
    struct exposed_list list;
};

enum exposed_verdict {
    /* The replica has not answered, or may have the commits in WAL that it has not replayed. */
    EXPOSED_UNDECIDED = 0,
    EXPOSED_HAS_ALL,
    EXPOSED_LACKS_SOME
};

/* A replica's answer about the list of the time `list_at`. */
struct exposed_reply {
    usec_t list_at;
    enum exposed_verdict verdict;
    /* With EXPOSED_HAS_ALL, the commits end before this position. */
    lsn_t replayed;
};

/* Zeroed: no primary is watched. */
struct exposed {
    char primary[TOPO_NAME_MAX];
    uint32_t timeline;
    int64_t incarnation;
    /* The commits of this snapshot are on the quorum. Empty: no such snapshot is known. */
    char safe[EXPOSED_SNAPSHOT_MAX];
    /* This snapshot is safe once the quorum has `lsn`. From `due` on the quorum is late. */
    struct {
        char snapshot[EXPOSED_SNAPSHOT_MAX];
        lsn_t lsn;
        usec_t due;
    } next;
    /* The commits that no replica has shown yet, and a snapshot that has no later ones. */
    struct exposed_list list;
    char listed[EXPOSED_SNAPSHOT_MAX];
    /* The position of the last list that the quorum was proven to lack. */
    lsn_t lacked;
};

/* Names the primary to watch; "" for none. Another name or timeline forgets everything. */
void exposed_follow(struct exposed *e, const char *primary, uint32_t timeline);

/* Copies the snapshot at the start of `text`, which may be NULL. One that is too long is replaced by an earlier one. */
void exposed_copy_snapshot(const char *text, char out[EXPOSED_SNAPSHOT_MAX]);
/* Returns the snapshot (borrowed) since which the watched primary must list its commits in the probe that has given `o`, or NULL. */
const char *exposed_list_since(const struct exposed *e, const struct observation *o,
                               lsn_t confirmed);
/* Takes a good probe of the watched primary. */
void exposed_take(struct exposed *e, const struct observation *o, const struct exposed_sample *s,
                  usec_t check_interval);

/* Returns what it means that a replica does not show all commits of the list. `o` is its observation in the same probe, and
 * `replayed_before` its replay position before that. */
enum exposed_verdict exposed_judge_absence(const struct exposed *e, const struct observation *o,
                                           lsn_t replayed_before);
/* Ends the list, because a replica of the quorum has its commits. */
void exposed_dismiss(struct exposed *e);

#endif
