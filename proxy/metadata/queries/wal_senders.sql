-- Returns the room for WAL streams on a node, and what the role needs for one. wal_senders.h names
-- the columns. Places stay free for those of the $1 replicas that do not stream, and for a base
-- backup, which takes two.
WITH sessions AS (
    SELECT a.application_name AS name, a.backend_start, w.pid IS NOT NULL AS sender,
        w.replay_lsn IS NOT NULL AND a.datid IS NULL AS replica,
        pg_catalog.starts_with(a.application_name, 'tanist-wal ') AS ours, a.usesysid
    FROM pg_catalog.pg_stat_get_activity(NULL) a
    LEFT JOIN pg_catalog.pg_stat_get_wal_senders() w USING (pid)),
places AS (
    SELECT pg_catalog.current_setting('max_wal_senders')::int AS total,
        pg_catalog.count(*) FILTER (WHERE ours) AS streams,
        pg_catalog.count(*) + greatest(0, $1::int - pg_catalog.count(*) FILTER (WHERE replica)) + 2 AS needed
    FROM sessions WHERE sender)
SELECT total - needed, streams,
    -- A session claims a place by having the name that its walsender will have. Of two tanists that
    -- claim at once, at least one sees the other.
    (SELECT pg_catalog.count(*) FROM sessions c JOIN pg_catalog.pg_roles o ON o.oid = c.usesysid
     WHERE ours AND (o.rolsuper OR o.rolreplication)
        AND coalesce(backend_start > pg_catalog.now() - interval '15 s', true)
        AND NOT EXISTS (SELECT FROM sessions s WHERE s.sender AND s.name = c.name)),
    pg_catalog.pg_is_in_recovery(), r.rolsuper OR r.rolreplication, pg_catalog.pg_conf_load_time(),
    pg_catalog.format('ALTER ROLE %I REPLICATION', r.rolname),
    pg_catalog.concat_ws(' ',
        CASE WHEN own.client_addr IS NULL THEN 'local' WHEN own.ssl THEN 'hostssl' ELSE 'host' END,
        'replication', pg_catalog.quote_ident(r.rolname), own.client_addr::text,
        pg_catalog.current_setting('password_encryption')),
    greatest(total, needed) + 1, pg_catalog.current_setting('server_version_num')
FROM places, pg_catalog.pg_stat_get_activity(pg_catalog.pg_backend_pid()) own
JOIN pg_catalog.pg_roles r ON r.oid = own.usesysid
