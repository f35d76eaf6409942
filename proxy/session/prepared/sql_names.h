/* Prepared statements as SQL knows them: what the other files of a session call in sql_names.c and give_names.c. Worker's thread.
 * Functions that return bool and collect messages return false if there is no room. */
#ifndef TANIST_SESSION_SQL_NAMES_H
#define TANIST_SESSION_SQL_NAMES_H

#include <stdint.h>

#include "replication/base/attrs.h"
#include "replication/base/str.h"

struct named;
struct session;
struct sqlname;

/* Gives the linked connection the session's names that the batch needs, ahead of the batch, and closes those of others. */
bool session_send_names(struct session *ss) MUST_CHECK;
/* The same in the middle of a batch, ahead of a message about a statement that names others. */
bool session_names_within(struct session *ss) MUST_CHECK;

/* Returns the id of the sqlname under which a server has n, a statement of PREPARE. */
uint64_t session_made_id(const struct named *n);
/* Returns true if the session means by this name what the server has. */
bool session_means(const struct session *ss, const struct sqlname *e);
/* Returns true also if the server got the name before the answer to its Parse had come. */
bool session_gave(const struct session *ss, const struct sqlname *e);
/* Returns the sid for a new statement of PREPARE. Sessions share it until the next DDL, unless its
 * text holds the time. */
uint64_t session_made_sid(const struct session *ss, const struct named *n);

/* Take in the answer to a session-state query: its beginning, one statement, and its end. look->found shows if there are too many
 * to be carried. ok: all is known. */
void session_begin_names(struct session *ss);
void session_see_name(struct session *ss, struct slice name, struct slice text);
void session_adopt_names(struct session *ss, bool ok);

#endif
