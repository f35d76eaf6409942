#include <libpq-fe.h>
#include <stdio.h>
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "passfile.h"
#include "pgconn_private.h"

/* libpq 18 knows about 50 keywords. */
enum { OPTIONS_MAX = 2048, KEYWORDS_MAX = 256 };

static int copy_options(void *arg, const char *keyword, const char *value, struct err *e)
{
    (void)e;
    if (strcmp(keyword, "options") == 0)
        strbuf_addf(arg, "%s ", value);
    return 0;
}

/* A conninfo that cannot be parsed has no options, and libpq reports it when it connects. */
static void join_options(const struct pgconn_target *t, char out[OPTIONS_MAX])
{
    struct err ignored = {0};
    struct strbuf b;
    strbuf_init(&b, out, OPTIONS_MAX);
    if (t->conninfo && pgconn_conninfo_each(t->conninfo, copy_options, &b, &ignored) < 0)
        strbuf_reset(&b);
    strbuf_adds(&b, t->walsender_options);
}

/* "dbname" with expansion carries the whole conninfo string; keywords behind it override it. */
PGconn *pgconn_start(const struct pgconn_target *t, const struct monitor_login *login)
{
    char port[8], options[OPTIONS_MAX] = "";
    const char *name = t->application_name ? t->application_name : "tanist";
    const char *replication = t->walsender_options      ? "true"
                              : t->replication_commands ? "database"
                                                        : NULL;
    const bool has_conninfo = t->conninfo && *t->conninfo;
    snprintf(port, sizeof(port), "%u", (unsigned)t->port);
    if (t->walsender_options)
        join_options(t, options);
    /* libpq skips a keyword whose value is NULL or empty. */
    const char *const keys[] = {
        "dbname",          "host",   "hostaddr",    "port",    "application_name",
        "client_encoding", "dbname", "replication", "options", "password",
        "passfile",        "sslkey", NULL};
    const char *const values[] = {t->conninfo,
                                  t->host,
                                  t->addr,
                                  port,
                                  name,
                                  t->client_encoding ? t->client_encoding : "UTF8",
                                  t->dbname,
                                  replication,
                                  options,
                                  login->password,
                                  login->passfile.path,
                                  login->sslkey.path,
                                  NULL};
    return PQconnectStartParams(keys, values, has_conninfo);
}

/* libpq shows a password among the options only if it does not come from the passfile. */
static void read_passfile(PGconn *pq, bool first_refusal, struct passfile_passwords *out)
{
    const struct passfile_login login = {PQhost(pq), PQport(pq), PQdb(pq), PQuser(pq)};
    const char *path = NULL;
    bool given = false;
    PQconninfoOption *options = PQconninfo(pq);
    for (const PQconninfoOption *o = options; o && o->keyword; o++) {
        if (strcmp(o->keyword, "passfile") == 0)
            path = o->val;
        given |= first_refusal && strcmp(o->keyword, "password") == 0 && o->val && *o->val;
    }
    if (path && !given)
        passfile_read(path, &login, out);
    PQconninfoFree(options);
}

/* The first line is also the last to be tried, because the role may get its password meanwhile. */
const char *pgconn_next_password(PGconn *refused, struct monitor_login *login)
{
    struct passfile_passwords known = {0};
    bool found = false;
    if (login->password[0])
        return monitor_login_refused(login);
    read_passfile(refused, login->passfile_tries == 0, &known);
    while (!found && known.n > 0 && login->passfile_tries <= known.n) {
        const char *next = known.at[login->passfile_tries++ % known.n];
        found = strcmp(next, PQpass(refused)) != 0 &&
                str_copy(login->previous, sizeof(login->previous), next);
    }
    explicit_bzero(&known, sizeof(known));
    return found ? login->previous : NULL;
}

PGconn *pgconn_start_again(PGconn *refused, const char *password)
{
    const char *keys[KEYWORDS_MAX + 2] = {"password"}, *values[KEYWORDS_MAX + 2] = {password};
    int n = 1;
    PQconninfoOption *options = PQconninfo(refused);
    for (const PQconninfoOption *o = options; o && o->keyword; o++) {
        if (!o->val || strcmp(o->keyword, "password") == 0)
            continue;
        BUG_ON(n > KEYWORDS_MAX);
        keys[n] = o->keyword;
        values[n++] = o->val;
    }
    PGconn *pq = options ? PQconnectStartParams(keys, values, 0) : NULL;
    PQconninfoFree(options);
    return pq;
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
