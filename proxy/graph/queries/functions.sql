-- Every function, with the types of its signature and the text of its body. graph.h describes the
-- columns. OIDs below 16384 are built in.
WITH member AS MATERIALIZED (
    SELECT d.objid AS oid, d.refobjid AS extension, e.extname
    FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_extension e ON e.oid = d.refobjid
    WHERE d.classid = 'pg_catalog.pg_proc'::regclass
      AND d.refclassid = 'pg_catalog.pg_extension'::regclass AND d.deptype = 'e'
)
SELECT 'function' AS kind, pg_catalog.concat('f', p.oid) AS node, p.proname::text AS name,
    s.nspname::text AS parent,
    pg_catalog.concat_ws(' ',
        -- A function with an argument of type internal cannot be called from SQL. PostgreSQL
        -- ignores its volatility, so extensions leave it at the default.
        CASE WHEN 'pg_catalog.internal'::regtype = ANY (p.proargtypes) THEN NULL
             WHEN l.lanname = 'c' AND p.prosrc = 'pg_random_uuid' THEN NULL
             WHEN p.prokind = 'a' THEN 'aggregate'
             WHEN p.provolatile = 'v' THEN 'volatile'
             WHEN p.provolatile = 'i' THEN 'immutable' END,
        CASE WHEN l.lanname IN ('sql', 'plpgsql', 'c', 'internal') THEN l.lanname END,
        CASE WHEN p.provariadic <> 0 THEN 'variadic' END,
        CASE WHEN m.extension IS NOT NULL OR p.probin IN
            (SELECT probin FROM pg_catalog.pg_proc JOIN member USING (oid)) THEN 'packaged' END,
        CASE WHEN t.typtype IN ('c', 'p') AND p.pronargs - p.pronargdefaults <= 1
            AND p.oid NOT IN (SELECT castfunc FROM pg_catalog.pg_cast) THEN 'column' END,
        CASE WHEN t.typtype IN ('b', 'c') AND t.typcategory <> 'A' AND t.oid NOT IN
            (SELECT casttarget FROM pg_catalog.pg_cast WHERE castcontext = 'i') THEN 'typed' END,
        CASE WHEN p.prorettype = ANY ('{trigger,event_trigger,language_handler,fdw_handler}'::regtype[])
            OR p.oid IN (SELECT lanvalidator FROM pg_catalog.pg_language) THEN 'handler' END,
        'language:' || pg_catalog.replace(l.lanname, ' ', '_'),
        'extension:' || pg_catalog.replace(m.extname, ' ', '_'),
        -- Dynamic SQL is judged by the types of its arguments, which have a number and may have a name.
        CASE WHEN l.lanname = 'plpgsql' AND pg_catalog.lower(p.prosrc COLLATE pg_catalog."C") LIKE '%execute%' THEN
            (SELECT 'arguments:' || pg_catalog.string_agg(pg_catalog.concat(a.name, ',', y.typname), ',')
             FROM pg_catalog.unnest(coalesce(p.proallargtypes, p.proargtypes::oid[])) WITH ORDINALITY x(type, n)
             JOIN pg_catalog.pg_type y ON y.oid = x.type AND y.oid < 16384,
             pg_catalog.unnest(ARRAY[pg_catalog.concat('$', x.n), p.proargnames[x.n]]) a(name)
             WHERE a.name COLLATE pg_catalog."C" ~ '^[$A-Za-z0-9_]+$') END
    ) AS traits,
    pg_catalog.concat_ws(' ', p.pronargs - p.pronargdefaults, p.pronargs,
        coalesce(m.extension, 0), t.oid) AS numbers,
    (SELECT pg_catalog.string_agg(pg_catalog.concat('t', x), ' ')
     FROM pg_catalog.unnest(coalesce(p.proallargtypes, p.proargtypes::oid[]) || p.prorettype) x
     WHERE x >= 16384) AS uses,
    CASE WHEN l.lanname NOT IN ('c', 'internal') THEN p.prosrc END AS body
FROM pg_catalog.pg_proc p
JOIN pg_catalog.pg_namespace s ON s.oid = p.pronamespace
JOIN pg_catalog.pg_language l ON l.oid = p.prolang
LEFT JOIN pg_catalog.pg_type t ON t.oid = p.proargtypes[0]
LEFT JOIN member m ON m.oid = p.oid
WHERE p.oid >= 16384

UNION ALL
SELECT 'function', pg_catalog.concat('f', p.oid), p.proname::text, s.nspname::text,
    pg_catalog.concat_ws(' ', 'builtin',
        CASE WHEN p.prokind = 'a' THEN 'aggregate' WHEN p.provolatile = 'v' THEN 'volatile'
             WHEN p.provolatile = 'i' THEN 'immutable' END,
        CASE WHEN p.provariadic <> 0 THEN 'variadic' END),
    pg_catalog.concat_ws(' ', p.pronargs - p.pronargdefaults, p.pronargs), NULL, NULL
FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace s ON s.oid = p.pronamespace
WHERE p.oid < 16384

-- The SET clauses of functions.
UNION ALL
SELECT 'clause', pg_catalog.concat('f', p.oid), pg_catalog.split_part(c, '=', 1),
    NULL, NULL, NULL, NULL, NULL
FROM pg_catalog.pg_proc p, pg_catalog.unnest(p.proconfig) c
WHERE p.oid >= 16384 AND p.proconfig IS NOT NULL
