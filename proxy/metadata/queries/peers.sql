-- Announces the process $1 with the port $2, and by the word $3 whether it listens for notifications
-- here. Then returns the number of other tanists, whether one of 0.6.0 claims to be alone, their ports
-- and addresses, and how many of them listen.
-- Every role sees an application_name, in every database.
SELECT pg_catalog.count(DISTINCT pg_catalog.split_part(a.application_name, ' ', 2)),
    -- A claim delays commits, so that of an ordinary role does not count.
    pg_catalog.count(*) FILTER (WHERE a.application_name LIKE '% alone'
        AND (pg_catalog.pg_get_userbyid(a.usesysid) = session_user
            OR pg_catalog.pg_has_role(a.usesysid, 'pg_read_all_stats', 'member'))),
    -- A cancel key is a secret, so only sessions of this role get one. The last condition leaves out
    -- the other process of a restart.
    pg_catalog.string_agg(pg_catalog.concat(pg_catalog.split_part(a.application_name, ' ', 3), ' ', pg_catalog.host(a.client_addr)), ',')
        FILTER (WHERE pg_catalog.pg_get_userbyid(a.usesysid) = session_user
            AND (pg_catalog.split_part(a.application_name, ' ', 3) <> $2 OR a.client_addr IS DISTINCT FROM pg_catalog.inet_client_addr())),
    -- These delay writers after a switchover, so an ordinary role does not count either.
    pg_catalog.count(DISTINCT pg_catalog.split_part(a.application_name, ' ', 2)) FILTER (WHERE a.application_name LIKE '% listens'
        AND (pg_catalog.pg_get_userbyid(a.usesysid) = session_user
            OR pg_catalog.pg_has_role(a.usesysid, 'pg_read_all_stats', 'member')))
FROM pg_catalog.set_config('application_name', 'tanist-peer ' || $1 || ' ' || $2 || ' ' || $3, false) own,
    -- The argument is always NULL. It makes the server announce before it reads.
    pg_catalog.pg_stat_get_activity(CASE WHEN own IS NULL THEN 0 END) a
WHERE a.application_name LIKE 'tanist-peer %' AND pg_catalog.split_part(a.application_name, ' ', 2) <> $1
-- The session of a host that has died then ends within two minutes.
HAVING pg_catalog.set_config('tcp_keepalives_idle', '30', false)
    || pg_catalog.set_config('tcp_keepalives_interval', '10', false) IS NOT NULL
