#include "leftovers.h"

#include <string.h>

#include "replication/base/bug.h"
#include "proxy/pool/group_catalog.h"
#include "proxy/pool/pool.h"
#include "proxy/session/prepared/names.h"
#include "proxy/session/state/session_state.h"

#define FOUND "tanist: changed code has left state of another session"

/* The list of prepared statements is as long as the backend's cache, so only a session that could
 * meet one pays for it. The names that tanist has given to the backend would count too. */
static bool checks_prepared(const struct session *ss)
{
    const struct server *s = ss->server;
    return (s->unsure || ss->sql->naming || (ss->touches & TOUCH_PREPARED)) && s->sqlnames.n == 0;
}

void leftovers_add_checks(const struct session *ss, struct strbuf *sql)
{
    BUG_ON(!ss->server || sql->n == 0);
    if (ss->server->hides_leftovers)
        return;
    strbuf_adds(sql, ",pg_catalog.pg_advisory_unlock_all(),CASE WHEN "
                     "EXISTS(SELECT FROM pg_catalog.pg_cursor() WHERE is_holdable) OR "
                     "EXISTS(SELECT FROM pg_catalog.pg_listening_channels()) OR "
                     "pg_catalog.pg_my_temp_schema() OPERATOR(pg_catalog.<>) '0' AND "
                     "EXISTS(SELECT FROM pg_catalog.pg_depend WHERE refclassid "
                     "OPERATOR(pg_catalog.=) '2615' AND refobjid OPERATOR(pg_catalog.=) "
                     "pg_catalog.pg_my_temp_schema())");
    if (checks_prepared(ss))
        strbuf_adds(sql, " OR EXISTS(SELECT FROM pg_catalog.pg_prepared_statement() WHERE from_sql "
                         "AND NOT pg_catalog.starts_with(name,'tanist_~'))");
    strbuf_adds(sql, " THEN '\"" FOUND "\"'::pg_catalog.text::pg_catalog.regclass END");
}

void leftovers_on_error(const struct session *ss, const struct err *e)
{
    if (strstr(e->text, FOUND))
        group_catalog_differs(ss->group, DEFINES_CODE);
}
