-- Returns the segments that wait for the archiver, the age of the oldest, and whether archiving fails.
-- Before PostgreSQL 15, reading pg_stat_archiver writes a file, so it is left out while nothing waits.
SELECT count(*), greatest(extract(epoch FROM clock_timestamp() - min(modification)), 0)::bigint,
    CASE WHEN count(*) > 0 THEN (SELECT last_failed_time > coalesce(last_archived_time, '-infinity')
        FROM pg_catalog.pg_stat_archiver) END
FROM pg_catalog.pg_ls_archive_statusdir() WHERE name ~ '^[0-9A-F]{24}[.]ready$'
