/* Who may log in, as which role, and with which defaults: asked of a node in one query, and compared with what was known.
 * PostgreSQL's rules of logins are not repeated here: a change only says that the next login must be proven by a node. Pure. */
#ifndef TANIST_CORE_IDENTITY_H
#define TANIST_CORE_IDENTITY_H

#include <stdint.h>

#include "replication/base/err.h"
#include "replication/base/str.h"

enum identity_state {
    IDENTITY_MAY = 0,    /* log in, as far as role and database say */
    IDENTITY_GONE,       /* there is no such role */
    IDENTITY_NO_LOGIN,   /* NOLOGIN */
    IDENTITY_NO_CONNECT, /* no CONNECT on the database */
    IDENTITY_STATE_NR
};

/* Of a database and a user, by their names on the nodes. */
struct identity {
    uint32_t role; /* OID; 0: not known, or there is none */
    enum identity_state state;
    int64_t login;                      /* hash of what decides its logins */
    int64_t defaults;                   /* the same of what its sessions begin with */
    int32_t role_limit, database_limit; /* CONNECTION LIMIT; -1: none for this role */
};

enum identity_change {
    IDENTITY_ROLE =
        1, /* the name belongs to another role: its server connections are not for this one */
    IDENTITY_DEFAULTS =
        2,             /* sessions begin with other settings, or in another database of that name */
    IDENTITY_LOGIN = 4 /* a login might end otherwise now */
};
/* Bits of enum identity_change. */
unsigned identity_compare(const struct identity *was, const struct identity *is);

/* Why a session is ended whose role was `role` when it logged in (0: not known), as PostgreSQL says it at a login. */
struct identity_names {
    const char *user, *database;
};
/* enum errresp_code, with the text; 0: the session goes on. */
int identity_ends(const struct identity *is, uint32_t role, struct identity_names n,
                  struct strbuf *text) MUST_CHECK;

/* The columns of metadata/queries/roles.sql. */
enum {
    IDENTITY_FINGERPRINT = 0,
    IDENTITY_DATABASE,
    IDENTITY_USER,
    IDENTITY_FIRST,
    IDENTITY_COLS = 9
};
/* From the columns behind the names. ERR_INVALID if they are not those of the query. */
int identity_parse(const char *const cols[IDENTITY_COLS - IDENTITY_FIRST], struct identity *out)
    MUST_CHECK;

/* Reads an OID in decimal. Returns false, and leaves *out alone, for any other text and for NULL. */
bool identity_parse_oid(struct slice text, uint32_t *out);

/* One more element of an array that began with '{' and ends with '}'. */
void identity_write_name(struct strbuf *b, const char *name);

#endif
