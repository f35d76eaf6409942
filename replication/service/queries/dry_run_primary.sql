-- Returns a sentence for each kind of work on the primary that a switchover would end. $1 is
-- drain_timeout in milliseconds. tanist's own sessions do not count.
WITH others AS (SELECT * FROM pg_catalog.pg_stat_activity
    WHERE backend_type = 'client backend' AND NOT (usename = session_user AND application_name LIKE 'tanist%'))
SELECT pg_catalog.format(what, n) FROM (VALUES
    ('sessions that would lose their advisory locks: %s', (SELECT count(*) FROM others
        WHERE state = 'idle' AND pid IN (SELECT pid FROM pg_catalog.pg_locks WHERE locktype = 'advisory'))),
    ('transactions that have run for longer than drain_timeout, and may be ended: %s', (SELECT count(*)
        FROM others WHERE xact_start < pg_catalog.now() - $1::bigint * interval '1 ms')),
    ('base backups of the primary that would fail: %s',
        (SELECT count(*) FROM pg_catalog.pg_stat_replication WHERE state = 'backup'))) v(what, n)
WHERE n > 0
