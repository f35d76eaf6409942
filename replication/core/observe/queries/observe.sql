-- The columns that every probe reads. observe.c lists them, and joins observe_wal.sql and
-- observe_settings.sql to this row.
SELECT pg_is_in_recovery() AS rec,
    -- The postmaster survives the crash of a backend, but shared memory and the checkpointer do not.
    (extract(epoch FROM GREATEST(pg_postmaster_start_time(),
        max(backend_start) FILTER (WHERE backend_type = 'checkpointer'))) * 1000000)::bigint,
    (extract(epoch FROM clock_timestamp()) * 1000000)::bigint,
    bool_or(lower(wait_event) IN ('walwrite', 'walsync')) AS writing,
    -- True: replay waits for WAL. False: it waits for the restore_command, which shows since PostgreSQL 15.
    bool_or(wait_event <> 'RestoreCommand') FILTER (WHERE wait_event IN
        ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream', 'RestoreCommand')) AS idle,
    NOT has_function_privilege('pg_catalog.pg_promote(boolean, integer)'::regprocedure, 'execute'),
    (SELECT NOT rolsuper FROM pg_catalog.pg_roles WHERE rolname = session_user),
    -- A sign of another manager switches our failovers off. So an ordinary role must not be able to
    -- cause one, and a manager that was removed should not leave one behind.
    coalesce((SELECT 'pg_auto_failover' FROM pg_catalog.pg_extension WHERE extname = 'pgautofailover'),
        -- A Patroni that took over a running server shows only by its session. The daemon repmgrd
        -- keeps a session too; the command repmgr has the same name, but ends soon.
        min((SELECT split_part(a.application_name, ' ', 1) FROM pg_catalog.pg_roles o
            WHERE o.oid = a.usesysid AND CASE WHEN a.application_name <> 'repmgr' THEN o.rolsuper
                WHEN pg_has_role('pg_read_all_settings', 'usage') THEN (o.rolsuper OR o.rolreplication)
                    AND a.backend_start < now() - interval '10 s'
                    AND (SELECT current_setting('shared_preload_libraries')) ~ 'repmgr' END))
            FILTER (WHERE a.application_name IN ('Patroni', 'Patroni heartbeat', 'repmgr')),
        (SELECT min(CASE WHEN slot_name ~ '^stolon_[0-9a-f]{8}$' THEN 'Stolon'
            WHEN slot_name ~ '^pgautofailover_standby_[0-9]+$' THEN 'pg_auto_failover' END)
        FROM pg_catalog.pg_replication_slots WHERE active AND slot_type = 'physical')) AS sign,
    -- The load time is this session's own, so it changes together with the settings that it sees.
    hashtextextended(concat(pg_conf_load_time(), pg_has_role('pg_read_all_settings', 'usage'),
        -- This changes together with DATABASE_NAMES_SQL of database_names.h.
        (SELECT sum(hashtextextended(xmin::text, oid::int8)) FROM pg_catalog.pg_database),
        ARRAY(SELECT concat(d.xmin, (SELECT rolname FROM pg_catalog.pg_roles WHERE oid = d.setrole), '/',
                (SELECT datname FROM pg_catalog.pg_database WHERE oid = d.setdatabase))
            FROM pg_catalog.pg_db_role_setting d
            WHERE d.setconfig::text LIKE '%synchronous_commit=%')), 0) AS version,
    -- The leader's session and the leader record (leader_info.h). Those of an ordinary role do not count.
    (array_agg(concat_ws(' ', a.application_name, host(a.client_addr))
            ORDER BY substr(a.application_name, 15, 6) COLLATE "C" DESC, a.backend_start)
        FILTER (WHERE starts_with(a.application_name, 'tanist-leader ')
            AND (a.usesysid = to_regrole(quote_ident(session_user)) OR pg_has_role(a.usesysid, 'pg_read_all_stats', 'member'))))[1],
    (SELECT max(substr(x, 18) COLLATE "C") FROM pg_catalog.pg_db_role_setting d, unnest(d.setconfig) x
        WHERE starts_with(x, 'application_name=tanist-leader ')
            AND (d.setrole = to_regrole(quote_ident(session_user)) OR pg_has_role(d.setrole, 'pg_read_all_stats', 'member')))
FROM pg_catalog.pg_stat_get_activity(NULL) a
