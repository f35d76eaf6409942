/* A session's state that lives in servers: settings, and what binds it to one server. Worker's thread.
 *
 * The session knows its settings (params) and what pins it. Statements that may change either are noticed
 * (session_note_statement); at the end of their transaction, before the client receives ReadyForQuery, the server is asked what is so
 * (session_query_state, core/session/look.h) and the answer becomes both the session's state and the server's label. Invariant: the
 * label (server->params) of a server that nobody uses equals its real settings.
 *
 * Only files of this folder assign to the fields of struct session; others read them. `lease` and `floor` are objects of their own
 * modules (pool/lease.h, core/route/freshness.h). */
#ifndef TANIST_SESSION_SESSION_H
#define TANIST_SESSION_SESSION_H

#include "replication/base/attrs.h"
#include "replication/base/bug.h"
#include "proxy/session/state/session_state.h"
#include "proxy/session/prepared/names.h"
#include "discards.h"

/* -- the server connection (link.c) ----------------------------------------------------------------------------------- */

/* Makes s the session's server connection. It must have none. */
void session_link(struct session *ss, struct server *s);
/* Returns the linked connection to its pool, which cleans it as `left` says. Answers that are still to come are ignored. */
void session_give_back(struct session *ss, struct server_left left, usec_t now);
/* Hands the connection, on which the session has left nothing, straight to another lease. */
void session_pass_on(struct session *ss, struct lease *to);
/* Closes the linked connection, which is broken or unusable. why goes to the log. */
void session_give_up(struct session *ss, const char *why);
/* Sets the linked connection aside with its open transaction; and links it again. Meanwhile it may
 * only be sent internal statements whose callbacks do not use session.server. */
void session_park(struct session *ss);
void session_unpark(struct session *ss);
/* These two do the same for the parked connection as those above for the linked one. */
void session_give_back_parked(struct session *ss, usec_t now);
void session_give_up_parked(struct session *ss, const char *why);
/* Says how the request is lent, if at all. */
static inline void session_set_loan(struct session *ss, enum session_loan loan)
{
    ss->loan = (uint8_t)loan;
}
/* Returns true while the session waits for an internal statement, or for listen_sync. */
static inline bool session_awaits(const struct session *ss)
{
    return ss->synced || (ss->server && ss->server->awaited);
}
/* Records that the client has received the settings that the linked connection has reported. */
void session_reports_sent(struct session *ss);
/* Records that the client has again received the values that its settings had before the
 * transaction. */
void session_undo_reports(struct session *ss);

/* -- transactions and batches (transaction.c) -------------------------------------------------------------------------- */

/* Sets the status of the transaction. Nothing else does. */
static inline void session_set_status(struct session *ss, enum tx_status status)
{
    BUG_ON(status != TX_IDLE && status != TX_OPEN && status != TX_FAILED);
    ss->tx = (uint8_t)status;
}
/* Says that the next batch must take the transaction's BEGIN to its server; and that no BEGIN is owed any more. */
void session_defer_begin(struct session *ss);
void session_end_deferral(struct session *ss);
/* Lends the session the record of its current batch, until the next call. */
void session_use_batch(struct session *ss, const struct batch *b, struct batch_names *names);
/* Forgets what was noted for the current batch alone, which is over or will be inspected again. */
void session_batch_reset(struct session *ss);
/* Counts a batch whose first message is about to go to the linked connection. */
void session_batch_begins(struct session *ss);
/* Takes in the batch's ReadyForQuery. The session's status is still the earlier one afterwards. */
void session_batch_ends(struct session *ss, enum tx_status status);
/* Takes in the answer to a Sync of ours that cut the batch short, the status too. */
void session_batch_cut(struct session *ss);
/* Follows session_batch_ends when no transaction is open any more. */
void session_transaction_ends(struct session *ss, bool on_replica);
/* Returns what the session's DDL has changed since the last call: bits of enum classify_defines. */
unsigned session_take_defines(struct session *ss);

/* -- noticing ---------------------------------------------------------------------------------------------------------- */

/* Notes what a statement of the batch may change. runs: it is not refused for standing in a failed transaction. */
void session_note_statement(struct session *ss, const struct classification *k, bool runs);
/* Notes that the batch may change these too: bits of enum classify_touch. */
void session_note_touches(struct session *ss, unsigned touches);
/* Notes that a part of the batch has not arrived, so that it may read any setting. */
void session_note_partial(struct session *ss);
/* Takes back what was noted since ss->touches had this value: those statements will not run on this connection. */
void session_unnote(struct session *ss, unsigned touches);
/* It has parsed a statement under a name that SQL may execute. */
void session_parsed(struct session *ss, const struct classification *k);
/* Adds to an EXECUTE what it may do. */
void session_executes(const struct session *ss, struct classification *k);
/* Undoes what the transaction and its unanswered requests did to the session: they are lost with their server. */
void session_forget(struct session *ss);

/* -- plain SETs (sets.c) ----------------------------------------------------------------------------------------------- */

/* Notes a plain SET of the batch. */
void session_note_set(struct session *ss, const struct plain_set *set);
/* Returns true if the values of the settings in ss->sets are all that must be known after the batch. */
bool session_only_sets(const struct session *ss);
/* Returns true if the SET resets a setting that is at its default already, and that every role may
 * set. */
bool session_resets_nothing(const struct session *ss, const struct plain_set *set);
/* Runs the batch without a server. The batch must be one SET of a placeholder, or one reset for
 * which session_resets_nothing() is true. Returns false, with nothing changed, if there is no
 * room. */
bool session_run_set(struct session *ss, const struct plain_set *set) MUST_CHECK;

/* -- login and settings ------------------------------------------------------------------------------------------------ */

/* Puts a new session into its group. startup: its start-up parameters; NULL if session_take_up follows. False: no memory. */
bool session_join(struct session *ss, struct pool_group *g, const struct params *startup);
/* Asks the linked connection to take the start-up parameters, by the statements `what`. False: they are too long. */
bool session_verify(struct session *ss, const struct internal *what) MUST_CHECK;
/* Begins the session with what that connection has reported. */
void session_verified(struct session *ss);
/* Replaces the session's settings without a server. False: no memory. */
bool session_set_params(struct session *ss, const struct params *p) MUST_CHECK;

/* The client is in: its settings are its start-up parameters, as the server spells them. False: no memory. */
bool session_begin(struct session *ss) MUST_CHECK;

/* -- pins, and what the server has of the session ---------------------------------------------------------------------- */

/* Would it be lost with its server? (What currval() says is given up.) */
bool session_is_bound(const struct session *ss);

/* Returns what its transaction may have changed and the server has not reported yet: bits of enum
 * classify_touch. */
unsigned session_unread_changes(const struct session *ss);
/* At the end of a batch: must the server be asked before the client is answered? */
bool session_must_query(const struct session *ss, uint8_t status);
/* Collects the query behind the last message of a batch with only plain SETs, which saves a round
 * trip. Where that is not possible, session_query_state asks as usual. */
void session_query_early(struct session *ss);
/* Asks, or ends the batch at once if there is nothing to ask. The client's ReadyForQuery has been kept back. */
void session_query_state(struct session *ss);
/* All is known that must be: the client may be sent ReadyForQuery. */
void session_over(struct session *ss);

/* Has this server what the session's currval() would say? */
bool session_owns(const struct session *ss, const struct server *s);
/* Is its currval() all that keeps it on its server, and would it hardly be asked for, having asked for nothing for so long? Then others who
 * wait may have the server: the session finds its way back, and unless another session has written there nothing is lost. */
bool session_lends(const struct session *ss, usec_t rested);

/* It is bound by these: enum classify_touch, LOOK_STATE. */
void session_set_pins(struct session *ss, unsigned pinned);

/* Returns whether the linked connection may run a function that pins. It then serves no other session. */
bool session_admit_function(struct session *ss, const char *name) MUST_CHECK;

/* custom_settings.c. Settings that nobody knows of. The linked server has run code that may have set more than the session-state query finds. */
void session_composes(struct server *s);
/* The same for local settings, of which only the names stay. */
void session_composes_locals(struct server *s);
/* The linked server is about to run the client's batch: must it forget first what others have set there? */
bool session_takes_over(struct session *ss) MUST_CHECK;
/* And it does. */
void session_forgets(struct server *s, struct session *ss);

/* Notes that the connection is about to repeat the transaction's local settings. */
void session_leaves_locals(struct server *s, const struct session *ss);
/* Returns true if s is unfit for the inspected batch for another reason than marks.h. */
bool session_would_notice(const struct session *ss, const struct server *s);
/* Lets all sessions of the group be asked for this name after code has run, if it is that of a
 * custom setting and leaves room for the catalog's names. */
void session_learn_name(struct pool_group *g, struct slice name);

/* What must come before the first message of a batch on a server that is linked already. next: what is to be sent, as far as it is
 * there. False: no room. */
bool session_precede(struct session *ss, struct slice next) MUST_CHECK;

void session_init(struct session *ss, struct worker *w, const struct session_ops *ops);
void session_free(struct session *ss);

enum session_sent { SESSION_SENT = 1, SESSION_WAIT, SESSION_FAILED };
/* Makes the settings of the linked server equal to the session's, collected for the same packet as the statement; WAIT:
 * the server may refuse them, so the batch goes on when it has answered. */
enum session_sent session_send(struct session *ss, struct slice next) MUST_CHECK;

/* Returns true if the inspected batch may reach a RESET, temp_buffers or unreadable code, or keep the
 * connection for statements that are not known yet. So may a login that seeks a dedicated backend. */
bool session_may_change_backend(const struct session *ss);

#endif
