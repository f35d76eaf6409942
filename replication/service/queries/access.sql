-- Returns whether the role may detach a replica and point it elsewhere, on PostgreSQL 15 and later,
-- and the statements that grant what else quorum mode needs.
SELECT pg_catalog.has_parameter_privilege('primary_conninfo', 'alter system')
    AND pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'execute')
    AND pg_catalog.pg_has_role('pg_read_all_settings', 'usage'),
    (SELECT pg_catalog.string_agg(pg_catalog.format('GRANT %s TO %I', what, current_user), '; ')
    FROM (VALUES
        ('ALTER SYSTEM ON PARAMETER synchronous_standby_names, restore_command',
            pg_catalog.has_parameter_privilege('synchronous_standby_names', 'alter system')),
        ('ALTER SYSTEM ON PARAMETER primary_conninfo',
            pg_catalog.has_parameter_privilege('primary_conninfo', 'alter system')),
        ('EXECUTE ON FUNCTION pg_reload_conf',
            pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'execute')),
        ('pg_checkpoint', pg_catalog.pg_has_role('pg_checkpoint', 'usage'))) AS rights (what, granted)
    WHERE NOT granted)
