-- Returns a list of the rights that the role lacks for a failover on any version, or NULL.
SELECT nullif(pg_catalog.concat_ws(', ',
    CASE WHEN NOT pg_catalog.pg_has_role(current_user, 'pg_monitor', 'usage')
        THEN 'membership in pg_monitor' END,
    CASE WHEN NOT pg_catalog.has_function_privilege('pg_promote(boolean, integer)', 'execute')
        THEN 'execute on pg_promote' END,
    CASE WHEN NOT pg_catalog.has_function_privilege('pg_reload_conf()', 'execute')
        THEN 'execute on pg_reload_conf' END,
    CASE WHEN NOT pg_catalog.pg_has_role(current_user, 'pg_signal_backend', 'usage')
        THEN 'membership in pg_signal_backend' END,
    CASE WHEN pg_catalog.current_setting('allow_alter_system', true) = 'off'
        THEN 'ALTER SYSTEM, as allow_alter_system is off' END), '')
