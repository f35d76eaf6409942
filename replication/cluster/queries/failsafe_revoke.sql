-- Revokes a roster by an empty large object with the OID $1, which is durable and needs no privilege.
-- The first column is NULL if a member has sent a message within $2, because its writes would stop.
-- Members may have different monitoring roles while one replaces the other. It fails on a replica.
SELECT CASE
    WHEN EXISTS (SELECT FROM pg_catalog.pg_largeobject_metadata WHERE oid = $1::pg_catalog.oid
        AND (pg_catalog.pg_get_userbyid(lomowner) = SESSION_USER
            OR pg_catalog.pg_has_role(lomowner, 'pg_monitor', 'MEMBER'))) THEN $1
    WHEN NOT EXISTS (SELECT FROM pg_catalog.pg_stat_activity a
        WHERE (pg_catalog.pg_get_userbyid(a.usesysid) = SESSION_USER
            OR pg_catalog.pg_has_role(a.usesysid, 'pg_monitor', 'MEMBER'))
        AND a.application_name LIKE 'tanist-fs %'
        AND a.state_change > pg_catalog.now() - $2::pg_catalog.interval)
    THEN pg_catalog.lo_create($1) END,
    pg_catalog.pg_current_wal_flush_lsn(), pg_catalog.set_config('synchronous_commit', 'local', true)
