-- The one row is a struct server_hba_state. Every role may run this query, and it is cheap.
SELECT (date_part('epoch', pg_postmaster_start_time()) * 1e6)::int8::text, pg_backend_pid()::text,
    (date_part('epoch', pg_conf_load_time()) * 1e6)::int8::text, pg_is_in_recovery()::text,
    current_setting('server_version_num'),
    (pg_has_role('pg_read_server_files', 'USAGE') AND pg_has_role('pg_read_all_settings', 'USAGE')
        AND has_function_privilege('pg_read_binary_file(text)', 'EXECUTE')
        AND has_function_privilege('pg_stat_file(text, boolean)', 'EXECUTE'))::text,
    (SELECT string_agg(proname || '()', ', ' ORDER BY proname) FROM pg_proc
        WHERE proname IN ('pg_hba_file_rules', 'pg_ident_file_mappings')
        AND pronamespace = 'pg_catalog'::regnamespace AND NOT has_function_privilege(oid, 'EXECUTE')),
    quote_ident(current_user), quote_ident(current_database())
