-- Rows of OID, finding and name for the relations in standin.oids. A relation is (l)ockable or
-- (c)ontended, and perhaps (a)waited, with its name and those of its ancestors. The (s)uspects are
-- those of standins_primary.h. The search_path must be pg_catalog.
WITH RECURSIVE l AS MATERIALIZED (
    SELECT * FROM pg_locks WHERE database IS NULL
        OR database = (SELECT oid FROM pg_database WHERE datname = current_database())),
rel AS (
    SELECT c.oid, coalesce(indrelid, c.oid) AS tab
    FROM unnest(current_setting('standin.oids')::oid[]) o
    JOIN pg_class c ON c.oid = o LEFT JOIN pg_index ON indexrelid = o),
tree AS (
    SELECT oid, tab FROM rel
    UNION SELECT oid, inhparent FROM tree JOIN pg_inherits ON inhrelid = tab),
-- An index counts only if it is to be rebuilt.
wanted AS (
    SELECT * FROM rel WHERE oid = tab OR oid IN (
        SELECT t.oid FROM tree t
        JOIN pg_class c ON c.oid = ANY (ARRAY[t.oid, t.tab])
        JOIN pg_namespace n ON n.oid = relnamespace
        WHERE current_setting('standin.reindexed') <> ''
            AND string_to_array(current_setting('standin.reindexed'), ',') && ARRAY['*',
                encode(convert_to(relname, getdatabaseencoding()), 'hex'),
                encode(convert_to(nspname, getdatabaseencoding()), 'hex')])),
-- The commands with CONCURRENTLY wait for the holder's transaction instead of the lock.
conflict AS (
    SELECT oid, granted AND mode <> 'ShareUpdateExclusiveLock' AS granted
    FROM wanted JOIN l ON relation = tab AND locktype = 'relation'
    WHERE mode = 'AccessExclusiveLock' OR (mode = 'ShareLock' AND oid <> tab)
        OR (mode = 'ShareUpdateExclusiveLock'
            AND pid IN (SELECT pid FROM l WHERE locktype = 'virtualxid' AND NOT granted)))
SELECT oid, CASE WHEN oid IN (SELECT oid FROM conflict) THEN 'c' ELSE 'l' END, ''::name FROM wanted
UNION ALL
-- A table's slot ignores characters beyond ASCII, and these may have no form in UTF-8.
SELECT t.oid, 'a', regexp_replace(relname, '[^[:ascii:]]', '', 'g')::name
FROM tree t JOIN pg_class c ON c.oid = tab
WHERE t.oid IN (SELECT oid FROM conflict WHERE NOT granted)
UNION ALL
SELECT relation, 's', '' FROM l
WHERE locktype = 'relation' AND granted AND mode = 'AccessExclusiveLock'
    AND pid IN (SELECT pid FROM l WHERE NOT granted)
