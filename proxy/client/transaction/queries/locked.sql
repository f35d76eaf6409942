-- Does the same as named.sql for all tables and views that this transaction has locked. It also fails if one of
-- them has lost a child that was read: $3 has those children, and $4 their parents.
WITH locked AS MATERIALIZED (
    SELECT r, (pg_catalog.pg_identify_object(1259, r, 0)).identity,
        (SELECT inhparent FROM pg_catalog.pg_inherits WHERE inhrelid OPERATOR(pg_catalog.=) r LIMIT 1) AS parent,
        coalesce(pg_catalog.pg_relation_filenode(r)::pg_catalog.int8,
            (SELECT xmin::pg_catalog.text::pg_catalog.int8 FROM pg_catalog.pg_rewrite
            WHERE ev_class OPERATOR(pg_catalog.=) r AND rulename OPERATOR(pg_catalog.=) '_RETURN'),
            r::pg_catalog.int8) AS file
    FROM (SELECT relation AS r FROM pg_catalog.pg_lock_status()
        WHERE pid OPERATOR(pg_catalog.=) pg_catalog.pg_backend_pid() AND relation OPERATOR(pg_catalog.>=) '16384'
            AND pg_catalog.pg_index_has_property(relation, 'clusterable') IS NULL) held
)
SELECT name, CASE WHEN is_new AND name OPERATOR(pg_catalog.=) ANY ($1::pg_catalog.int8[])
        -- tanist keeps no more than SEEN_TABLES_MAX, so the primary must hold the locks of the others.
        OR pg_catalog.row_number() OVER () OPERATOR(pg_catalog.+) pg_catalog.cardinality($1) OPERATOR(pg_catalog.>) 2048
            AND pg_catalog.pg_is_in_recovery()
    THEN pg_catalog.concat('tanist: changed since an earlier read: ', identity)::pg_catalog.int8 ELSE version END,
    r, coalesce(parent, 0)
FROM (
    SELECT *, version OPERATOR(pg_catalog.<>) ALL ($2::pg_catalog.int8[]) AS is_new FROM (
        SELECT *, pg_catalog.hashtextextended(identity, 0) OPERATOR(pg_catalog.>>) 20 AS name,
            pg_catalog.hashtextextended(identity, file) OPERATOR(pg_catalog.>>) 20 AS version
        FROM locked WHERE identity IS NOT NULL OFFSET 0) hashed) described
WHERE is_new OR parent IS NOT NULL AND r OPERATOR(pg_catalog.<>) ALL ($3::pg_catalog.oid[])
UNION ALL
SELECT 0, pg_catalog.concat('tanist: has lost a child since an earlier read: ', identity)::pg_catalog.int8, 0, 0
FROM (SELECT pg_catalog.unnest((SELECT $3)) AS child, pg_catalog.unnest((SELECT $4::pg_catalog.oid[])) AS r) seen
    JOIN locked ON locked.r OPERATOR(pg_catalog.=) seen.r
WHERE (SELECT true FROM pg_catalog.pg_inherits
    WHERE inhrelid OPERATOR(pg_catalog.=) child AND inhparent OPERATOR(pg_catalog.=) seen.r) IS NULL
