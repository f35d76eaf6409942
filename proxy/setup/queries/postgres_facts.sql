-- Returns what `tanist postgres` needs to know of a node. Only a superuser can run it.
SELECT pg_is_in_recovery() AS replica, (pg_control_system()).system_identifier,
    current_setting('server_version_num') AS version,
    (SELECT setting FROM pg_config WHERE name = 'BINDIR') AS bindir,
    current_setting('config_file') AS config_file, current_setting('hba_file') AS hba_file,
    current_setting('ident_file') AS ident_file, current_setting('primary_conninfo') AS primary_conninfo,
    session_user AS role, current_database() AS database, host(inet_server_addr()) AS address,
    (SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()) AS tls,
    current_setting('data_checksums') = 'on' AS checksums,
    current_setting('allow_alter_system', true) = 'off' AS unalterable,
    EXISTS (SELECT FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid
        WHERE rolsuper AND application_name IN ('Patroni', 'Patroni heartbeat')) AS patroni,
    EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming') AS streams,
    (SELECT count(*) FROM pg_stat_replication) AS senders,
    (SELECT count(*) FROM pg_replication_slots) AS slots,
    (SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical') AS logical_slots,
    (SELECT count(*) FROM pg_prepared_xacts) AS prepared,
    -- The parameters of later statements may hold a password.
    set_config('log_parameter_max_length', '0', false), set_config('log_parameter_max_length_on_error', '0', false)
