-- Ends the session $1 if $2 is true, and else cancels its statement. There is no row for an unknown
-- session, and the result is NULL if it has no statement to cancel. Processes of the server itself
-- are left alone, apart from autovacuum.
SELECT CASE WHEN $2 THEN pg_catalog.pg_terminate_backend(pid)
            WHEN state NOT LIKE 'idle%' THEN pg_catalog.pg_cancel_backend(pid) END
FROM pg_catalog.pg_stat_activity
WHERE pid = $1::pg_catalog.int8 AND backend_type IN ('client backend', 'autovacuum worker')
