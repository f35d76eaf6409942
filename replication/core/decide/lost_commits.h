/* The last failover that is known to have lost commits, as status reports it for a day. Pure. */
#ifndef TANIST_CORE_LOST_COMMITS_H
#define TANIST_CORE_LOST_COMMITS_H

#include "replication/base/str.h"
#include "replication/core/topology.h"

/* Zeroed: there was none. */
struct lost_commits {
    /* By the wall clock. */
    usec_t at;
    /* The old primary's WAL that its successor lacked. There may have been more. */
    lsn_t from, to;
};

enum { LOST_COMMITS_TEXT_MAX = 72 };

/* Returns true while status reports the loss. `wall` is the time by the wall clock. */
bool lost_commits_recent(const struct lost_commits *l, usec_t wall);
/* Appends a sentence for people. */
void lost_commits_text(const struct lost_commits *l, usec_t wall, struct strbuf *out);

/* Writes the form for a file and for etcd: one line without its end. */
void lost_commits_encode(const struct lost_commits *l, char out[LOST_COMMITS_TEXT_MAX]);
/* Returns what that form says; zeroed if it is malformed. */
struct lost_commits lost_commits_decode(const char *text);

#endif
