-- Returns the lowest transaction id that has ended, of the list $1 and the range from $2 to before $3.
-- The status of an id that the replica does not know yet must not be requested.
SELECT pg_catalog.min(x)
FROM (SELECT pg_catalog.txid_snapshot_xmax(pg_catalog.txid_current_snapshot()) AS m) t,
    LATERAL (SELECT pg_catalog.unnest(pg_catalog.string_to_array($1, ',')::bigint[]) AS x
        UNION ALL SELECT pg_catalog.generate_series($2::bigint, least($3::bigint, m) - 1)) u
WHERE CASE WHEN x < m THEN pg_catalog.txid_status(x) IS DISTINCT FROM 'in progress' END
