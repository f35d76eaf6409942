-- What stored expressions and queries refer to. graph.h describes the columns and the letters of
-- the nodes. OIDs below 16384 are built in.
--
-- pg_depend omits what is built in, and pg_get_expr() waits for locks. So the trees are cut at the
-- names of their fields, which have been the same since version 9.
WITH stored(letter, oid, class, id, tree) AS (
    -- The query of a materialized view runs when that is written.
    SELECT CASE WHEN r.ev_type = '1' AND c.relkind = 'v' THEN 'r' ELSE 'w' END, c.oid, r.tableoid, r.oid,
        r.ev_qual::text ||
        -- pg_backend_pid() (2026) does not pin where a query with a column pid compares it with a column
        -- by = (96) or <> (518). pg_postmaster_start_time() (2560) has its other effects, and stands in.
        CASE WHEN r.ev_action::text NOT LIKE '%:funcid 2026 %'
               OR r.ev_action::text NOT LIKE '%"pid"%' THEN r.ev_action::text
             ELSE pg_catalog.regexp_replace(pg_catalog.regexp_replace(r.ev_action::text,
                 '( :opno (?:96|518) [^{}]*[{]VAR [^{}]*[}] [{]FUNCEXPR :funcid) 2026 ', E'\\1 2560 ', 'g'),
                 '( :opno (?:96|518) [^{}]*[{]FUNCEXPR :funcid) 2026 ([^{}]*[}] [{]VAR )', E'\\1 2560 \\2', 'g') END
    FROM pg_catalog.pg_rewrite r JOIN pg_catalog.pg_class c ON c.oid = r.ev_class WHERE c.oid >= 16384
    UNION ALL SELECT 'p', c.oid, p.tableoid, p.oid, pg_catalog.concat(p.polqual, p.polwithcheck)
    FROM pg_catalog.pg_policy p JOIN pg_catalog.pg_class c ON c.oid = p.polrelid AND c.relrowsecurity
    UNION ALL SELECT 'w', adrelid, tableoid, oid, adbin::text FROM pg_catalog.pg_attrdef
    UNION ALL SELECT 'w', tgrelid, tableoid, oid, tgqual::text FROM pg_catalog.pg_trigger
    WHERE tgqual IS NOT NULL
    UNION ALL SELECT CASE WHEN contypid = 0 THEN 'w' ELSE 't' END, greatest(conrelid, contypid),
        tableoid, oid, conbin::text
    FROM pg_catalog.pg_constraint WHERE conbin IS NOT NULL AND oid >= 16384
    UNION ALL SELECT 'd', oid, tableoid, oid, typdefaultbin::text FROM pg_catalog.pg_type
    WHERE typdefaultbin IS NOT NULL AND oid >= 16384
    UNION ALL SELECT 'i', indrelid, 'pg_catalog.pg_class'::regclass::oid, indexrelid,
        pg_catalog.concat(indexprs, indpred)
    FROM pg_catalog.pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL
    UNION ALL SELECT 'i', partrelid, 'pg_catalog.pg_class'::regclass::oid, partrelid, partexprs::text
    FROM pg_catalog.pg_partitioned_table WHERE partexprs IS NOT NULL
    -- prosqlbody came with version 14, hence the way by JSON.
    UNION ALL SELECT 'f', oid, tableoid, oid,
        pg_catalog.concat(proargdefaults, CASE WHEN prosrc = '' THEN pg_catalog.to_jsonb(p) ->> 'prosqlbody' END)
    FROM pg_catalog.pg_proc p WHERE oid >= 16384 AND (prosrc = '' OR proargdefaults IS NOT NULL)
    -- OFFSET makes the server unpack each tree only once.
    OFFSET 0
)
SELECT 'tree' AS kind, pg_catalog.concat(letter, oid) AS node, NULL::text AS name, NULL::text AS parent,
    -- A write to a view goes to its tables. Commands 2 to 5 are UPDATE, INSERT, DELETE and MERGE.
    CASE WHEN letter = 'r' THEN 'view'
         WHEN tree LIKE ANY ('{%:commandType 2 %,%:commandType 3 %,%:commandType 4 %,%:commandType 5 %}')
         THEN 'writes' END AS traits,
    NULL::text AS numbers,
    pg_catalog.concat_ws(' ',
        (SELECT pg_catalog.string_agg(l || pg_catalog.split_part(piece, ' ', 1), ' ')
         FROM (VALUES ('f', ':funcid '), ('r', ':relid '), ('v', '{SQLVALUEFUNCTION :op ')) v(l, field),
             pg_catalog.unnest((pg_catalog.string_to_array(tree, field))[2:]) piece),
        -- A cast of a text with the word now, today, tomorrow or yesterday counts as CURRENT_DATE.
        -- The tree has the text as decimal bytes: the word in any case, between bytes that are no letters.
        CASE WHEN pg_catalog.strpos(tree, '{COERCEVIAIO ') = 0 THEN NULL
             WHEN tree ~ pg_catalog.concat(' ([0-9]|[1-5][0-9]|6[0-4]|91|123) (',
                 '(78|110) (79|111) (87|119)|(84|116) (79|111) (68|100) (65|97) (89|121)|',
                 '(84|116) (79|111) (77|109) (79|111) (82|114) (82|114) (79|111) (87|119)|',
                 '(89|121) (69|101) (83|115) (84|116) (69|101) (82|114) (68|100) (65|97) (89|121)',
                 ') ([]]|([0-9]|[1-5][0-9]|6[0-4]|93|125) )') THEN 'v0' END,
        (SELECT pg_catalog.string_agg(pg_catalog.concat(
             CASE d.refclassid WHEN 'pg_catalog.pg_proc'::regclass THEN 'f'
                               WHEN 'pg_catalog.pg_type'::regclass THEN 't' ELSE 'o' END, d.refobjid), ' ')
         FROM (SELECT refclassid, refobjid FROM pg_catalog.pg_depend
               WHERE classid = class AND objid = id OFFSET 0) d
         WHERE d.refclassid IN ('pg_catalog.pg_proc'::regclass, 'pg_catalog.pg_type'::regclass,
                                'pg_catalog.pg_operator'::regclass))) AS uses,
    -- A call of current_setting() or set_config() comes with its first argument, on a line.
    (SELECT pg_catalog.string_agg(pg_catalog.split_part(piece, '}', 1), pg_catalog.chr(10))
     FROM pg_catalog.unnest((pg_catalog.string_to_array(tree, ':funcid '))[2:]) piece
     WHERE pg_catalog.split_part(piece, ' ', 1) IN ('2077', '3294', '2078')) AS body
FROM stored
