-- Returns a row if the node has a logical slot: the number of consumers that are not known to have received all WAL,
-- the walsenders of those that have not confirmed it, and the physical walsenders. A logical walsender has a database.
-- A shutdown waits for the flush position, or for the write position if there is none. Source: WalSndDone in walsender.c.
SELECT pg_catalog.count(*) FILTER (WHERE a.datid IS NOT NULL AND coalesce(GREATEST(r.write_lsn, r.flush_lsn), '0/0') < lsn),
    pg_catalog.string_agg(pid::text, ',') FILTER (WHERE a.datid IS NOT NULL AND coalesce(r.flush_lsn, r.write_lsn, '0/0') < lsn),
    coalesce(pg_catalog.string_agg(pid::text, ' ') FILTER (WHERE a.datid IS NULL), '')
FROM pg_catalog.pg_stat_replication r JOIN pg_catalog.pg_stat_activity a USING (pid),
    (SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn()
        ELSE pg_catalog.pg_current_wal_flush_lsn() END AS lsn) l
HAVING EXISTS (SELECT FROM pg_catalog.pg_replication_slots WHERE slot_type = 'logical')
