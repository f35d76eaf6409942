-- Returns the claims of this role's sessions. A claim is a comment in front of this query. PostgreSQL
-- shows a query before it runs it, so of two processes that claim at once, at least one sees the other.
WITH a AS (
    SELECT pid, pid = pg_catalog.pg_backend_pid() AS own, usesysid, datid, backend_type,
        state_change, query FROM pg_catalog.pg_stat_get_activity(NULL))
SELECT own, pg_catalog.split_part(query, ' ', 4), pg_catalog.split_part(query, ' ', 5),
    pg_catalog.split_part(query, ' ', 6),
    -- A role without pg_monitor does not see the backend_type of others.
    (SELECT pg_catalog.count(*) FROM a
     WHERE coalesce(backend_type = 'client backend', datid IS NOT NULL AND usesysid IS NOT NULL))
FROM a WHERE usesysid = (SELECT usesysid FROM a WHERE own)
    AND pg_catalog.starts_with(query, '/* tanist share ')
    AND (own OR state_change > pg_catalog.now() - interval '5 s') ORDER BY pid
