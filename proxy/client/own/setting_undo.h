/* Makes the settings tanist.* obey ROLLBACK, ROLLBACK TO SAVEPOINT and RESET ALL: the shell of
 * core/session/txsettings.h. Worker's thread.
 *
 * client.own.undo exists from a transaction's first SET or RESET ALL to its end. Statements are noted
 * when their batch is inspected, and applied once they are completed. */
#ifndef TANIST_CLIENT_SETTING_UNDO_H
#define TANIST_CLIENT_SETTING_UNDO_H

#include "replication/base/attrs.h"
#include "proxy/core/session/settings.h"
#include "proxy/client/state/client.h"
#include "proxy/core/sql/lex_syntax.h"

/* Runs a SET or RESET as setting_values_set does, so that the open transaction can undo it. */
bool setting_undo_set(struct client *c, enum settings_name name, const char *value) MUST_CHECK;

/* Notes the statements of a Query, or the one that a Bind binds. Returns false without memory, or
 * if the batch has too many statements of transaction control. */
bool setting_undo_note(struct client *c, struct slice sql, const struct classification *k,
                       enum lex_syntax syntax) MUST_CHECK;

/* Applies what the answered batch has completed. The session must still have its status from
 * before, and `status` is the new one. client.own.undo must not be NULL. */
void setting_undo_settle(struct client *c, enum tx_status status);
/* Undoes the changes of a transaction that has ended without a server and without a commit. */
void setting_undo_abort(struct client *c);

/* This is session_ops.review_settings. It settles the batch, and then calls setting_values_review. */
void setting_undo_review(struct session *ss, struct params *seen);

/* Frees client.own.undo, which may be NULL. */
void setting_undo_free(struct client *c);

#endif
