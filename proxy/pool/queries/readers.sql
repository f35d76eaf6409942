-- The users' relations that the backends $1 hold, a checksum of each one's readers, and the least
-- of their start times $2. A backend that waits for a relation of $3 is left out; NULL there
-- stands for any.
WITH l AS (
    SELECT * FROM pg_catalog.pg_locks
    JOIN ROWS FROM (pg_catalog.unnest($1::pg_catalog.int4[]),
        pg_catalog.unnest($2::pg_catalog.int8[])) r(pid, since) USING (pid)
    WHERE locktype = 'relation' AND relation >= 16384)
SELECT relation, pg_catalog.sum(pid), pg_catalog.min(since)
FROM l
WHERE granted AND pid NOT IN (
    SELECT pid FROM l WHERE NOT granted AND (relation = ANY ($3::pg_catalog.oid[])) IS NOT FALSE)
GROUP BY 1 ORDER BY 1
