/* What the parts of a session share: session.c, look.c, give_names.c, sql_names.c, channels.c. */
#ifndef TANIST_SESSION_SESSION_PRIVATE_H
#define TANIST_SESSION_SESSION_PRIVATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proxy/core/sql/classify.h"
#include "proxy/core/session/look.h"
#include "session.h"

struct lexer;
struct named;
struct sqlname;

enum {
    /* Nobody can ask a server for these; only its end ends them. A role that was changed back counts too: reset_user() leaves
     * settings behind that no session may set. */
    SESSION_STICKY = TOUCH_LOAD | TOUCH_SEED | TOUCH_FUNCTION | LOOK_STATE | LOOK_ROLE,
};

/* Begins to read what comes next, if that is a Query and all there. */
bool session_read_query(const struct session *ss, struct slice next, struct lexer *lx) MUST_CHECK;
/* Is that a Query whose first statement is PREPARE TRANSACTION? */
bool session_prepares_first(const struct session *ss, struct slice next);
void session_noticed_nothing(struct session *ss);
/* Must start-up parameters that a RESET took away be set again now, rather than after a look at the transaction's end? */
bool session_refills(const struct session *ss, uint8_t status);
/* A query of ours to the linked server, at once; then: what follows when it was answered. False: no room. */
bool session_ask(struct session *ss, const char *sql, session_then *then) MUST_CHECK;

/* Is the linked server in a transaction that has failed? (One that begins again there will fail later, behind all this.) */
bool session_failed(const struct session *ss);
/* give_names.c: what the server lacks, in front of the batch. False: no room. */
bool session_send_names(struct session *ss) MUST_CHECK;
/* What a server has under the name of n, made by PREPARE, if it is n. */
uint64_t session_made_id(const struct named *n);
/* Does the session mean by this name what the server has? */
bool session_means(const struct session *ss, const struct sqlname *e);
/* How much DDL there was. */
uint64_t session_ddl_now(const struct session *ss);
/* channels.c: what the server listens to for the session becomes the session's own, to be heard elsewhere. False: not
 * possible. */
bool session_take_channels(struct session *ss, const struct look_seen *seen) MUST_CHECK;
/* sql_names.c */
/* The answer to a look: it begins, a statement (look->found tells if there are too many to be carried), and its end. ok: all is known. */
void session_look_names(struct session *ss);
void session_see_name(struct session *ss, struct slice name, struct slice text);
void session_adopt_names(struct session *ss, bool ok);

#endif
