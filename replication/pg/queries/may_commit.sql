-- Returns the snapshot of s, the row of sample.sql. Its xmin is raised to the lowest transaction id that
-- may be committing. None of these wait events occurs between a commit's record and its becoming
-- visible, and they are read after the positions. Source: CommitTransaction in xact.c.
SELECT pg_catalog.concat(coalesce((SELECT pg_catalog.min(x)
    FROM (SELECT pg_catalog.txid_snapshot_xip(s.snapshot)
        UNION ALL SELECT pg_catalog.generate_series(ended, upto - 1)) u(x)
    WHERE x & 4294967295 NOT IN (SELECT backend_xid::text::bigint FROM pg_catalog.pg_stat_get_activity(NULL)
        WHERE backend_xid IS NOT NULL AND (wait_event_type = 'Lock'
            OR wait_event ~* '^(ClientRead|PgSleep|DataFile|BufFile)'))), upto),
    pg_catalog.substring(s.snapshot::text, ':.*'))
FROM pg_catalog.txid_snapshot_xmax(s.snapshot) ended,
    LATERAL (SELECT ended + least((s.age::bigint + 3 - ended) & 4294967295, 10000)) n(upto)
