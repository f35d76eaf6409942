-- Returns the columns that follow the settings in the row of observe_config.c.
SELECT has_function_privilege('pg_catalog.pg_hba_file_rules()', 'execute') AS may_read_hba,
    current_setting('archive_mode') <> 'off'
        AND has_function_privilege('pg_catalog.pg_ls_archive_statusdir()', 'execute') AS archives,
    -- The size comes from the file system. A probe that waited for the lock would lose its connection.
    CASE WHEN set_config('lock_timeout', '50ms', true) <> ''
        THEN pg_relation_size('pg_catalog.pg_am') = 0 OR pg_relation_size('pg_catalog.pg_database') = 0
    END AS files_missing,
    -- The files are read after each reload, and once a minute for edits that were not reloaded.
    CASE WHEN has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'execute')
        THEN concat(pg_conf_load_time(), date_trunc('minute', now())) END AS files_version,
    has_function_privilege('pg_catalog.pg_read_file(text, bigint, bigint, boolean)', 'execute')
        AS may_read_files,
    -- The limit is xidStopLimit of SetTransactionIdLimit() in varsup.c. An invalid database does not count.
    (SELECT max(age(datfrozenxid)) FROM pg_catalog.pg_database WHERE datconnlimit <> -2) >= 2147483647
        - CASE WHEN current_setting('server_version_num')::int < 140000 THEN 1000000 ELSE 3000000 END
        AS xid_limit,
    -- A name with other bytes than ASCII may be invalid in this session's encoding.
    array_to_string(ARRAY(SELECT datname FROM pg_catalog.pg_database
        WHERE datallowconn AND datconnlimit <> -2 AND datname ~ '^[ -~]+$'
        ORDER BY oid IN (SELECT datid FROM pg_catalog.pg_stat_get_activity(NULL)
            WHERE datid IS NOT NULL) DESC, datistemplate, oid LIMIT 8), chr(10)) AS databases
