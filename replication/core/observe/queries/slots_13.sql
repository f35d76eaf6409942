-- Returns the rows of observe_slots.c on PostgreSQL 13 to 16. Change slots_17.sql alike.
SELECT s.slot_name, s.slot_type = 'physical', s.active, s.temporary, s.wal_status = 'lost',
    s.xmin IS NOT NULL OR s.catalog_xmin IS NOT NULL, s.restart_lsn,
    pg_catalog.pg_is_in_recovery(), c.checkpoint_lsn, c.redo_lsn,
    pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size')),
    pg_catalog.current_setting('max_replication_slots'),
    (SELECT rolsuper OR rolreplication FROM pg_catalog.pg_roles WHERE rolname = current_user),
    pg_catalog.current_database(), pg_catalog.current_setting('hot_standby_feedback')::boolean,
    false, false, false, false, NULL,
    s.active AND s.active_pid IN (SELECT pid FROM pg_catalog.pg_stat_get_wal_senders()),
    (pg_catalog.current_setting('recovery_target')
        || pg_catalog.current_setting('recovery_target_lsn')
        || pg_catalog.current_setting('recovery_target_name')
        || pg_catalog.current_setting('recovery_target_time')
        || pg_catalog.current_setting('recovery_target_xid') <> ''),
    pg_catalog.current_setting('recovery_target_timeline') <> 'latest',
    CASE WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'usage')
        THEN pg_catalog.current_setting('primary_conninfo') ~ '[.]tanist/(.*/)?pgpass' END,
    (SELECT pg_catalog.string_agg(m[1], ' ') FROM pg_catalog.pg_stat_get_wal_receiver() r,
        pg_catalog.regexp_matches(r.conninfo, ' (ssl(?:mode|rootcert|crl|crldir)=[^ '']+)', 'g') m)
FROM pg_catalog.pg_control_checkpoint() c
LEFT JOIN pg_catalog.pg_replication_slots s ON true ORDER BY s.slot_name
