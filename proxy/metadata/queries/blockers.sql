-- One row for each pid of $1, in order: a checksum of its blockers, or NULL. On a replica only the
-- locks of replay count, which are those on relations. An idle transaction there has replay as its
-- blocker if replay waits for its lock, or may wait for the snapshot or page of its cursor.
-- The second column is NULL unless the backend waits for something outside of the server.
SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() OR p.pid IN (
        SELECT pid FROM pg_catalog.pg_locks WHERE locktype = 'relation' AND NOT granted)
    THEN (SELECT pg_catalog.sum(b) FROM pg_catalog.unnest(pg_catalog.pg_blocking_pids(p.pid)) b)
    ELSE (SELECT pg_catalog.sum(replay.pid)
          FROM pg_catalog.pg_stat_get_activity(NULL) replay, pg_catalog.pg_stat_get_activity(p.pid) a
          WHERE replay.backend_type = 'startup' AND a.state LIKE 'idle in transaction%'
            AND (EXISTS (SELECT FROM pg_catalog.pg_locks w JOIN pg_catalog.pg_locks h USING (database, relation)
                         WHERE w.pid = replay.pid AND NOT w.granted AND h.pid = p.pid)
                 OR a.backend_xmin IS NOT NULL
                    AND replay.wait_event IN ('BufferPin', 'BufferCleanup', 'RecoveryConflictSnapshot')))
    END,
    NULLIF(p.pid IN (SELECT pid FROM pg_catalog.pg_stat_get_activity(NULL)
                     WHERE state = 'active' AND (wait_event_type IN ('Client', 'Extension')
                         OR wait_event IN ('PgSleep', 'SyncRep', 'SafeSnapshot'))), false)
FROM pg_catalog.unnest($1::pg_catalog.int4[]) WITH ORDINALITY p(pid, n)
ORDER BY n
