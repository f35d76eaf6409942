#include "pgconn_private.h"

#include <errno.h>
#include <string.h>

#include "replication/base/str.h"
#include "replication/base/login_error.h"

void pgconn_one_line(struct err *e)
{
    char *advice = strstr(e->text, "\n\t");
    if (advice)
        *advice = '\0';
    size_t n = strlen(e->text);
    while (n > 0 && (e->text[n - 1] == '\n' || e->text[n - 1] == ' '))
        e->text[--n] = '\0';
    for (size_t i = 0; i < n; i++) {
        if (e->text[i] == '\n' || e->text[i] == '\t')
            e->text[i] = ' ';
    }
}

enum pgconn_fail pgconn_fail_of(const char *sqlstate)
{
    if (strncmp(sqlstate, "28", 2) == 0)
        return PGCONN_AUTH;
    return PGCONN_SERVER;
}

int pgconn_code_of(enum pgconn_fail fail)
{
    switch (fail) {
    case PGCONN_REFUSED:
    case PGCONN_UNREACHABLE:
        return ERR_IO;
    case PGCONN_TIMEOUT:
        return ERR_TIMEOUT;
    case PGCONN_CLOSED:
        return ERR_EOF;
    case PGCONN_AUTH:
        return ERR_AUTH;
    case PGCONN_SERVER:
        return ERR_SERVER;
    case PGCONN_OK:
    case PGCONN_OTHER:
    case PGCONN_NR:
        break;
    }
    return ERR_IO;
}

/* libpq tells a refused connection only by the text of strerror, in the locale of this process: so compare with that. */
static bool message_has_errno(const char *msg, int errnum)
{
    return strstr(msg, strerror(errnum)) != NULL;
}

enum pgconn_fail pgconn_why(const PGconn *pq, bool unix_socket, struct err *e)
{
    const char *msg = pq ? PQerrorMessage(pq) : "out of memory";
    login_error_read(msg && *msg ? msg : "the connection attempt failed", e);
    pgconn_one_line(e);
    enum pgconn_fail fail = PGCONN_OTHER;
    if (pq && PQconnectionNeedsPassword(pq))
        str_copy(e->sqlstate, sizeof(e->sqlstate), "28P01");
    if (e->sqlstate[0]) /* the server answered, whatever its text looks like */
        fail = pgconn_fail_of(e->sqlstate);
    else if (message_has_errno(msg, ECONNREFUSED) ||
             (unix_socket && message_has_errno(msg, ENOENT)))
        fail = PGCONN_REFUSED;
    else if (message_has_errno(msg, EHOSTUNREACH) || message_has_errno(msg, ENETUNREACH) ||
             message_has_errno(msg, ETIMEDOUT))
        fail = PGCONN_UNREACHABLE;
    else if (message_has_errno(msg, ECONNRESET) || message_has_errno(msg, EPIPE) ||
             strstr(msg, "closed the connection unexpectedly")) /* libpq's own words */
        fail = PGCONN_CLOSED;
    e->code = pgconn_code_of(fail);
    return fail;
}
