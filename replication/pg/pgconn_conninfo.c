#include <libpq-fe.h>
#include <stdio.h>

#include "pgconn_private.h"

/* "dbname" with expansion carries the whole conninfo string; keywords behind it override it. */
PGconn *pgconn_start(const struct pgconn_target *t)
{
    char port[8];
    const bool has_conninfo = t->conninfo && *t->conninfo;
    snprintf(port, sizeof(port), "%u", (unsigned)t->port);
    /* libpq skips a keyword whose value is NULL or empty. */
    const char *const keys[] = {"dbname",          "host",   "hostaddr", "port", "application_name",
                                "client_encoding", "dbname", NULL};
    const char *const values[] = {t->conninfo, t->host, t->addr,   port,
                                  "tanist",    "UTF8",  t->dbname, NULL};
    return PQconnectStartParams(keys, values, has_conninfo);
}

int pgconn_conninfo_each(const char *conninfo, pgconn_keyword_cb cb, void *arg, struct err *e)
{
    char *msg = NULL;
    PQconninfoOption *opts = PQconninfoParse(conninfo, &msg);
    if (!opts) {
        const int rc = err_set(e, ERR_INVALID, "%s", msg ? msg : "out of memory");
        pgconn_one_line(e);
        PQfreemem(msg);
        return rc;
    }
    int rc = 0;
    for (const PQconninfoOption *o = opts; o->keyword && rc == 0; o++) {
        if (o->val)
            rc = cb(arg, o->keyword, o->val, e);
    }
    PQconninfoFree(opts);
    return rc;
}
