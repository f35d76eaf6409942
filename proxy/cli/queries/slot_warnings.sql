-- Each column is a warning or NULL. $1 is the number of nodes and spare slots. Another program's
-- slot may need a marker beside it.
WITH slots AS (
    SELECT slot_name, slot_type = 'logical' AS logical,
        pg_catalog.starts_with(slot_name, 'tanist_') AS ours,
        coalesce(pg_catalog.to_jsonb(s) ->> 'failover' = 'true', false) AS failover,
        slot_type = 'physical' AND EXISTS (SELECT FROM pg_catalog.pg_stat_replication
            WHERE pid = active_pid AND replay_lsn IS NOT NULL) AS streams
    FROM pg_catalog.pg_replication_slots s WHERE NOT temporary),
totals AS (
    SELECT $1::int + pg_catalog.count(*) FILTER (WHERE NOT ours AND NOT streams)
            + least(1, pg_catalog.count(*) FILTER (WHERE NOT ours)) AS needed,
        pg_catalog.bool_or(failover) AS failover,
        pg_catalog.string_agg(slot_name, ', ')
            FILTER (WHERE logical AND NOT failover AND NOT pg_catalog.pg_is_in_recovery()) AS lost
    FROM slots)
SELECT
    CASE WHEN NOT (SELECT rolsuper OR rolreplication FROM pg_catalog.pg_roles WHERE rolname = current_user)
        THEN 'does not let the monitoring role create slots: give that role REPLICATION' END,
    CASE WHEN pg_catalog.current_setting('max_replication_slots')::int < needed
        THEN 'has too few slots: raise max_replication_slots to at least ' || needed END,
    CASE WHEN (failover OR pg_catalog.current_setting('synchronized_standby_slots', true) <> '')
        AND NOT (pg_catalog.current_setting('hot_standby_feedback')::boolean
            AND pg_catalog.current_setting('sync_replication_slots', true)::boolean)
        THEN 'would not keep failover slots as a replica: turn on sync_replication_slots and'
            ' hot_standby_feedback on every node' END,
    CASE WHEN pg_catalog.current_setting('max_slot_wal_keep_size') = '-1'
        THEN 'keeps WAL for slots without a limit while no tanist runs: set max_slot_wal_keep_size,'
            ' well above slot_keep_size' END,
    'has logical slots that a change of the primary loses (' || lost
        || '): use PostgreSQL 17 or later and failover = true'
FROM totals
