-- `held` has the rows of locked.sql for a transaction that has seen nothing, and $5 to $8 are the arguments for
-- what it has seen. Returns the locked relations for which that check would fail, and whether all that were seen are locked.
SELECT ARRAY(
    SELECT r FROM held WHERE name OPERATOR(pg_catalog.=) ANY ($5) AND version OPERATOR(pg_catalog.<>) ALL ($6)
    UNION ALL
    SELECT r FROM (SELECT pg_catalog.unnest($7) AS child, pg_catalog.unnest($8) AS r) seen
    WHERE r OPERATOR(pg_catalog.=) ANY (SELECT r FROM held) AND NOT EXISTS (SELECT FROM pg_catalog.pg_inherits
        WHERE inhrelid OPERATOR(pg_catalog.=) child AND inhparent OPERATOR(pg_catalog.=) seen.r)),
    ARRAY(SELECT version FROM held) OPERATOR(pg_catalog.@>) $6
