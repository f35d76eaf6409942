-- The same as defaults.sql for all other settings that a session can set. asked.custom has the names
-- of custom settings. asked.modules has those of modules, and the prefixes of preloaded modules.
-- The search_path must be pg_catalog.
, defined AS MATERIALIZED (
    SELECT lower(name) AS name, source, setting, boot_val FROM pg_show_all_settings()
    WHERE context IN ('user', 'superuser', 'backend', 'superuser-backend'))
-- A built-in default is left out, so a setting that only a later minor version has makes no difference.
SELECT name, hashtextextended(setting, 0), 0, 0 FROM defined
WHERE strpos(name, '.') = 0 AND source <> 'session' AND setting <> coalesce(boot_val, '')
UNION ALL
SELECT n, hashtextextended(v, 0), 0, 0 FROM asked, unnest(custom) n, current_setting(n, true) v WHERE v <> ''
UNION ALL
-- A backend shows a module's setting as it was written until it loads the module, and then with six digits.
SELECT n, hashtextextended(CASE
    WHEN v ~ '^ *[+]?([0-9]{1,9}[.]?|[0-9]{0,9}[.][0-9]{1,20})([eE][-+]?0?[0-9])? *$' THEN v::float4::numeric::text
    WHEN v IN ('on', 'true', 'yes') THEN '1' WHEN v IN ('off', 'false', 'no') THEN '0'
    ELSE v END, 0), 0, 0
FROM (SELECT name FROM defined, asked
        WHERE source <> 'default' AND (name = ANY (modules) OR split_part(name, '.', 1) || '.' = ANY (modules))
    -- A loaded module may hide a setting from this role, and asking for that one is an error.
    UNION ALL SELECT m FROM asked, unnest(modules) m
        WHERE right(m, 1) <> '.' AND split_part(m, '.', 1) NOT IN (
            SELECT split_part(name, '.', 1) FROM defined WHERE strpos(name, '.') > 0)) a(n),
    lower(current_setting(n, true)) v
WHERE v <> ''
UNION ALL
-- The last row shows that none is missing.
SELECT 'pg_settings', 1, 0, 0
