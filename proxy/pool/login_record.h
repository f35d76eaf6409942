/* Each server connection reads the record of its login (core/session/login_defaults.h), and its group
 * has the newest one for the sessions that begin. Worker's thread. */
#ifndef TANIST_POOL_LOGIN_RECORD_H
#define TANIST_POOL_LOGIN_RECORD_H

#include "replication/base/bytes.h"
#include "replication/base/clock.h"
#include "replication/base/str.h"

struct params_ref;
struct server;

/* It is zeroed while nothing is known. */
struct login_record {
    struct params_ref *defaults;
    /* The result of login_defaults_key. */
    uint64_t key;
    /* The connection that gave it was opened then. */
    usec_t connected_at;
};

/* These add the two statements to the query of a login. The first must follow all that reads the
 * search_path. The second is denied more often, so it comes later. */
void login_record_ask_altered(struct server *s, struct strbuf *sql);
void login_record_ask_values(const struct server *s, struct strbuf *sql);
/* Takes a row of either statement. */
void login_record_row(struct server *s, struct reader values);
/* Ends the reading when the login is over. */
void login_record_end(struct server *s);
/* Frees all that the connection has of this. */
void login_record_free(struct server *s);

/* Makes *to a copy of *from, unless it is newer. */
void login_record_adopt(struct login_record *to, const struct login_record *from);
/* Ends the reference of r, and zeroes it. */
void login_record_forget(struct login_record *r);

#endif
