-- Loads the library with the index $1 among those that a read can use, and lists the settings of
-- all loaded modules that a session can set. Each row also says whether there was such a library.
-- The validator of a C function loads its library, for any role that may call the function.
WITH loaded AS MATERIALIZED (
    SELECT pg_catalog.fmgr_c_validator(oid)
    FROM (SELECT min(oid) AS oid FROM pg_catalog.pg_proc
        WHERE probin IS NOT NULL AND (oid >= 16384 AND provolatile <> 'v' OR proname = 'plpgsql_call_handler')
            AND pg_catalog.has_language_privilege(prolang, 'usage')
            AND pg_catalog.has_function_privilege(oid, 'execute')
        GROUP BY probin ORDER BY probin OFFSET $1::int LIMIT 1) library)
SELECT l.n > 0, s.name
FROM (SELECT count(*) AS n FROM loaded) l LEFT JOIN LATERAL (
    -- Every backend lists the settings of a preloaded module, so its prefix stands for them.
    SELECT DISTINCT CASE WHEN split_part(name, '.', 1) IN (
            SELECT regexp_split_to_table(setting, '[^A-Za-z0-9_]+') FROM pg_catalog.pg_settings
            WHERE name = 'shared_preload_libraries')
        THEN split_part(name, '.', 1) || '.' ELSE lower(name) END AS name
    FROM pg_catalog.pg_settings
    -- The reference to l makes the library load first.
    WHERE l.n >= 0 AND name ~ '^[A-Za-z0-9_]+[.][A-Za-z0-9_.]+$'
        AND context IN ('user', 'superuser', 'backend', 'superuser-backend')) s ON true
ORDER BY 2
