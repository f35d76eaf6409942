-- Sends the message $2 and returns those of the others, or no row if the roster $1 is revoked. It fails
-- on a replica. Any role may set an application_name, so only sessions of our own role count.
SELECT pg_catalog.pg_current_wal_flush_lsn(), a.pid, a.application_name
FROM pg_catalog.set_config('application_name', $2, false)
LEFT JOIN pg_catalog.pg_stat_activity a ON a.usename = SESSION_USER
    AND a.application_name LIKE 'tanist-fs %' AND a.pid <> pg_catalog.pg_backend_pid()
WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_largeobject_metadata WHERE oid = $1::pg_catalog.oid
        AND (pg_catalog.pg_get_userbyid(lomowner) = SESSION_USER
            OR pg_catalog.pg_has_role(lomowner, 'pg_monitor', 'MEMBER')))
