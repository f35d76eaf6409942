-- Returns what a replica's archiver has shown: off, fails, works or untried. Only with archive_mode =
-- always does it run before a promotion, so other evidence is from the node's time as a primary.
SELECT CASE WHEN pg_catalog.current_setting('archive_mode') = 'off' THEN 'off'
    WHEN last_failed_time > coalesce(last_archived_time, '-infinity') THEN 'fails'
    WHEN pg_catalog.current_setting('archive_mode') = 'always' AND archived_count > 0 THEN 'works'
    ELSE 'untried' END
FROM pg_catalog.pg_stat_archiver
