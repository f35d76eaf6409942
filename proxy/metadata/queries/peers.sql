-- Announces the process $1 as $2 (alone or shared). Then returns the number of other tanists, and
-- whether one claims to be alone. Every role sees an application_name, in every database.
SELECT pg_catalog.count(DISTINCT pg_catalog.split_part(a.application_name, ' ', 2)),
    -- A claim delays commits, so that of an ordinary role does not count.
    pg_catalog.count(*) FILTER (WHERE a.application_name LIKE '% alone'
        AND (pg_catalog.pg_get_userbyid(a.usesysid) = session_user
            OR pg_catalog.pg_has_role(a.usesysid, 'pg_read_all_stats', 'member')))
FROM pg_catalog.set_config('application_name', 'tanist-peer ' || $1 || ' ' || $2, false) own,
    -- The argument is always NULL. It makes the server announce before it reads.
    pg_catalog.pg_stat_get_activity(CASE WHEN own IS NULL THEN 0 END) a
WHERE a.application_name LIKE 'tanist-peer %' AND pg_catalog.split_part(a.application_name, ' ', 2) <> $1
    -- Version 0.2.0 announces nothing, but only it leaves the names of its probes unquoted. All such
    -- processes count as one.
    OR a.application_name = 'tanist' AND a.query ~ '^(PREPARE|EXECUTE) tanist_[0-9]'
-- The session of a host that has died then ends within two minutes.
HAVING pg_catalog.set_config('tcp_keepalives_idle', '30', false)
    || pg_catalog.set_config('tcp_keepalives_interval', '10', false) IS NOT NULL
