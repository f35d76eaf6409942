/* A session's prepared statements, as the rest of tanist uses them: those named by Parse or by PREPARE, and the unnamed one.
 * Worker's thread. pool/prepared.h says how server connections share them. */
#ifndef TANIST_SESSION_NAMES_H
#define TANIST_SESSION_NAMES_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"
#include "proxy/pool/prepared.h"

struct msg_parse;
struct server;
struct session;

/* Which prepared statements the SQL of a batch names. */
enum session_naming {
    NAMES_NONE = 0,
    NAMES_ONE,
    NAMES_ALL,   /* several, or nobody knows which */
    NAMES_VIEWED /* by a query of pg_prepared_statements */
};

enum { NAMES_FORESEEN_MAX = 8, NAMES_CLOSED_MAX = 8 };

/* What one batch does with prepared statements. Zero is: nothing. Each pointer holds a reference. */
struct batch_names {
    /* Parse messages that were inspected, and perhaps not sent yet: the last unnamed one, and named ones. */
    struct pstmt *unnamed;
    unsigned n_foreseen;
    struct {
        uint64_t hash;
        struct pstmt *stmt;
    } foreseen[NAMES_FORESEEN_MAX];

    /* For session_undo_batch: the unnamed statement at its beginning, and older names that it closed. */
    struct pstmt *unnamed_before;
    bool irreversible; /* it closed more than these: it cannot run again */
    unsigned n_closed;
    struct named *closed[NAMES_CLOSED_MAX];

    /* What its SQL says (sql_names.c). */
    enum session_naming naming;
    struct pstmt *drops;   /* a DEALLOCATE that is under way by Execute */
    struct named *refused; /* the last that the server did not take */
    struct named_map seen; /* by PREPARE, as the server says at the batch's end */
    struct sqlname_set seen_on_server;
    char name[NAMED_LEN_MAX + 1]; /* NAMES_ONE */
};

/* Returns the statement that a name means, borrowed, or NULL. The empty name is the unnamed statement. */
struct pstmt *session_statement(const struct session *ss, struct slice name);

/* -- inspecting a batch ahead of sending it ---------------------------------------------------------------------------- */

/* Notes a Parse of the batch. False: the batch has too many named ones to tell them apart. */
bool session_foresee(struct session *ss, struct slice name, struct pstmt *p) MUST_CHECK;
/* As session_statement, but behind the Parse messages that were noted. */
struct pstmt *session_foreseen(const struct session *ss, struct slice name);
/* Notes a Query that cannot be inspected, and so may name any statement. */
void session_note_any_name(struct session *ss);

/* Returns true if the statement names prepared ones, or its code may do so. */
static inline bool session_names_matter(const struct classification *k)
{
    return k->prepared.n > 0 || (k->touches & (TOUCH_NAMES | TOUCH_PREPARED));
}
/* Notes such a statement of the batch, executed or only parsed. */
void session_note_names(struct session *ss, const struct classification *k);
/* Notes DDL of a session that has names by PREPARE. Only the server that has them from before knows what they mean to PostgreSQL
 * afterwards, so the session is pinned. */
void session_defines(struct session *ss);
/* Releases all that struct batch_names holds. */
void session_names_reset(struct session *ss);

/* -- answers of the linked connection ---------------------------------------------------------------------------------- */

/* Takes in that a DEALLOCATE of one name is complete. */
void session_on_deallocated(struct session *ss);
/* Takes in that DEALLOCATE ALL or DISCARD ALL is complete. */
void session_drop_names(struct session *ss);
/* Keeps the ErrorResponse to our attempt to give the server n. PostgreSQL would give it when the name is used. */
void session_keep_refusal(struct session *ss, struct named *n, const uint8_t *msg, size_t len);
/* Returns that ErrorResponse, or an empty slice. message: what the server says instead, that the name does not exist. */
struct slice session_why_refused(const struct session *ss, struct slice message);

/* -- the unnamed statement --------------------------------------------------------------------------------------------- */

/* The session keeps this statement, because other sessions overwrite that of a server connection. Session and connection each have two
 * versions: the one after all that was sent, and the one that answers have confirmed. */

/* Makes p the unnamed statement, or none for NULL, by a request that no server sees. Takes references of its own. */
void session_set_unnamed(struct session *ss, struct pstmt *p);
/* Records a request to the linked connection that makes p the unnamed statement, or drops it (NULL) as a Query does. */
void session_unnamed_sent(struct session *ss, struct pstmt *p);
/* Returns true if the session has an unnamed statement, and the linked connection will have the same at the next message. */
bool session_unnamed_is_on_server(const struct session *ss);
/* Forgets what unanswered requests would have done to it: all were answered, skipped or given up. */
void session_settle_unnamed(struct session *ss);

/* -- requests that are answered without a server ----------------------------------------------------------------------- */

/* Gives the session the statement, in place of one of that name. A server prepares it at its first use. False: no memory. */
bool session_parse_locally(struct session *ss, const struct msg_parse *m) MUST_CHECK;
/* Between batches: returns true, and has done it, if the Query is a DEALLOCATE of a name that the session has. */
bool session_deallocates(struct session *ss, struct slice sql);
/* Drops a name that Parse made, if there is one. */
void session_close_locally(struct session *ss, struct slice name);

/* -- a statement whose types are unproven (client/route/lone_parse.h) -------------------------------------------------- */

/* Marks the statement that the client is parsing: its parameter and result types come from a replica
 * that may lack recent DDL. The session must have no other marked statement. */
void session_doubt_types(struct session *ss);
/* Removes the mark, because the replica is now known to have been up to date. */
void session_trust_types(struct session *ss);
/* Removes the mark, and has the statement analysed again at its first use. */
void session_forget_types(struct session *ss);

/* -- running requests again -------------------------------------------------------------------------------------------- */

/* Remembers what session_undo_batch needs. Call it before the first message of a batch that may run again. */
void session_mark_batch(struct session *ss);
/* Drops a name that Parse made, for a Close of the batch. May set batch_names.irreversible. */
void session_close_in_batch(struct session *ss, struct named *n);
/* Puts the statements back as they were at that mark. */
void session_undo_batch(struct session *ss);
/* Drops the names that batch number `first` and later ones made, and makes `unnamed` the unnamed statement. */
void session_undo_since(struct session *ss, uint64_t first, struct pstmt *unnamed);

/* -- on a connection that is not linked to the session ----------------------------------------------------------------- */

/* Returns true, and its name there, if s has the session's named statement and a Bind needs nothing else. Sends nothing. */
bool session_statement_ready(const struct session *ss, struct server *s, struct slice name,
                             char out[PSTMT_NAME_MAX]) MUST_CHECK;

#endif
