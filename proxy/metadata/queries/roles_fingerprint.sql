-- The one value is a fingerprint of the catalogs that decide logins.
-- A changed row has another xmin. The load time stands for pg_hba.conf.
SELECT pg_is_in_recovery()::int || ':' || hashtextextended(concat_ws(' ', pg_conf_load_time(),
    (SELECT concat(sum(hashtextextended(xmin::text, oid::int8)), ' ',
        count(*) FILTER (WHERE rolvaliduntil < now())) FROM pg_authid),
    (SELECT sum(hashtextextended(xmin::text, oid::int8)) FROM pg_database),
    (SELECT sum(hashtextextended(xmin::text, setdatabase::int8 << 32 | setrole::int8))
        FROM pg_db_role_setting),
    (SELECT sum(hashtextextended(xmin::text, roleid::int8 << 32 | member::int8))
        FROM pg_auth_members)), 0) AS fingerprint
