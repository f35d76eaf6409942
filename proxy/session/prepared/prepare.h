/* What is prepared on the server that is linked, in front of a request that needs it. Worker's thread. Where a function returns
 * false, the client has too many messages without a Sync, or there is no memory. */
#ifndef TANIST_SESSION_PREPARE_H
#define TANIST_SESSION_PREPARE_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "proxy/core/session/pipeline.h"
#include "proxy/pool/prepared.h"
#include "proxy/pool/server.h"
#include "proxy/wire/errresp.h"
#include "expect.h"

struct session;
struct worker;

/* Collects a Parse of it under that name. */
bool session_prepare_send(struct session *ss, const struct pstmt *p, const char *name) MUST_CHECK;
/* Makes p the unnamed statement of the server, but not of the session. Its error is the client's. */
bool session_prepare_aside(struct session *ss, struct pstmt *p) MUST_CHECK;
/* An id for what a server has prepared that nobody else uses. */
uint64_t session_fresh_sid(struct worker *w);
/* Sends a Parse under a name that is new on the server, and asks what came out of it. */
bool session_prepare(struct session *ss, struct named *n, enum pl_kind kind,
                     const struct answer_ops *ops) MUST_CHECK;

/* A statement of our own and its name on the server, where it is made if need be. No statement of a client has these ids. */
enum {
    SID_TAKEN = 1,
    SID_XID,
    SID_SEQUENCES,
    SID_PLANS,
    SID_BEGIN,
    SID_COMMIT,
    SID_SET,
    SID_EMPTY,
    SID_GATE,
    SID_NO_ROWS,
    SID_CHECK_SNAPSHOT,
    SID_CHECK_NAMED,
    SID_CHECK_LOCKED,
    SID_RESET,
    SID_POSITION
};
/* Returns the id for a statement of our own whose text varies. */
static inline uint64_t session_sid_of_text(struct slice sql)
{
    return UINT64_C(1) << 62 | slice_hash(sql) >> 2;
}
bool session_prepare_ours(struct session *ss, uint64_t sid, const char *sql,
                          char name[PSTMT_NAME_MAX]) MUST_CHECK;

/* Sends such a statement in a form that takes a name. Its error is the client's. */
bool session_prepare_run(struct session *ss, uint64_t sid, const char *sql,
                         const struct internal *what) MUST_CHECK;

/* Returns the value for named.encoding of a statement that the session prepares now. */
uint64_t session_encoding(const struct session *ss);
/* Returns true if a server would now read other characters in n than when it was prepared. */
bool session_would_misread(const struct session *ss, const struct named *n);
/* The client gets this error then. */
extern const struct errresp session_misread_error;

/* Closes a name; the caller expects the answer. */
void session_prepare_close(struct session *ss, const char *name);
/* Closes what the server has prepared for anybody. */
bool session_prepare_close_all(struct session *ss) MUST_CHECK;
/* Closes what the server has under a name of SQL. */
bool session_prepare_drop_copy(struct session *ss, const char *name) MUST_CHECK;

/* These call answer_expect with a new reference to the statement. */
bool session_expect_named(struct session *ss, enum pl_kind kind, struct named *n,
                          const struct answer_ops *ops) MUST_CHECK;
bool session_expect_unnamed(struct session *ss, enum pl_kind kind, struct pstmt *p,
                            const struct answer_ops *ops) MUST_CHECK;

#endif
