/* What the end of a request means for the prepared statements of a session and of its server
 * connection: the callbacks for answer_expect. Each entry owns its ref. Worker's thread. */
#ifndef TANIST_SESSION_EXPECT_H
#define TANIST_SESSION_EXPECT_H

#include "proxy/pool/internal.h"

/* The ref of these is the struct pstmt that becomes the unnamed statement, or NULL, as for a Query.
 * With the second, only the server lacked it. */
extern const struct answer_ops expect_unnamed, expect_unnamed_ours;
/* This is expect_unnamed for the hidden Parse of a client's Query, which gets its notices. */
extern const struct answer_ops expect_converted;
/* The ref of this Close is a struct sstmt that has left the server's set. */
extern const struct answer_ops expect_evicted;

/* The ref of all others is a struct named. The client parses a new name; a second Parse finds out
 * whether that is taken; tanist parses what the server lacks, and describes what was parsed. */
extern const struct answer_ops expect_parsed, expect_probed, expect_made, expect_described;
/* The client binds or describes a statement, or closes one that Parse or PREPARE has made. */
extern const struct answer_ops expect_used, expect_closed, expect_closed_made;
/* The server gets a statement under the session's own name, or loses what it has under it. */
extern const struct internal expect_given;
extern const struct answer_ops expect_dropped;

#endif
