#include "wal_senders.h"

#include <stdio.h>

#include "replication/base/bug.h"
#include "replication/base/embed_sql.h"

EMBED_SQL(wal_senders_sql, SQL_FILE("wal_senders"));

static const struct {
    const char *text;
    enum wal_senders_column column;
} advice[WAL_STREAM_NR] = {
    [WAL_STREAM_NO_PRIVILEGE] = {"run this on the primary, unless it is a managed service: ",
                                 WAL_SENDERS_GRANT},
    [WAL_STREAM_REFUSED] = {"add this line to pg_hba.conf on every node, with the method of the "
                            "role's other logins, and reload them: ",
                            WAL_SENDERS_HBA_LINE},
    [WAL_STREAM_NO_PLACE] = {"restart every node, replicas first, with at least max_wal_senders = ",
                             WAL_SENDERS_ENOUGH},
};

void wal_senders_advice(enum wal_stream_state state, const char *const row[WAL_SENDERS_COLUMNS],
                        char out[WAL_ADVICE_MAX])
{
    BUG_ON(state >= WAL_STREAM_NR);
    const char *value = row[advice[state].column];
    out[0] = '\0';
    if (advice[state].text && value)
        snprintf(out, WAL_ADVICE_MAX, "%s%s", advice[state].text, value);
}
