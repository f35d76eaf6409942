-- The sessions that a smart shutdown waits for. A role without pg_read_all_stats sees no backend_type
-- of other roles. Any client may set an application_name, so only our own role has control sessions.
WITH backends AS (
    SELECT pid, usename, application_name, client_addr, backend_start,
        coalesce(usename = session_user AND application_name ~ '^tanist($|-(peer|fs|wal|leader) )'
            AND state NOT LIKE 'idle in transaction%', false) AS control
    FROM pg_catalog.pg_stat_activity
    WHERE coalesce(backend_type = 'client backend', datid IS NOT NULL AND usesysid IS NOT NULL))
