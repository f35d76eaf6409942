-- Ends the sessions of all clients but superusers, whom the monitoring role may be unable to signal.
-- A commit that waits for replicas is spared: the node would show it, and may stay the primary.
SELECT pg_catalog.count(pg_catalog.pg_terminate_backend(a.pid))
FROM pg_catalog.pg_stat_activity a LEFT JOIN pg_catalog.pg_roles u ON u.oid = a.usesysid
WHERE a.backend_type = 'client backend' AND a.application_name <> 'tanist'
    AND a.pid <> pg_catalog.pg_backend_pid() AND u.rolsuper IS NOT TRUE
    AND a.wait_event IS DISTINCT FROM 'SyncRep'
