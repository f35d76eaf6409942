/* What the parts of a session share. Worker's thread. */
#ifndef TANIST_SESSION_SESSION_PRIVATE_H
#define TANIST_SESSION_SESSION_PRIVATE_H

#include <stddef.h>
#include <stdint.h>

#include "proxy/core/sql/classify.h"
#include "proxy/core/session/look.h"
#include "session.h"

enum {
    /* Nobody can ask a server for these; only its end ends them. A role that was changed back counts too: reset_user() leaves
     * settings behind that no session may set. */
    SESSION_STICKY = TOUCH_LOAD | TOUCH_SEED | TOUCH_FUNCTION | LOOK_STATE | LOOK_ROLE,
};

/* This bit of `asks` says that a part of the batch has not arrived. */
enum { ASKS_UNSEEN = 1 << 30 };

void session_noticed_nothing(struct session *ss);
/* Lets the next session-state query ask for this setting. Returns false if there is no room. */
bool session_note_setting(struct session *ss, struct slice name);
/* Returns true if its known settings may be spelled in an encoding that it no longer has. */
bool session_spells_anew(const struct session *ss);
/* Returns true if it may have used the right of another role than its login's for a setting. */
bool session_may_borrow_right(const struct session *ss);
/* Records a write on the linked connection, which now has the session's currval() and lastval(). */
void session_wrote(struct session *ss);
/* Must start-up parameters that a RESET took away be set again now, rather than after the session-state query at the transaction's end? */
bool session_refills(const struct session *ss, uint8_t status);
/* Ends a batch whose changes have been read. A session that listens first receives what it has
 * sent, and what others had sent before. */
void session_finish(struct session *ss);

#endif
