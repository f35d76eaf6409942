-- The first value is a fingerprint of the catalogs that decide logins.
-- A changed row has another xmin. The load time stands for pg_hba.conf.
-- The other values are the times of struct role_scan.
SELECT pg_is_in_recovery()::int || ':' || hashtextextended(concat_ws(' ', pg_conf_load_time(),
    a.versions, a.n_expired,
    (SELECT sum(hashtextextended(xmin::text, oid::int8)) FROM pg_database),
    (SELECT sum(hashtextextended(xmin::text, setdatabase::int8 << 32 | setrole::int8))
        FROM pg_db_role_setting),
    (SELECT sum(hashtextextended(xmin::text, roleid::int8 << 32 | member::int8))
        FROM pg_auth_members)), 0) AS fingerprint,
    (extract(epoch FROM now()) * 1000000)::int8 AS now,
    (extract(epoch FROM pg_conf_load_time()) * 1000000)::int8 AS reloaded_at,
    -- The limit keeps a missing, infinite or distant time within the range of the type.
    (extract(epoch FROM least(a.next_expiry, now() + '1 day')) * 1000000)::int8 AS valid_until
FROM (SELECT sum(hashtextextended(xmin::text, oid::int8)) AS versions,
        count(*) FILTER (WHERE rolvaliduntil < now()) AS n_expired,
        min(rolvaliduntil) FILTER (WHERE rolvaliduntil >= now()) AS next_expiry
    FROM pg_authid) a
