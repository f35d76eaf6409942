/* Which server a new connection has reached. */
#include <string.h>

#include "replication/base/bug.h"
#include "replication/base/str.h"
#include "replication/core/topology.h"
#include "pgconn_private.h"

void pgconn_identity_sql(int version, char out[PGCONN_IDENTITY_SQL_MAX])
{
    struct strbuf b;
    strbuf_init(&b, out, PGCONN_IDENTITY_SQL_MAX);
    control_session_sql(version, &b);
    strbuf_adds(&b, "SELECT " TOPO_SERVER_SQL ", pg_catalog.pg_is_in_recovery()");
    BUG_ON(b.truncated);
}

enum pgconn_fail pgconn_identity_read(const struct pgresult *r, enum pgconn_fail fail,
                                      int64_t expected, struct pgconn_peer *peer, struct err *e)
{
    /* A database may deny the functions. Its connections are used unverified, as those of the pools are. */
    if (fail == PGCONN_SERVER && strcmp(e->sqlstate, "42501") == 0) {
        err_clear(e);
        return PGCONN_OK;
    }
    if (fail != PGCONN_OK)
        return fail;
    const char *server = pgresult_text(r, 0, 0), *in_recovery = pgresult_text(r, 0, 1);
    if (!server || !in_recovery || !str_to_i64(server, &peer->server)) {
        err_set(e, ERR_PROTO, "the server did not report its start time");
        return PGCONN_OTHER;
    }
    peer->in_recovery = in_recovery[0] == 't';
    if (expected && peer->server != expected) {
        err_set(e, ERR_STATE, TOPO_OTHER_SERVER);
        return PGCONN_OTHER;
    }
    return PGCONN_OK;
}
