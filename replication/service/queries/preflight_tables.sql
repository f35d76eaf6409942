-- Returns a row for each unlogged table or sequence in this database, and at least one row: the number of sessions with temporary
-- tables, schema, name, the quoted name, and whether it may have rows. A sequence that belongs to a column goes with its table.
-- The size needs no right and runs no user's code, but it would wait for an exclusive lock. A replica has no data to measure.
WITH u AS (SELECT n.nspname, c.relname, c.oid::regclass::text AS quoted,
        CASE WHEN pg_catalog.pg_is_in_recovery() THEN true
            WHEN c.oid IN (SELECT relation FROM pg_catalog.pg_locks WHERE mode = 'AccessExclusiveLock' AND database =
                (SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())) THEN true
            ELSE pg_catalog.pg_relation_size(c.oid) > 0 END AS filled
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE relpersistence = 'u' AND (relkind = 'r' OR relkind = 'S' AND NOT EXISTS (
        SELECT FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_class owner ON owner.oid = d.refobjid
        WHERE d.classid = c.tableoid AND d.objid = c.oid AND d.refclassid = c.tableoid
            AND owner.relpersistence = 'u')))
SELECT t.sessions, u.*
FROM (SELECT count(DISTINCT relnamespace) AS sessions FROM pg_catalog.pg_class WHERE relpersistence = 't') t
LEFT JOIN u ON true ORDER BY quoted
