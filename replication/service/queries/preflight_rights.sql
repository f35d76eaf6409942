-- Returns the rights that the fence of a switchover needs and this role lacks, on PostgreSQL 15 and later. $1 is true if the old
-- primary keeps running.
SELECT pg_catalog.concat_ws(', and ', 'ALTER SYSTEM ON PARAMETER ' || pg_catalog.string_agg(p, ', '),
    CASE WHEN NOT pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'execute')
        THEN 'EXECUTE ON FUNCTION pg_reload_conf' END)
FROM pg_catalog.unnest(ARRAY['default_transaction_read_only', CASE WHEN $1::bool
    AND pg_catalog.current_setting('synchronous_standby_names') = '' THEN 'synchronous_standby_names' END]) p
WHERE NOT pg_catalog.has_parameter_privilege(p, 'alter system')
