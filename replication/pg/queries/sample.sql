-- Returns the role and two WAL positions. The inner rows are made first, so the next transaction id,
-- which the age gives, is read after the positions. The statement's snapshot is taken before them.
SELECT r, a, b, CASE WHEN NOT r THEN pg_catalog.age('3'::pg_catalog.xid) END AS age,
    CASE WHEN NOT r THEN pg_catalog.txid_current_snapshot() END AS snapshot
FROM (SELECT r,
        CASE WHEN r THEN pg_catalog.pg_last_wal_replay_lsn()
            ELSE pg_catalog.pg_current_wal_flush_lsn() END AS a,
        CASE WHEN r THEN pg_catalog.pg_last_wal_receive_lsn()
            ELSE pg_catalog.pg_current_wal_insert_lsn() END AS b
    FROM (SELECT pg_catalog.pg_is_in_recovery() AS r OFFSET 0) q OFFSET 0) s
