-- Which of the custom settings in $1, a list with commas, have one value on all nodes? A value that
-- no ALTER DATABASE gave comes from a file or a module of this node. A role that may not read all
-- settings cannot tell, because the question could be an error.
SELECT name
FROM pg_catalog.unnest(pg_catalog.string_to_array($1, ',')) name
WHERE CASE
    WHEN name IN (
        SELECT pg_catalog.lower(pg_catalog.split_part(v, '=', 1))
        FROM pg_catalog.pg_db_role_setting s
        LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase, pg_catalog.unnest(s.setconfig) v
        WHERE s.setrole = 0 AND (s.setdatabase = 0 OR d.datname = pg_catalog.current_database()))
    THEN true
    WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'usage')
    THEN pg_catalog.current_setting(name, true) IS NULL
END
