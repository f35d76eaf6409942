-- Fails if a relation that this transaction has locked no longer fits the query's snapshot. The catalogs
-- are read in that snapshot, and the functions tell the present state.
WITH locked AS MATERIALIZED (
    SELECT relation AS r FROM pg_catalog.pg_lock_status()
    WHERE pid OPERATOR(pg_catalog.=) pg_catalog.pg_backend_pid() AND relation OPERATOR(pg_catalog.>=) '16384'
), horizon AS NOT MATERIALIZED (
    SELECT pg_catalog.age(pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::pg_catalog.xid) AS age
)
SELECT pg_catalog.concat('tanist: changed since the snapshot: ', r::pg_catalog.regclass)::pg_catalog.int4
FROM locked
WHERE coalesce(
    (SELECT (c.relfilenode OPERATOR(pg_catalog.<>) pg_catalog.pg_relation_filenode(r)
        -- An index has been completed.
        OR c.relkind OPERATOR(pg_catalog.=) 'i' AND (
            SELECT NOT i.indisvalid AND pg_catalog.age(i.xmax) OPERATOR(pg_catalog.<=) age
            FROM pg_catalog.pg_index i, horizon WHERE i.indexrelid OPERATOR(pg_catalog.=) r)
        -- A partition has been detached or dropped.
        OR c.relkind OPERATOR(pg_catalog.=) 'p' AND (
            SELECT true FROM pg_catalog.pg_inherits h, horizon
            WHERE h.inhparent OPERATOR(pg_catalog.=) r AND pg_catalog.age(h.xmax) OPERATOR(pg_catalog.<=) age
                AND (pg_catalog.pg_partition_root(h.inhrelid) OPERATOR(pg_catalog.=) pg_catalog.pg_partition_root(r)) IS NOT TRUE
            LIMIT 1)) IS TRUE
    FROM pg_catalog.pg_class c WHERE c.oid OPERATOR(pg_catalog.=) r),
    -- The relation is new. That matters only for an index of an old table.
    pg_catalog.pg_get_indexdef(r) IS NOT NULL AND (
        SELECT true FROM locked t
        WHERE (SELECT true FROM pg_catalog.pg_class c WHERE c.oid OPERATOR(pg_catalog.=) t.r) IS NULL
            AND pg_catalog.strpos(pg_catalog.pg_get_indexdef(locked.r),
                pg_catalog.concat(' ', (pg_catalog.pg_identify_object(1259, t.r, 0)).identity, ' USING ')) OPERATOR(pg_catalog.>) 0
        LIMIT 1) IS NULL)
