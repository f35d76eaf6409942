#include <libpq-fe.h>
#include <stdio.h>

#include "replication/base/bug.h"
#include "pgconn_private.h"

enum { KEYWORDS_MAX = 12 };

struct keywords {
    const char *keys[KEYWORDS_MAX + 1], *vals[KEYWORDS_MAX + 1];
    int n;
};

static void keyword_add(struct keywords *k, const char *key, const char *value)
{
    BUG_ON(k->n >= KEYWORDS_MAX);
    k->keys[k->n] = key;
    k->vals[k->n++] = value;
}

/* "dbname" with expansion carries the whole conninfo string; keywords behind it override it. */
PGconn *pgconn_start(const struct pgconn_target *t)
{
    struct keywords k = {0};
    char port[8];
    const bool has_conninfo = t->conninfo && *t->conninfo;
    snprintf(port, sizeof(port), "%u", (unsigned)t->port);
    if (has_conninfo)
        keyword_add(&k, "dbname", t->conninfo);
    keyword_add(&k, "host", t->host);
    if (t->addr && *t->addr)
        keyword_add(&k, "hostaddr", t->addr);
    keyword_add(&k, "port", port);
    keyword_add(&k, "application_name", "tanist");
    keyword_add(&k, "client_encoding", "UTF8");
    if (t->dbname)
        keyword_add(&k, "dbname", t->dbname);
    return PQconnectStartParams(k.keys, k.vals, has_conninfo ? 1 : 0);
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
