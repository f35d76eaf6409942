-- Continues shutdown_sessions.sql. Terminates those sessions of clients that the role may signal. A
-- commit that waits for replicas is spared: the node would show it.
WHERE 0 <= (SELECT count(pg_terminate_backend(b.pid))
    FROM backends b JOIN pg_catalog.pg_stat_activity a USING (pid)
        JOIN pg_catalog.pg_roles u ON u.oid = a.usesysid
    WHERE NOT b.control AND a.wait_event IS DISTINCT FROM 'SyncRep'
        AND (current_setting('is_superuser')::bool
            OR NOT u.rolsuper AND pg_has_role('pg_signal_backend', 'usage')))
