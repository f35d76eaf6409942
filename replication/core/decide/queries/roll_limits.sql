-- Returns the limits that a restart would bring. The files also show a change that was not reloaded.
SELECT pg_catalog.string_agg(CASE WHEN s.source = 'command line' THEN s.setting
    ELSE coalesce((SELECT f.setting FROM pg_catalog.pg_file_settings f
        WHERE pg_catalog.lower(f.name) = s.name ORDER BY f.seqno DESC LIMIT 1), s.boot_val) END,
    ' ' ORDER BY n.i)
FROM (VALUES (1, 'max_connections'), (2, 'max_worker_processes'), (3, 'max_wal_senders'),
    (4, 'max_prepared_transactions'), (5, 'max_locks_per_transaction')) n(i, name)
JOIN pg_catalog.pg_settings s USING (name)
