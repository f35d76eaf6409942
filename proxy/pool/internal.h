/* The sender of internal statements: those that tanist itself runs on a pooled server connection.
 * A feature describes its statement by a constant struct internal. Worker's thread.
 *
 * Internal statements are the setup of a session, the session-state query, the query for a
 * transaction id, and the cleanup. The constant names the form of the messages, and the
 * callbacks for the answer (answer.h). The callback "then" runs after the scan of the answer,
 * and may send again or release the connection. */
#ifndef TANIST_POOL_INTERNAL_H
#define TANIST_POOL_INTERNAL_H

#include "replication/base/str.h"
#include "answer.h"

enum internal_form {
    /* These end with ReadyForQuery. The text is SQL; SQL whose statements go one by one, in one
     * transaction that a Sync ends; an encoded FunctionCall; or empty. */
    INTERNAL_QUERY = 0,
    INTERNAL_STATEMENTS,
    INTERNAL_CALL,
    INTERNAL_SYNC,
    /* These are Parse, Bind and Execute without a Sync, on a connection outside of a transaction.
     * The text is SQL, SQL that gets a transaction of its own, or the encoded messages. */
    INTERNAL_PIPELINED,
    INTERNAL_COMMITTED,
    INTERNAL_MESSAGES,
    /* These go amid the client's extended messages, and the text names a prepared statement. It is
     * only bound; or yields one binary row, with a Flush; or runs in a portal of its own. */
    INTERNAL_BIND,
    INTERNAL_FETCH,
    INTERNAL_PORTAL
};

struct internal {
    enum internal_form form;
    /* A Query, statements or a Sync go out by themselves, and the worker's gather must hold nothing for the
     * connection. Otherwise the gather collects it, and must hold nothing for another one. */
    bool at_once;
    struct answer_ops answer;
};

/* This Query goes out at once and has no callbacks. */
extern const struct internal internal_query;
/* This Query is collected ahead of a request, which must not run if it fails. */
extern const struct internal internal_setup;

/* Sends a statement on a connection that has logged in and is not awaited. One with answer.then
 * makes it awaited, and needs a linked one. Text that is not encoded must end with a NUL. Takes
 * ref. Returns false if the pipeline cannot grow. */
bool internal_send_with(struct server *s, const struct internal *what, struct slice text, void *ref)
    MUST_CHECK;
static inline MUST_CHECK bool internal_send(struct server *s, const struct internal *what,
                                            const char *text)
{
    return internal_send_with(s, what, slice_of(text), NULL);
}

/* The same for encoded messages that parse no unnamed statement and change no setting. The
 * connection's unnamed statement stays known, so the client can bind it without a new Parse. */
bool internal_send_named(struct server *s, const struct internal *what, struct slice messages)
    MUST_CHECK;

/* The same for SQL with parameters, in a form that sends its statements one by one. */
struct bound_values;
bool internal_send_bound(struct server *s, const struct internal *what, const char *sql,
                         const struct bound_values *values) MUST_CHECK;

/* Adds a Flush of tanist's own to what is collected for a server. */
struct gather;
void internal_add_flush(struct gather *g);

#endif
