-- Ends sessions for which replay waits, and returns their pids, or NULL. pg_blocking_pids() does not know the startup process.
WITH startup AS (SELECT pid, wait_event_type = 'Lock' AS for_lock, wait_event IN ('BufferPin', 'BufferCleanup') AS for_pin,
        wait_event IN ('RecoveryConflictSnapshot', 'RecoveryConflictTablespace') AS for_transaction
    FROM pg_catalog.pg_stat_activity WHERE backend_type = 'startup'),
locks AS MATERIALIZED (SELECT * FROM pg_catalog.pg_locks
    WHERE EXISTS (SELECT FROM startup WHERE for_lock OR for_pin OR for_transaction)),
holders AS (SELECT h.pid FROM startup s JOIN locks w USING (pid) JOIN locks h USING (locktype, database, relation)
    WHERE NOT w.granted AND h.granted AND h.pid <> s.pid),
-- PostgreSQL does not show who causes another conflict. The likeliest one has the oldest snapshot. A transaction that has replaced
-- or released its snapshot is awaited all the same, so the oldest transaction comes next.
oldest AS (SELECT a.pid FROM startup s, pg_catalog.pg_stat_activity a, pg_catalog.pg_stat_activity own
    WHERE own.pid = pg_catalog.pg_backend_pid() AND a.pid <> own.pid AND a.datid IS NOT NULL AND a.backend_type <> 'parallel worker'
        AND EXISTS (SELECT FROM locks l WHERE l.pid = a.pid AND l.granted
            AND (s.for_transaction AND l.locktype = 'virtualxid' OR s.for_pin AND l.locktype = 'relation' AND a.backend_xmin IS NOT NULL))
    ORDER BY GREATEST(pg_catalog.age(a.backend_xmin), pg_catalog.age(own.backend_xmin)) DESC, a.xact_start LIMIT 1)
SELECT pg_catalog.string_agg(pid::text, ',') FILTER (WHERE pg_catalog.pg_terminate_backend(pid))
FROM (TABLE holders UNION TABLE oldest ORDER BY 1 LIMIT 50) readers
