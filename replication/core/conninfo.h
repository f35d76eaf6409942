/* Connection strings that a server holds (primary_conninfo). Pure.
 *
 * The server's libpq may be newer than ours, so only the syntax is checked: every keyword is accepted. Source: "Connection
 * Strings" in the libpq chapter of the PostgreSQL manual. */
#ifndef TANIST_CORE_CONNINFO_H
#define TANIST_CORE_CONNINFO_H

#include <stddef.h>
#include <stdint.h>

#include "replication/base/err.h"

/* The longest keyword or value. A server cuts primary_conninfo at 1024 bytes (MAXCONNINFO). */
enum { CONNINFO_TEXT_MAX = 1024 };

/* The server that a replica shall stream from. A user or application_name that is NULL or empty stays as it is. */
struct conninfo_place {
    const char *host, *user, *application_name;
    /* Each is only for a connection string that has none. May be NULL or empty. */
    const char *dbname, *tcp_user_timeout;
    uint16_t port;
};

/* Writes `old`, a list of keywords or a URI, as a list of keywords that leads to `to`. Keywords that choose the server are
 * replaced, and all others are kept. Returns 0, ERR_INVALID or ERR_LIMIT. The error never quotes `old`, which may hold a
 * password. */
int conninfo_repoint(const char *old, const struct conninfo_place *to, char *out, size_t cap,
                     struct err *e) MUST_CHECK;
/* Writes `old`, a list of keywords, with the sslmode, authority and revocation lists of `other` in
 * place of its own. Returns as conninfo_repoint does. */
int conninfo_with_tls(const char *old, const char *other, char *out, size_t cap, struct err *e)
    MUST_CHECK;
/* Returns true if `conninfo` gives the keyword a value, which is in out then. The hosts of a URI are not found. */
bool conninfo_value(const char *conninfo, const char *keyword, char out[CONNINFO_TEXT_MAX])
    MUST_CHECK;
/* Writes a list of keywords as the lines of a connection service file. Returns false if it is none, or does not fit. */
bool conninfo_service_lines(const char *keywords, char *out, size_t cap) MUST_CHECK;

#endif
