-- The probe's columns that seldom change. s is the row of observe.sql. Whatever can change one of them
-- within a session must change the role, the sign or the version there.
SELECT (pg_control_system()).system_identifier,
    current_setting('server_version_num'),
    p.commit_level !~ '^(off|false|no|0)$' AND NOT EXISTS
        (SELECT FROM pg_catalog.pg_db_role_setting d, unnest(d.setconfig) x
         WHERE x ~* '^synchronous_commit=(off|false|no|0|f|n|of)$'),
    CASE WHEN p.read_only::boolean THEN 'on' ELSE 'off' END,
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
    CASE WHEN current_setting('cnpg.config_sha256', true) IS NOT NULL THEN 'CloudNativePG'
        WHEN current_setting('rds.extensions', true) IS NOT NULL THEN 'Amazon RDS'
        WHEN current_setting('cloudsql.supported_extensions', true) IS NOT NULL THEN 'Cloud SQL'
        WHEN current_setting('azure.extensions', true) IS NOT NULL THEN 'Azure'
        WHEN p.others = 2 THEN 'Patroni'
        ELSE s.sign END AS manager,
    -- Names have the encoding of the database that made them, so they travel as escaped bytes.
    encode(decode(replace(chr(9) || chr(9) || p.commit_level || chr(10) ||
        coalesce((SELECT string_agg(coalesce(ro.rolname, '') || chr(9) || coalesce(da.datname, '')
                || chr(9) || substr(x, 20) || chr(10), '' ORDER BY ro.rolname, da.datname)
            FROM pg_catalog.pg_db_role_setting d CROSS JOIN unnest(d.setconfig) x
            LEFT JOIN pg_catalog.pg_roles ro ON ro.oid = d.setrole
            LEFT JOIN pg_catalog.pg_database da ON da.oid = d.setdatabase
            WHERE x LIKE 'synchronous_commit=%'), ''),
        chr(92), repeat(chr(92), 2)), 'escape'), 'escape'),
    current_setting('primary_slot_name'),
    s.rec AND current_setting('restore_command', true) <> '',
    s.rec AND current_setting('recovery_min_apply_delay') <> '0',
    (extract(epoch FROM current_setting('wal_writer_delay')::interval) * 1000000)::bigint,
    current_setting('allow_alter_system', true) = 'off',
    p.pending, pg_size_bytes(current_setting('wal_segment_size')),
    current_setting('max_connections'), current_setting('max_worker_processes'),
    current_setting('max_wal_senders'), current_setting('max_prepared_transactions'),
    current_setting('max_locks_per_transaction'), p.keepalive,
    -- Only the files show custom settings, and those that this role overrides. Without them, each reload counts as a change.
    hashtextextended(CASE WHEN has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'execute')
        THEN p.defaults || (SELECT word FROM ts_stat(format('SELECT array_to_tsvector(ARRAY[
                hashtextextended(concat(string_agg(name || chr(61) || setting, chr(10) ORDER BY name)), 0)::text])
            FROM (SELECT DISTINCT ON (1) lower(name) COLLATE "C" AS name, setting FROM pg_show_all_file_settings()
                WHERE strpos(name, chr(46)) > 0 OR lower(name) = ANY (%L) ORDER BY 1, seqno DESC) f', p.names)))
        ELSE pg_conf_load_time()::text END, 0),
    current_setting('ssl')
FROM (SELECT max(setting) FILTER (WHERE name = 'primary_conninfo') AS setting,
    -- PostgreSQL keeps the flag for a setting that was added to the files and taken out again.
    -- A primary ignores the recovery target that a restore has left, so no restart is due when that is removed.
    string_agg(name, ', ') FILTER (WHERE CASE WHEN starts_with(name, 'recovery_target') AND NOT pg_is_in_recovery() THEN false
        WHEN pending_restart AND source = 'default'
            AND has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'execute')
        THEN EXISTS (SELECT FROM ts_stat(format('SELECT array_to_tsvector(ARRAY[name])
            FROM pg_show_all_file_settings() WHERE lower(name) = %L', name)))
        ELSE pending_restart END) AS pending,
    -- Patroni passes these settings on the command line of a server that it starts.
    count(*) FILTER (WHERE name IN ('wal_log_hints', 'track_commit_timestamp')
        AND source = 'command line') AS others,
    -- A value of the monitoring role or of its conninfo is not the node's.
    string_agg(name || '=' || CASE WHEN source NOT IN ('user', 'database', 'database user', 'client') THEN reset_val
        WHEN has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'execute')
        THEN coalesce((SELECT word FROM ts_stat(format('SELECT array_to_tsvector(ARRAY[setting])
            FROM pg_show_all_file_settings() WHERE lower(name) = %L AND applied ORDER BY seqno DESC LIMIT 1', name))),
            '0')
        ELSE '0' END, ',')
        FILTER (WHERE starts_with(name, 'tcp_') OR name = 'client_connection_check_interval'
            OR name = 'log_lock_waits' AND current_setting('server_version_num')::int < 190000) AS keepalive,
    string_agg(name || '=' || reset_val, ',') FILTER (WHERE shapes_answers) AS defaults,
    array_agg(lower(name)) FILTER (WHERE shapes_answers) AS names,
    max(of_server) FILTER (WHERE name = 'default_transaction_read_only') AS read_only,
    max(of_server) FILTER (WHERE name = 'synchronous_commit') AS commit_level
    FROM (SELECT *, CASE
        WHEN name NOT IN ('default_transaction_read_only', 'synchronous_commit') THEN NULL
        -- A setting of this session's role or database hides the server's value. The files have it.
        WHEN has_function_privilege('pg_catalog.pg_show_all_file_settings()', 'execute') AND EXISTS
            (SELECT FROM pg_catalog.pg_db_role_setting d, unnest(d.setconfig) x
             WHERE starts_with(x, name || '=') AND d.setrole IN (0, quote_ident(session_user)::regrole::oid)
                AND d.setdatabase IN (0, (SELECT oid FROM pg_catalog.pg_database WHERE datname = current_database())))
        -- A role without that right could not run a query that names the function. ts_stat() runs a text.
        THEN coalesce((SELECT word FROM ts_stat(format('SELECT array_to_tsvector(ARRAY[lower(setting)])
            FROM pg_show_all_file_settings() WHERE lower(name) = %L AND applied ORDER BY seqno DESC LIMIT 1', name))),
            boot_val)
        ELSE reset_val END AS of_server,
        -- The groups' names are translated, so each is given by one of its settings. A fence changes no answer.
        name <> 'default_transaction_read_only' AND category = ANY (array_agg(category) FILTER (WHERE name IN ('search_path', 'TimeZone', 'gin_fuzzy_search_limit',
            'array_nulls', 'transform_null_equals', 'exit_on_error', 'zero_damaged_pages')) OVER ()) AS shapes_answers
        FROM pg_catalog.pg_settings) g) p
