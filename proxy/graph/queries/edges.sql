-- What runs what, as far as the columns of the catalogs tell. graph.h describes the columns and the
-- letters of the nodes. OIDs below 16384 are built in.
WITH edge(letter, oid, used_letter, used) AS (
    -- A parent reads and writes its partitions and children.
    SELECT l, inhparent, l, inhrelid FROM pg_catalog.pg_inherits, (VALUES ('r'), ('w')) v(l)

    -- Foreign keys cascade, or set NULL or the default.
    UNION ALL SELECT 'w', confrelid, 'w', conrelid FROM pg_catalog.pg_constraint
    WHERE contype = 'f' AND (confdeltype IN ('c', 'n', 'd') OR confupdtype IN ('c', 'n', 'd'))

    -- Triggers. TRUNCATE (32) can cascade to tables that it does not name.
    UNION ALL SELECT 'w', tgrelid, 'f', tgfoid FROM pg_catalog.pg_trigger WHERE tgfoid >= 16384
    UNION ALL SELECT 'e', 1, 'f', tgfoid FROM pg_catalog.pg_trigger WHERE tgtype & 32 <> 0
    UNION ALL SELECT 'e', 1, 'f', evtfoid FROM pg_catalog.pg_event_trigger

    -- A row has the types of its columns, and a new row the defaults of their domains.
    UNION ALL SELECT e.* FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid,
        LATERAL (VALUES ('t', c.reltype, 't', a.atttypid), ('w', c.oid, 'd', a.atttypid)) e
    WHERE a.atttypid >= 16384 AND c.reltype <> 0

    -- Ranges. Multiranges came with version 14, hence the way by JSON.
    UNION ALL SELECT e.* FROM pg_catalog.pg_range r,
        LATERAL (VALUES ('t', rngtypid, 't', rngsubtype), ('t', rngtypid, 'f', rngcanonical::oid),
                        ('t', (pg_catalog.to_jsonb(r) ->> 'rngmultitypid')::oid, 't', rngtypid)) e
    WHERE rngtypid >= 16384

    -- A cast needs a value of its source, so it counts for its target only if the source is built in.
    UNION ALL SELECT 't', CASE WHEN castsource >= 16384 THEN castsource ELSE casttarget END, 'f', castfunc
    FROM pg_catalog.pg_cast WHERE oid >= 16384

    -- Comparisons and the support functions of indexes belong to their types.
    UNION ALL SELECT 't', pg_catalog.unnest(ARRAY[amproclefttype, amprocrighttype]), 'f', amproc::oid
    FROM pg_catalog.pg_amproc WHERE oid >= 16384
    UNION ALL SELECT 't', pg_catalog.unnest(ARRAY[oprleft, oprright]), 'f', oprcode::oid
    FROM pg_catalog.pg_operator
    WHERE oprname IN ('=', '<>', '<', '>', '<=', '>=') AND oprleft >= 16384 AND oprright >= 16384

    UNION ALL SELECT 'f', aggfnoid::oid, 'f', pg_catalog.unnest(
        ARRAY[aggtransfn, aggfinalfn, aggcombinefn, aggmtransfn, aggminvtransfn, aggmfinalfn]::oid[])
    FROM pg_catalog.pg_aggregate WHERE aggfnoid::oid >= 16384

    -- A function in the language "internal" is another name for one that is built in.
    UNION ALL SELECT 'f', p.oid, 'f', b.oid
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_proc b USING (prolang, prosrc)
    WHERE prolang = 12 AND p.oid >= 16384 AND b.oid < 16384 AND b.provolatile <> 'i' AND b.prokind = 'f'
)
SELECT 'edges' AS kind, pg_catalog.concat(letter, oid) AS node, NULL::text AS name, NULL::text AS parent,
    NULL::text AS traits, NULL::text AS numbers,
    pg_catalog.string_agg(pg_catalog.concat(used_letter, used), ' ') AS uses, NULL::text AS body
FROM edge
WHERE oid <> 0 AND used <> 0
GROUP BY letter, oid
