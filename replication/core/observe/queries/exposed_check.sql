-- Returns a replica's replay position if it shows all transactions in the ranges $1 as committed, and otherwise NULL.
-- The status of an id that the replica does not know yet must not be requested. That of a very old one is NULL.
SELECT CASE WHEN NOT EXISTS (
    SELECT FROM (SELECT $1::bigint[] AS ranges, pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) AS unknown) s,
        pg_catalog.generate_subscripts(ranges, 1) i, pg_catalog.generate_series(ranges[i][1], ranges[i][2]) x
    WHERE CASE WHEN x < unknown THEN pg_catalog.txid_status(x) <> 'committed' ELSE true END)
    THEN pg_catalog.pg_last_wal_replay_lsn() END
