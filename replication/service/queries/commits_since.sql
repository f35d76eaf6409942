-- Has a transaction committed that the snapshot $1 does not see? Each NOTIFY takes a transaction
-- id. Even a switchover drops unflushed transactions that only notified, so ids from $2 on may have
-- been assigned again. A server that lacks other ids of the snapshot counts as yes.
SELECT b OPERATOR(pg_catalog.<) a OR EXISTS(
    SELECT FROM (SELECT pg_catalog.txid_snapshot_xip($1) UNION ALL
        SELECT pg_catalog.generate_series(a, b OPERATOR(pg_catalog.-) 1)) x(id)
    WHERE coalesce(pg_catalog.txid_status(id) OPERATOR(pg_catalog.=) 'committed', true))
FROM least(pg_catalog.txid_snapshot_xmax($1), $2) a,
    pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) b
