/* A node that runs, but refuses new sessions because its files are missing or damaged. Pure.
 *
 * Probes use an old connection, which such a node may answer for hours. So after a hint the shell
 * logs in to several of its databases, one round after the other, and counts the results here.
 * Only errors that name the node's own files can make it down: a replica has other files, but the
 * same passwords, databases and clients. */
#ifndef TANIST_CORE_LOGIN_REFUSAL_H
#define TANIST_CORE_LOGIN_REFUSAL_H

#include "replication/base/clock.h"
#include "replication/base/str.h"

enum login_result {
    LOGIN_ACCEPTED = 0,
    /* The role may not use the database, or the database was dropped. */
    LOGIN_DENIED,
    /* The login says nothing of the database: no answer, no free connection, a start. */
    LOGIN_UNDECIDED,
    /* An internal or system error, such as a missing library. It may concern one role only. */
    LOGIN_FAULT,
    /* A file of the data directory is missing, unreadable or corrupt. */
    LOGIN_DAMAGE,
    LOGIN_NR
};

/* Classifies a failed login. `text` is the server's message or detail, in any language. */
enum login_result login_refusal_classify(const char *sqlstate, struct slice text);
/* Returns true if some text would make this SQLSTATE a fault or damage. */
bool login_refusal_possible(const char *sqlstate);

/* One login to each of some databases. */
struct login_round {
    int results[LOGIN_NR];
    /* A server connection for a client has met a fault or damage on the node. */
    bool clients_refused;
};

enum login_scope { REFUSES_NONE = 0, REFUSES_SOME, REFUSES_ALL, REFUSES_NR };

/* What the rounds have shown of one node. Zeroed: it refuses nothing. */
struct login_refusal {
    enum login_scope scope;
    /* Clients have been refused since the last round without a fault or damage. */
    bool clients_refused;
    /* The rounds in a row in which damage refused every login, and the end of the first one. */
    int damaged_rounds;
    usec_t damaged_since;
    /* That has lasted so long that the node counts as down. */
    bool down;
};

/* Takes a finished round. */
void login_refusal_take(struct login_refusal *r, const struct login_round *round, usec_t now);

#endif
