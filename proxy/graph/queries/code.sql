-- A text that changes with each commit that changes what statements run; NULL on a replica.
--
-- The counters of version.sql come up to ten seconds late, but a changed row has another xmin at
-- once. Catalogs of code are read whole, and pg_depend shows every use of a user's function.
-- Catalogs that grow with the relations are read from their end, where the new rows are.
SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery()
    THEN pg_catalog.concat(pg_catalog.count(*), '/', pg_catalog.sum(x::text::int8)) END
FROM (
    SELECT xmin FROM pg_catalog.pg_depend WHERE refclassid = 'pg_catalog.pg_proc'::regclass AND refobjid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_event_trigger WHERE oid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_proc WHERE oid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_rewrite WHERE oid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_policy WHERE oid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_operator WHERE oid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_cast WHERE oid >= 16384
    UNION ALL SELECT xmin FROM pg_catalog.pg_namespace WHERE pg_catalog.left(nspname, 3) <> 'pg_'
    UNION ALL SELECT xmin FROM pg_catalog.pg_inherits
    UNION ALL SELECT (SELECT xmin FROM pg_catalog.pg_class WHERE oid = polrelid) FROM pg_catalog.pg_policy
    UNION ALL (SELECT xmin FROM pg_catalog.pg_class
        WHERE oid >= 16384 AND relpersistence <> 't' AND relkind IN ('r', 'p', 'v', 'f', 'c')
        ORDER BY oid DESC LIMIT 1000)
    UNION ALL (SELECT xmin FROM pg_catalog.pg_attrdef ORDER BY oid DESC LIMIT 1000)
    UNION ALL (SELECT xmin FROM pg_catalog.pg_trigger ORDER BY oid DESC LIMIT 1000)
    UNION ALL SELECT xmin FROM (SELECT xmin, contype FROM pg_catalog.pg_constraint WHERE oid >= 16384
        ORDER BY oid DESC LIMIT 1000) n WHERE contype IN ('c', 'f')
    UNION ALL SELECT xmin FROM (SELECT xmin, typtype FROM pg_catalog.pg_type WHERE oid >= 16384
        ORDER BY oid DESC LIMIT 1000) n WHERE typtype = 'd'
) c(x)
