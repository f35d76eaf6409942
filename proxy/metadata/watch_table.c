/* The background queries of the proxy. watch.h explains the members of a row.
 *
 * The pause of a watch grows after slow answers.
 *
 * - "roles" runs twice a second while clients are connected, so that after a change of a role, a
 *   real login to PostgreSQL decides about the next client. With a WAL stream, the query reads the
 *   roles only if one may have changed.
 * - "hba" runs twice a second with auth_hba = server, so that logins follow the primary's
 *   pg_hba.conf.
 * - "password settings" runs before auth_query, at most every 30 s, so that an unknown user gets
 *   the same exchange as a known one.
 * - "databases" runs every 30 s, so that databases that have not changed are not queried.
 * - "catalog" runs after DDL, the start of a WAL stream, an unknown name, or a change that a
 *   session or "databases" has found, so that statements are classified by a current catalog.
 * - "locks" runs while a full pool, or one on a replica, has slow requests, so that connections
 *   that wait for locks do not starve other clients.
 * - "commit waits" runs before a cancel request for a write, if the primary has synchronous
 *   standbys, so that the request ends no wait for them.
 * - "walsenders" runs every second while a WAL stream is missing, and otherwise when the walsenders
 *   change, so that the stream starts when it may, and leaves room for replicas and backups.
 *
 * Three checks in replication/service are not watches: the archive's backlog, a full disk or
 * read-only default, and refused logins. Their results are inputs of the control plane, which
 * lies below proxy/ and cannot call it. Only the first is periodic. The others begin after a
 * hint, and the last opens sessions instead of running a query. */
#include "replication/base/embed_sql.h"
#include "catalogs_private.h"
#include "commit_waits.h"
#include "lock_waits.h"
#include "metadata.h"

/* clang-format off */
EMBED_SQL(password_settings_sql, SQL_FILE("password_settings"));
EMBED_SQL(lock_waits_sql, SQL_FILE("blockers"));
EMBED_SQL(commit_waits_sql, SQL_FILE("commit_waits"));

const struct watch_row watch_table[WATCH_NR] = {
    [WATCH_ROLES] = {
        .sql = roles_sql,
        .per_cluster = true,
        .period = 500 * USEC_PER_MS,
        .timeout = 2 * USEC_PER_SEC,
        .pause = {.duty = 16},
        .wanted = roles_wanted,
        .prepare = roles_prepare,
        .parse = roles_parse,
        .done = roles_done,
        .check = {.name = "roles",
                  .effect = "each login is verified by a new server connection, and pooled "
                            "connections are replaced every 5 s"}},
    [WATCH_HBA] = {
        .sql = server_hba_state_sql,
        .repeated = true,
        .per_cluster = true,
        .period = 500 * USEC_PER_MS,
        .timeout = 2 * USEC_PER_SEC,
        .tick = server_hba_tick,
        .wanted = server_hba_wanted,
        .parse = server_hba_parse,
        .done = server_hba_done,
        .check = {.name = "hba", .effect = "logins are refused"}},
    /* A failure is reported by auth_query, which follows on the same connection. */
    [WATCH_PASSWORD_SETTINGS] = {
        .sql = password_settings_sql,
        .per_cluster = true,
        .timeout = 10 * USEC_PER_SEC,
        .pause = {.after_success = 30 * USEC_PER_SEC},
        .parse = verifiers_parse_settings},
    [WATCH_DATABASES] = {
        .sql = catalog_sql_moved,
        .per_cluster = true,
        .period = USEC_PER_SEC,
        .timeout = 10 * USEC_PER_SEC,
        .pause = {.after_success = CATALOG_WATCH_FRESH, .after_failure = CATALOG_WATCH_FRESH},
        .wanted = catalogs_in_use,
        .parse = catalogs_parse_databases,
        .check = {.name = "databases",
                  .effect = "the catalog of each database in use is checked separately"}},
    /* Two run at once, so that one large catalog does not hold up all others. */
    [WATCH_CATALOG] = {
        .sql = catalog_sql_version,
        .period = USEC_PER_SEC,
        .timeout = 30 * USEC_PER_SEC,
        .running_max = 2,
        .precedes = catalogs_precedes,
        .tick = catalogs_tick,
        .wanted = catalogs_wanted,
        .parse = catalogs_parse_version,
        .done = catalogs_done,
        .check = {.name = "catalog",
                  .effect = "the session's state is queried after every transaction"}},
    [WATCH_LOCKS] = {
        .sql = lock_waits_sql,
        .timeout = USEC_PER_SEC,
        .pause = {.after_success = 150 * USEC_PER_MS},
        .prepare = lock_waits_prepare,
        .parse = lock_waits_parse,
        .done = lock_waits_done,
        .check = {.name = "locks",
                  .effect = "a pool whose connections all wait for locks does not use its reserve"}},
    [WATCH_COMMIT_WAITS] = {
        .sql = commit_waits_sql,
        .timeout = USEC_PER_SEC,
        .prepare = commit_waits_prepare,
        .parse = commit_waits_parse,
        .done = commit_waits_done,
        .check = {.name = "commits", .effect = "tanist cancels a write only if its client asks for that"}},
    /* The stream's plan sets the pauses. A missing stream is no failed check. */
    [WATCH_WAL_SENDERS] = {
        .sql = wal_senders_sql,
        .per_cluster = true,
        .period = 100 * USEC_PER_MS,
        .timeout = 5 * USEC_PER_SEC,
        .pause = {.after_failure = USEC_PER_SEC},
        .tick = wal_streams_tick,
        .wanted = wal_stream_wanted,
        .prepare = wal_stream_prepare,
        .parse = wal_stream_parse},
};
/* clang-format on */
