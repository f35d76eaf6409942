-- Returns the facts of core/init/init_facts.h that init needs only of servers that it may change.
SELECT (SELECT rolpassword FROM pg_authid WHERE rolname = 'tanist') AS verifier,
    EXISTS (SELECT FROM pg_authid WHERE rolpassword LIKE 'md5%')
        OR current_setting('password_encryption') = 'md5' AS md5_passwords,
    -- Backup tools replay nothing, and logical subscribers are connected to a database.
    (SELECT string_agg(DISTINCT host(r.client_addr), ' ')
        FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid)
        WHERE r.replay_lsn IS NOT NULL AND a.datid IS NULL) AS replicas,
    pg_tablespace_size('pg_default') / 1024 AS size_kb,
    EXISTS (SELECT FROM pg_roles r, pg_proc p WHERE rolname = 'tanist'
        AND proname IN ('pg_hba_file_rules', 'pg_ident_file_mappings') AND pronamespace = 'pg_catalog'::regnamespace
        AND NOT has_function_privilege(r.oid, p.oid, 'EXECUTE')) AS lacks_grants,
    current_setting('max_wal_senders') AS wal_senders,
    current_setting('max_replication_slots') AS slots,
    current_setting('wal_level') = 'minimal' AS minimal_wal,
    'on' IN (current_setting('wal_log_hints'), current_setting('data_checksums')) AS rewindable,
    current_setting('hot_standby') = 'on' AS hot_standby,
    current_setting('hot_standby_feedback') = 'on' AS feedback,
    current_setting('max_slot_wal_keep_size', true) <> '-1' AS slots_limited,
    EXISTS (SELECT FROM pg_replication_slots
        WHERE NOT temporary AND slot_name !~ '^tanist_') AS other_slots,
    current_setting('synchronous_standby_names') <> '' AS synchronous
