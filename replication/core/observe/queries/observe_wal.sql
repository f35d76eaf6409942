-- The probe's columns that need WAL functions. s is the row of observe.sql. CASE guards the functions
-- that fail in recovery. All of them are volatile, so the planner cannot fold them.
SELECT
    -- After a promotion, the timeline in the control file is stale until the first checkpoint.
    CASE WHEN s.rec THEN w.received_tli::text
        ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int::text END,
    s.rec AND w.status = 'streaming',
    CASE WHEN s.rec THEN NULL ELSE pg_current_wal_flush_lsn() END,
    CASE WHEN s.rec THEN NULL ELSE pg_current_wal_insert_lsn() END,
    -- A replica that requests the stream has "received" the start of its segment before anything
    -- has come. Source: RequestXLogStreaming in walreceiverfuncs.c.
    -- A promoted server keeps the position until it restarts.
    CASE WHEN NOT s.rec OR NOT (pg_last_wal_receive_lsn() < y.lsn
        AND mod(pg_last_wal_receive_lsn() - '0/0', pg_size_bytes(current_setting('wal_segment_size'))) = 0)
        THEN pg_last_wal_receive_lsn() END,
    CASE WHEN s.rec THEN y.lsn END,
    CASE WHEN s.rec THEN pg_is_wal_replay_paused() END,
    w.status, w.sender_host, w.sender_port, w.slot_name, w.latest_end_lsn,
    (extract(epoch FROM clock_timestamp() - w.last_msg_receipt_time) * 1000000)::bigint,
    -- A checkpoint that begins where it is written ends a shutdown or a recovery: nothing ran beside it.
    CASE WHEN NOT s.rec AND c.checkpoint_lsn = c.redo_lsn THEN c.next_xid END,
    CASE WHEN NOT s.rec AND c.checkpoint_lsn = c.redo_lsn THEN c.checkpoint_lsn END,
    CASE WHEN NOT s.rec THEN y.lsn END,
    -- A replica asks for a stream, or sleeps, only when it has replayed the WAL on its own disk.
    s.rec AND y.unasked AND s.idle IS NOT TRUE,
    -- This is SHOWN_SQL of shown.h.
    CASE WHEN NOT s.rec THEN concat(txid_current_snapshot(), ' ',
        txid_status(txid_snapshot_xmax(txid_current_snapshot()) - 1)) END,
    CASE WHEN s.rec THEN GREATEST(c.timeline_id, (pg_control_recovery()).min_recovery_end_timeline) END,
    -- The versions of details.h.
    CASE WHEN NOT s.rec THEN hashtextextended(ARRAY(SELECT concat(pid, state, replay_lsn IS NULL)
        FROM pg_catalog.pg_stat_get_wal_senders())::text, 0) END,
    -- An active physical slot moves all the time, so its position counts by segment, as in
    -- the decisions. Of other slots, every column counts.
    hashtextextended(concat(c.checkpoint_lsn, ARRAY(
        SELECT CASE WHEN NOT l.active OR l.plugin IS NOT NULL THEN l::text
            ELSE concat(l.slot_name, l.active_pid, l.temporary, l.wal_status, coalesce(l.xmin, l.catalog_xmin) IS NULL,
                div(l.restart_lsn - '0/0', pg_size_bytes(current_setting('wal_segment_size')))) END
        FROM pg_catalog.pg_get_replication_slots() l)), 0)
-- The replay position is read before the received one, which is then never less.
FROM (SELECT pg_last_wal_receive_lsn() IS NULL AS unasked, pg_last_wal_replay_lsn() AS lsn OFFSET 0) y
CROSS JOIN pg_control_checkpoint() c
-- Since PostgreSQL 19 the view also shows a receiver that has reached no server yet.
LEFT JOIN pg_catalog.pg_stat_wal_receiver w ON w.status <> 'connecting'
