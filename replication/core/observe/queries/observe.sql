-- The probe returns one row, whose columns observe.c lists. CASE guards the functions that fail in
-- recovery. All of them are volatile, so the planner cannot fold them.
SELECT r.rec, s.system_identifier,
    -- After a promotion, the timeline in the control file is stale until the first checkpoint.
    CASE WHEN r.rec THEN GREATEST(w.received_tli, c.timeline_id, m.min_recovery_end_timeline)::text
        ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int::text END,
    r.rec AND w.status = 'streaming',
    CASE WHEN r.rec THEN NULL ELSE pg_current_wal_flush_lsn() END,
    CASE WHEN r.rec THEN NULL ELSE pg_current_wal_insert_lsn() END,
    -- A replica that requests the stream has "received" the start of its segment before anything
    -- has come. Source: RequestXLogStreaming in walreceiverfuncs.c.
    CASE WHEN r.rec AND NOT (pg_last_wal_receive_lsn() < y.lsn
        AND mod(pg_last_wal_receive_lsn() - '0/0', pg_size_bytes(current_setting('wal_segment_size'))) = 0)
        THEN pg_last_wal_receive_lsn() END,
    CASE WHEN r.rec THEN y.lsn END,
    CASE WHEN r.rec THEN pg_is_wal_replay_paused() END,
    w.status, w.sender_host, w.sender_port, w.slot_name, w.latest_end_lsn,
    (extract(epoch FROM clock_timestamp() - w.last_msg_receipt_time) * 1000000)::bigint,
    -- The postmaster survives the crash of a backend, but shared memory and the checkpointer do not.
    (extract(epoch FROM GREATEST(pg_postmaster_start_time(), a.backend_start)) * 1000000)::bigint,
    current_setting('server_version_num'),
    current_setting('synchronous_commit') <> 'off' AND NOT EXISTS
        (SELECT FROM pg_catalog.pg_db_role_setting d, unnest(d.setconfig) x
         WHERE x ~* '^synchronous_commit=(off|false|no|0|f|n|of)$'),
    current_setting('default_transaction_read_only'),
    current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
        - coalesce(current_setting('reserved_connections', true), '0')::int,
    current_setting('synchronous_standby_names'),
    -- Only the host and the port of primary_conninfo leave the node, since it may hold a secret.
    coalesce(substring(p.setting FROM '^postgres(?:ql)?://(?:[^@/]*@)?([^:/?@[]+)(?:[:/?]|$)'),
        substring(p.setting FROM '(?:^|\s)host\s*=\s*''?([^''\s]+)'),
        substring(p.setting FROM '(?:^|\s)hostaddr\s*=\s*''?([^''\s]+)')),
    coalesce(substring(p.setting FROM '^postgres(?:ql)?://(?:[^@/]*@)?[^:/?@]+:([0-9]{1,5})(?:[/?]|$)'),
        substring(p.setting FROM '(?:^|\s)port\s*=\s*''?([0-9]+)')),
    p.setting IS NOT NULL AND p.setting <> '',
    current_setting('port'),
    (extract(epoch FROM current_setting('wal_receiver_timeout')::interval) * 1000000)::bigint,
    -- A checkpoint that begins where it is written ends a shutdown or a recovery: nothing ran beside it.
    CASE WHEN NOT r.rec AND c.checkpoint_lsn = c.redo_lsn THEN c.next_xid END,
    -- A sign of another manager switches our failovers off. So an ordinary role must not be able to
    -- cause one, and a manager that was removed should not leave one behind.
    CASE WHEN current_setting('cnpg.config_sha256', true) IS NOT NULL THEN 'CloudNativePG'
        WHEN current_setting('rds.extensions', true) IS NOT NULL THEN 'Amazon RDS'
        WHEN current_setting('cloudsql.supported_extensions', true) IS NOT NULL THEN 'Cloud SQL'
        WHEN current_setting('azure.extensions', true) IS NOT NULL THEN 'Azure'
        WHEN p.others = 2 THEN 'Patroni'
        WHEN EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pgautofailover')
            THEN 'pg_auto_failover'
        -- A Patroni that took over a running server shows only by its session. The daemon repmgrd
        -- keeps a session too; the command repmgr has the same name, but ends soon.
        ELSE coalesce((SELECT min(split_part(b.application_name, ' ', 1))
            FROM pg_catalog.pg_stat_get_activity(NULL) b JOIN pg_catalog.pg_roles o ON o.oid = b.usesysid
            WHERE CASE WHEN b.application_name IN ('Patroni', 'Patroni heartbeat') THEN o.rolsuper
                WHEN b.application_name = 'repmgr' THEN (o.rolsuper OR o.rolreplication)
                    AND b.backend_start < now() - interval '10 s'
                    AND EXISTS (SELECT FROM pg_catalog.pg_settings
                        WHERE name = 'shared_preload_libraries' AND setting ~ 'repmgr') END),
            (SELECT min(CASE WHEN slot_name ~ '^stolon_[0-9a-f]{8}$' THEN 'Stolon'
                WHEN slot_name ~ '^pgautofailover_standby_[0-9]+$' THEN 'pg_auto_failover' END)
            FROM pg_catalog.pg_replication_slots WHERE active AND slot_type = 'physical')) END,
    -- Names have the encoding of the database that made them, so they travel as escaped bytes.
    encode(decode(replace(chr(9) || chr(9) || current_setting('synchronous_commit') || chr(10) ||
        coalesce((SELECT string_agg(coalesce(ro.rolname, '') || chr(9) || coalesce(da.datname, '')
                || chr(9) || substr(x, 20) || chr(10), '' ORDER BY ro.rolname, da.datname)
            FROM pg_catalog.pg_db_role_setting d CROSS JOIN unnest(d.setconfig) x
            LEFT JOIN pg_catalog.pg_roles ro ON ro.oid = d.setrole
            LEFT JOIN pg_catalog.pg_database da ON da.oid = d.setdatabase
            WHERE x LIKE 'synchronous_commit=%'), ''),
        chr(92), repeat(chr(92), 2)), 'escape'), 'escape'),
    current_setting('primary_slot_name'),
    r.rec AND current_setting('restore_command', true) <> '',
    r.rec AND current_setting('recovery_min_apply_delay') <> '0',
    (extract(epoch FROM clock_timestamp()) * 1000000)::bigint,
    a.writing,
    (extract(epoch FROM current_setting('wal_writer_delay')::interval) * 1000000)::bigint,
    current_setting('allow_alter_system', true) = 'off',
    NOT has_function_privilege('pg_catalog.pg_promote(boolean, integer)', 'execute'),
    p.pending, pg_size_bytes(current_setting('wal_segment_size')),
    CASE WHEN NOT r.rec AND c.checkpoint_lsn = c.redo_lsn THEN c.checkpoint_lsn END,
    CASE WHEN NOT r.rec THEN y.lsn END,
    -- A replica asks for a stream, or sleeps, only when it has replayed the WAL on its own disk.
    r.rec AND y.unasked AND a.idle IS NOT TRUE,
    current_setting('max_connections'), current_setting('max_worker_processes'),
    current_setting('max_wal_senders'), current_setting('max_prepared_transactions'),
    current_setting('max_locks_per_transaction')
FROM (SELECT pg_is_in_recovery() AS rec) r
-- The replay position is read before the received one, which is then never less.
CROSS JOIN (SELECT pg_last_wal_receive_lsn() IS NULL AS unasked,
    pg_last_wal_replay_lsn() AS lsn OFFSET 0) y
CROSS JOIN pg_control_system() s
CROSS JOIN pg_control_checkpoint() c
CROSS JOIN pg_control_recovery() m
LEFT JOIN pg_catalog.pg_stat_wal_receiver w ON true
CROSS JOIN (SELECT max(setting) FILTER (WHERE name = 'primary_conninfo') AS setting,
    string_agg(name, ', ') FILTER (WHERE pending_restart) AS pending,
    -- Patroni passes these settings on the command line of a server that it starts.
    count(*) FILTER (WHERE name IN ('wal_log_hints', 'track_commit_timestamp')
        AND source = 'command line') AS others FROM pg_catalog.pg_settings) p
CROSS JOIN (SELECT max(backend_start) FILTER (WHERE backend_type = 'checkpointer') AS backend_start,
    bool_or(lower(wait_event) IN ('walwrite', 'walsync')) AS writing,
    bool_or(wait_event = 'RecoveryRetrieveRetryInterval') AS idle
    FROM pg_catalog.pg_stat_get_activity(NULL)) a
