/* A client's request runs only if its setup succeeded (session/setup.h). Worker's thread.
 *
 * The request follows pipelined setup at once if it is retained, so that it can be sent again. Otherwise, and behind setup that was
 * sent as a Query, it waits for the answer.
 *
 * If setup fails on a connection that holds nothing of the session, the connection is closed and the request goes to another one.
 * Within a transaction or a pinned session, after the client's own cancel, and after the last attempt, the request gets the error. */
#ifndef TANIST_CLIENT_AWAIT_SETUP_H
#define TANIST_CLIENT_AWAIT_SETUP_H

#include "replication/base/attrs.h"

struct client;
struct err;
struct session;

enum await_setup {
    SETUP_PROTECTS = 1, /* the request may be sent */
    SETUP_AWAITED,      /* the client is woken when the server has answered */
    SETUP_NO_MEMORY
};

/* Completes the setup of a batch. Called with a linked server before the first message is sent, and again after SETUP_AWAITED. */
enum await_setup await_setup(struct client *c) MUST_CHECK;

/* True while nothing of the request was sent and the server works on setup whose answer the request waits for. */
bool await_setup_waits(const struct client *c);

/* True if the oldest unanswered message on the client's server is setup that must not fail with this error. */
bool await_setup_failed(const struct client *c, const struct err *e);

/* Handles such an error. True: the connection is closed and the rest of its input must not be used. False: the session keeps the
 * connection, and the caller passes the error to the pipeline. */
bool await_setup_on_error(struct client *c, const struct err *e) MUST_CHECK;

/* This is session_ops.set_up. */
void await_setup_on_done(struct session *ss);

/* The server has answered the query that applies the session's settings (SESSION_WAIT). refused: its error, or NULL. True: the
 * request goes on. False: the connection was given up, and the request is tried again or has got an error. */
bool await_setup_on_settings(struct client *c, const struct err *refused) MUST_CHECK;

#endif
