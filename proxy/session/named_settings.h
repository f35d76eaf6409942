/* The settings that a session's requests name. The session-state query asks for each custom one.
 * A session that may set one whose name is unknown, or finds no room, is pinned. Worker's thread. */
#ifndef TANIST_SESSION_NAMED_SETTINGS_H
#define TANIST_SESSION_NAMED_SETTINGS_H

#include "replication/base/clock.h"
#include "replication/base/str.h"
#include "proxy/core/sql/classify.h"

struct params;
struct session;

/* Returns true if a text of this kind must be given to named_settings_note. */
static inline bool named_settings_matter(const struct classification *k)
{
    return (k->touches & (TOUCH_SETTINGS | TOUCH_LOCAL | TOUCH_EXECUTE)) ||
           (k->bits & (CLASS_SESSION | CLASS_TX_ROLLBACK | CLASS_TX_SAVEPOINT)) ||
           (k->defines & DEFINES_CODE) || (k->bits != CLASS_READ && (k->facts & FACT_BY_VALUE));
}

/* Notes a text of the batch, behind session_note_statement. values is its Bind behind the names,
 * as far as that has arrived; it is {0} for a Query. */
void named_settings_note(struct session *ss, const struct classification *k, struct slice sql,
                         struct slice values);
/* Notes the code of the database that any statement of the batch reaches. */
void named_settings_note_code(struct session *ss, const struct classification *k);
/* Reports that the session's DDL was committed by `now`. If its code sets a custom setting, a call
 * of an unknown function pins until the catalog has that code, unless the group has the name. */
void named_settings_commit(struct session *ss, usec_t now);
/* Notes a request that was not classified, and may reach any function of the database. */
void named_settings_note_unseen(struct session *ss);
/* Takes in whether the answered batch has run all of its resets. */
void named_settings_settle(struct session *ss);
/* Notes that the server has completed a DISCARD ALL. The session must have `resets`. */
void named_settings_on_discarded(struct session *ss);
/* Returns the start-up parameters that the answered batch may have reset, borrowed until the
 * session's state has been read. */
const struct params *named_settings_resettable(struct session *ss);
/* Notes a FunctionCall with this body. */
void named_settings_note_call(struct session *ss, struct slice body);
/* Begins a Query that is too long to inspect. */
void named_settings_begin_long(struct session *ss);
/* Takes the next bytes of any message, and searches them if they belong to such a Query. */
void named_settings_feed(struct session *ss, struct slice piece);

#endif
