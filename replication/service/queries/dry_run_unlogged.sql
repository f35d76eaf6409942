-- Returns the number of unlogged tables and sequences in this database, the names of some, and the number
-- of sessions with temporary tables. A sequence that belongs to a column goes with its table.
WITH u AS (SELECT c.oid::regclass::text AS name FROM pg_catalog.pg_class c
    WHERE relpersistence = 'u' AND (relkind = 'r' OR relkind = 'S' AND NOT EXISTS (
        SELECT FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_class owner ON owner.oid = d.refobjid
        WHERE d.classid = c.tableoid AND d.objid = c.oid AND d.refclassid = c.tableoid
            AND owner.relpersistence = 'u')))
SELECT (SELECT count(*) FROM u),
    pg_catalog.array_to_string(ARRAY(SELECT name FROM u ORDER BY name LIMIT 5), ', '),
    (SELECT count(DISTINCT relnamespace) FROM pg_catalog.pg_class WHERE relpersistence = 't')
