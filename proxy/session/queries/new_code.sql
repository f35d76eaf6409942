-- What has changed since the transaction in `horizon`: functions, their uses by relations and
-- domains, and the custom settings that such functions name and this backend has.
changed AS MATERIALIZED (
    SELECT p.prosrc, p.provolatile,
        l.lanname OPERATOR(pg_catalog.=) ANY ('{sql,plpgsql}') AND p.prosrc OPERATOR(pg_catalog.<>) '' AS is_text
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid OPERATOR(pg_catalog.=) p.prolang, horizon
    WHERE p.oid OPERATOR(pg_catalog.>=) '16384' AND pg_catalog.age(p.xmin) OPERATOR(pg_catalog.<=) horizon.age
)
SELECT DISTINCT 'setting', m[1] FROM changed, pg_catalog.regexp_matches(prosrc,
    '(?:set_config[[:space:]]*[(][[:space:]]*''+|set[[:space:]]+(?:session[[:space:]]+)?)([a-z0-9_]+[.][a-z0-9_.]+)', 'gi') m
WHERE pg_catalog.current_setting(m[1], true) OPERATOR(pg_catalog.<>) ''
UNION ALL
SELECT 'use', p.proname::pg_catalog.text
FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_proc p ON p.oid OPERATOR(pg_catalog.=) d.refobjid, horizon
WHERE d.refclassid OPERATOR(pg_catalog.=) '1255' AND d.refobjid OPERATOR(pg_catalog.>=) '16384'
  AND d.classid OPERATOR(pg_catalog.=) ANY ('{2604,2606,2618,2620,3256}')
  AND pg_catalog.age(d.xmin) OPERATOR(pg_catalog.<=) horizon.age
UNION ALL
SELECT 'body', prosrc FROM changed WHERE is_text
UNION ALL
SELECT DISTINCT 'opaque', '' FROM changed WHERE NOT is_text AND provolatile OPERATOR(pg_catalog.<>) 'i'
