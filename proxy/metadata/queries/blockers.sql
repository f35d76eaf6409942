-- One row for each pid of $1, in order: a checksum of its blockers, or NULL. It needs no privilege.
-- On a replica only the locks of replay count, which are those on relations.
SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() OR pid IN (
        SELECT pid FROM pg_catalog.pg_locks WHERE locktype = 'relation' AND NOT granted)
    THEN (SELECT pg_catalog.sum(b) FROM pg_catalog.unnest(pg_catalog.pg_blocking_pids(pid)) b) END
FROM pg_catalog.unnest($1::pg_catalog.int4[]) WITH ORDINALITY p(pid, n)
ORDER BY n
