/* The last failover that has lost commits, or may have, as status reports it for a day. Pure. */
#ifndef TANIST_CORE_LOST_COMMITS_H
#define TANIST_CORE_LOST_COMMITS_H

#include "replication/base/str.h"
#include "replication/core/observe/observe.h"

/* Zeroed: there was none. */
struct lost_commits {
    /* By the wall clock. */
    usec_t at;
    /* The old primary's WAL that its successor lacked. There may have been more. If both are equal, no loss was seen, but
     * none is ruled out after that position. Release 0.6.0 ignores such a record. */
    lsn_t from, to;
};

enum { LOST_COMMITS_TEXT_MAX = 72 };

/* What is known when a failover has promoted a node. */
struct lost_evidence {
    /* The old primary is known to have had WAL that the node lacks. */
    bool lacks_wal;
    /* Commits waited for a quorum, and the operator has not waived its proof. */
    bool by_quorum;
    /* The replicas of that proof are known to be no disk snapshots. */
    bool has_every_commit;
    /* The old primary's last observation. */
    const struct observation *old;
    /* When a client last made a weak commit; 0: never. */
    usec_t weak_at;
    usec_t check_interval;
};

enum lost_verdict { LOST_NOTHING = 0, LOST_POSSIBLY, LOST_CERTAINLY };

/* Returns what an unplanned failover has done to acknowledged commits. */
enum lost_verdict lost_commits_judge(const struct lost_evidence *e);

/* Returns true while status reports the loss. `wall` is the time by the wall clock. */
bool lost_commits_recent(const struct lost_commits *l, usec_t wall);
/* Appends a sentence for people. */
void lost_commits_text(const struct lost_commits *l, usec_t wall, struct strbuf *out);

/* Appends the part of that sentence that says what is missing. */
void lost_commits_detail(const struct lost_commits *l, struct strbuf *out);

/* Writes the form for a file and for etcd: one line without its end. */
void lost_commits_encode(const struct lost_commits *l, char out[LOST_COMMITS_TEXT_MAX]);
/* Returns what that form says; zeroed if it is malformed. */
struct lost_commits lost_commits_decode(const char *text);

#endif
