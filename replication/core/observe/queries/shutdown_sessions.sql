-- Continues shutdown_backends.sql. Replaces this session's marks by those of the backends in $1, and
-- counts the sessions. A mark is an advisory lock whose second key is the pid.
, marks AS MATERIALIZED (
    SELECT array(SELECT pid FROM unnest($1::int[]) pid WHERE CASE WHEN released IS NOT NULL
            THEN pg_try_advisory_lock_shared(1952542323, pid) END)
        || array(SELECT l.objid::int FROM pg_catalog.pg_locks l JOIN backends b USING (pid)
            WHERE b.control AND l.locktype = 'advisory' AND l.classid = 1952542323
                AND l.objsubid = 2 AND l.pid <> pg_backend_pid()) AS pids
    FROM (SELECT pg_advisory_unlock_all()::text AS released OFFSET 0) r),
others AS (SELECT b.* FROM backends b, marks WHERE NOT control AND pid <> ALL (pids))
SELECT (SELECT count(*) FROM backends WHERE NOT control), (SELECT count(*) FROM others),
    -- A name with other bytes than ASCII may be invalid in this session's encoding.
    array_to_string(array(SELECT concat('pid ', pid, ' (', concat_ws(', ',
            CASE WHEN usename ~ '^[ -~]+$' THEN 'role ' || usename END,
            nullif(application_name, ''), 'from ' || host(client_addr)), ')')
        FROM others ORDER BY backend_start, pid LIMIT 3), ', '),
    0 = ANY (pids)
FROM marks
