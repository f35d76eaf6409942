-- Returns where a stream begins, or no row if this server has no walsender with the name of this
-- session. It fails on a replica. The timeline and the incarnation are those of the probe.
SELECT lsn, ('x' || pg_catalog.substr(pg_catalog.pg_walfile_name(lsn), 1, 8))::bit(32)::int8,
    (SELECT (extract(epoch FROM greatest(pg_catalog.pg_postmaster_start_time(),
        pg_catalog.max(backend_start))) * 1000000)::int8
     FROM pg_catalog.pg_stat_get_activity(NULL) WHERE backend_type = 'checkpointer'),
    pg_catalog.current_setting('wal_block_size'),
    pg_catalog.pg_size_bytes(pg_catalog.current_setting('wal_segment_size')),
    -- This reads the next transaction id without using it up, and later than the position.
    (3 + pg_catalog.age('3'::xid)::int8) & 4294967295
FROM (SELECT pg_catalog.pg_current_wal_flush_lsn() AS lsn OFFSET 0) p
WHERE EXISTS (SELECT FROM pg_catalog.pg_stat_replication
    WHERE application_name = pg_catalog.current_setting('application_name'))
