-- Returns whether the role may detach a replica and point it elsewhere, on PostgreSQL 15 and later.
SELECT pg_catalog.has_parameter_privilege('primary_conninfo', 'alter system')
    AND pg_catalog.has_function_privilege('pg_catalog.pg_reload_conf()', 'execute')
    AND pg_catalog.pg_has_role('pg_read_all_settings', 'usage')
