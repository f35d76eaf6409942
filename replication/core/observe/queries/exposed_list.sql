-- Returns the primary's flush position, and the committed transactions that it shows now and did not show in the snapshot $1.
-- They are an array of ranges, each of a first and a last id. exposed.h states both limits.
WITH committed AS (
    SELECT x, x - pg_catalog.row_number() OVER (ORDER BY x) AS run
    FROM (SELECT $1::pg_catalog.txid_snapshot AS before, pg_catalog.txid_current_snapshot() AS now) s,
        LATERAL (SELECT pg_catalog.txid_snapshot_xip(before) AS x
            UNION ALL SELECT pg_catalog.generate_series(
                greatest(pg_catalog.txid_snapshot_xmax(before), pg_catalog.txid_snapshot_xmax(now) - 10000, 3),
                pg_catalog.txid_snapshot_xmax(now) - 1)) ids
    WHERE CASE WHEN pg_catalog.txid_visible_in_snapshot(x, now) THEN pg_catalog.txid_status(x) = 'committed' END)
SELECT pg_catalog.pg_current_wal_flush_lsn(), pg_catalog.array_agg(bounds)
FROM (SELECT ARRAY[pg_catalog.min(x), pg_catalog.max(x)] AS bounds FROM committed GROUP BY run ORDER BY run DESC LIMIT 200) r
