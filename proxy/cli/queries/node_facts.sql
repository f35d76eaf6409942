-- Returns one row with what `tanist check` needs to know about a node.
SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN 'replica' ELSE 'primary' END AS role,
    (SELECT system_identifier FROM pg_catalog.pg_control_system())::text,
    pg_catalog.current_setting('server_version') AS version,
    pg_catalog.current_setting('server_version_num')::int >= 150000 AS has_parameter_rights,
    pg_catalog.pg_is_in_recovery() AND EXISTS (
        SELECT FROM pg_catalog.pg_settings WHERE name = 'primary_conninfo'
            AND setting ~ '(^|[\s?&])password\s*=|://[^@/:]*:[^@/]+@') AS shows_password,
    'on' IN (pg_catalog.current_setting('wal_log_hints'),
        pg_catalog.current_setting('data_checksums')) AS can_rewind,
    pg_catalog.current_setting('ssl') AS ssl,
    pg_catalog.has_column_privilege('pg_catalog.pg_authid', 'rolpassword', 'select') AS verifiers,
    pg_catalog.current_setting('hot_standby_feedback') AS feedback,
    (pg_catalog.current_setting('recovery_target')
        || pg_catalog.current_setting('recovery_target_lsn')
        || pg_catalog.current_setting('recovery_target_name')
        || pg_catalog.current_setting('recovery_target_time')
        || pg_catalog.current_setting('recovery_target_xid') <> '')
        OR pg_catalog.current_setting('recovery_target_timeline') <> 'latest' AS recovery_target
