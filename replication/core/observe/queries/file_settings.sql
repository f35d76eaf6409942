-- Returns the settings of the configuration files that are not at their default: the name, a hash of
-- the value, the value unless it is a string, which may hold a password, and whether ALTER SYSTEM set it.
-- pg_settings lacks custom settings and values that wait for a restart, and a role's settings hide its values.
WITH units(unit, factor) AS (VALUES ('', 1), ('B', 1), ('kB', 2 ^ 10), ('MB', 2 ^ 20), ('GB', 2 ^ 30), ('TB', 2 ^ 40),
    ('us', 1), ('ms', 1e3), ('s', 1e6), ('min', 60e6), ('h', 3600e6), ('d', 86400e6)),
files AS (SELECT DISTINCT ON (1) lower(name COLLATE "C") AS name, setting COLLATE "C",
        sourcefile LIKE '%/postgresql.auto.conf' AS altered
    FROM pg_catalog.pg_show_all_file_settings() WHERE name ~ '^[ -~]{1,63}$' ORDER BY 1, seqno DESC)
SELECT f.name, hashtextextended(v.value, 0),
    CASE WHEN s.vartype <> 'string' AND f.setting ~ '^[ -~]+$' THEN f.setting END, f.altered
FROM files f LEFT JOIN pg_catalog.pg_settings s ON lower(s.name COLLATE "C") = f.name,
    regexp_match(f.setting, '^ *(-?[0-9]{1,20}(?:[.][0-9]{0,20})?) *([a-zA-Z]*) *$') given,
    regexp_match(s.unit, '^([0-9]*)(.*)$') base,
    -- One value has many spellings, such as 1GB and 1024MB.
    LATERAL (SELECT coalesce(CASE
        WHEN s.vartype IN ('integer', 'real') AND given[2] = '' THEN given[1]::float8::text
        WHEN s.vartype IN ('integer', 'real') THEN (given[1]::float8 * (SELECT factor FROM units WHERE unit = given[2])
            / (SELECT factor FROM units WHERE unit = base[2]) / coalesce(nullif(base[1], ''), '1')::int)::text
        WHEN s.vartype <> 'string' THEN CASE WHEN f.setting ~* '^(t|true|y|yes|1)$' THEN 'on'
            WHEN f.setting ~* '^(f|false|n|no|0)$' THEN 'off' ELSE lower(f.setting) END
        WHEN f.name = 'datestyle' THEN upper(f.setting)
        WHEN f.name ~ '_libraries$|^search_path$' THEN regexp_replace(f.setting, ' *, *', ', ', 'g')
        END, f.setting) AS value) v
WHERE v.value IS DISTINCT FROM CASE WHEN s.vartype = 'enum' THEN lower(s.boot_val COLLATE "C") ELSE s.boot_val END
ORDER BY 1
