-- Relations, types, operators, and what is true of the whole database. graph.h describes the
-- columns. OIDs below 16384 are built in.
WITH RECURSIVE family(oid, root, root_oid) AS (
    SELECT i.inhrelid, c.relname, c.oid
    FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class c ON c.oid = i.inhparent
    WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_inherits up WHERE up.inhrelid = i.inhparent)
    UNION
    SELECT i.inhrelid, f.root, f.root_oid FROM family f JOIN pg_catalog.pg_inherits i ON i.inhparent = f.oid
),
-- Most types are the row types of plain tables, which run no code and are left out.
wanted(oid) AS MATERIALIZED (
    SELECT oid FROM pg_catalog.pg_type WHERE oid >= 16384 AND typtype <> 'c' AND typarray <> 0
    UNION SELECT c.reltype FROM pg_catalog.pg_class c
        WHERE c.oid IN (SELECT attrelid FROM pg_catalog.pg_attribute WHERE atttypid >= 16384)
    UNION SELECT refobjid FROM pg_catalog.pg_depend
        WHERE classid IN ('pg_catalog.pg_cast'::regclass, 'pg_catalog.pg_operator'::regclass,
                          'pg_catalog.pg_opclass'::regclass)
          AND refclassid = 'pg_catalog.pg_type'::regclass
),
-- These relations and schemas belong to an extension that has functions in C (language 13).
owned AS MATERIALIZED (
    SELECT classid, objid FROM pg_catalog.pg_depend
    WHERE refclassid = 'pg_catalog.pg_extension'::regclass
      AND classid IN ('pg_catalog.pg_class'::regclass, 'pg_catalog.pg_namespace'::regclass)
      AND refobjid = ANY (ARRAY(
          SELECT DISTINCT d.refobjid FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_proc p ON p.oid = d.objid
          WHERE d.refclassid = 'pg_catalog.pg_extension'::regclass AND d.classid = 'pg_catalog.pg_proc'::regclass
            AND p.prolang = 13))
),
-- A table that an extension makes later is no member of it, but lies in its schema. A child there
-- counts as its root does, since the catalogs show who reads it.
packaged(oid) AS MATERIALIZED (
    SELECT objid FROM owned WHERE classid = 'pg_catalog.pg_class'::regclass
    UNION ALL SELECT c.oid FROM owned JOIN pg_catalog.pg_class c ON c.relnamespace = objid
        WHERE classid = 'pg_catalog.pg_namespace'::regclass
          AND NOT EXISTS (SELECT FROM pg_catalog.pg_inherits WHERE inhrelid = c.oid)
),
here AS MATERIALIZED (
    SELECT oid, dattablespace FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database()
)
SELECT 'relation' AS kind, pg_catalog.concat('r', c.oid) AS node,
    -- The views of the standard have names such as "columns", which many statements have too.
    CASE WHEN c.relnamespace = (SELECT oid FROM pg_catalog.pg_namespace WHERE nspname = 'information_schema')
        THEN 'information_schema' ELSE c.relname::text END AS name,
    f.root::text AS parent,
    pg_catalog.concat_ws(' ',
        CASE WHEN c.oid < 16384 THEN 'builtin' END,
        CASE WHEN c.relam NOT IN (0, 2) THEN 'not_heap' END,
        CASE WHEN c.oid IN (SELECT oid FROM packaged) OR f.root_oid IN (SELECT oid FROM packaged)
            THEN 'packaged' END,
        CASE c.relkind WHEN 'S' THEN 'sequence' WHEN 'f' THEN 'foreign' END,
        CASE c.relpersistence WHEN 't' THEN 'temporary' WHEN 'u' THEN 'unlogged' END) AS traits,
    -- pg_relation_filenode() ignores the snapshot, so it serves only where pg_class names no file.
    CASE WHEN c.relkind IN ('r', 'm') THEN pg_catalog.concat_ws(' ',
        coalesce(nullif(c.relfilenode, 0), pg_catalog.pg_relation_filenode(c.oid), 0),
        coalesce(nullif(c.reltablespace, 0), (SELECT dattablespace FROM here)),
        (SELECT coalesce(nullif(t.relfilenode, 0), pg_catalog.pg_relation_filenode(t.oid))
         FROM pg_catalog.pg_class t WHERE t.oid = c.reltoastrelid AND c.reltoastrelid <> 0)) END AS numbers,
    CASE WHEN w.oid IS NOT NULL THEN pg_catalog.concat('t', w.oid) END AS uses,
    NULL::text AS body
FROM pg_catalog.pg_class c
LEFT JOIN family f ON f.oid = c.oid
LEFT JOIN wanted w ON w.oid = c.reltype
WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S')

UNION ALL
SELECT 'type', pg_catalog.concat('t', t.oid), t.typname::text, NULL, NULL, NULL,
    pg_catalog.concat('t', t.typelem, ' t', t.typbasetype, ' f', t.typinput::oid, ' f', t.typoutput::oid,
        ' f', t.typreceive::oid, ' f', t.typsend::oid, ' f', t.typmodin::oid, ' f', t.typmodout::oid),
    NULL
FROM pg_catalog.pg_type t
WHERE t.oid IN (SELECT pg_catalog.unnest(ARRAY[oid, typarray]) FROM pg_catalog.pg_type JOIN wanted USING (oid))

-- GROUP BY and IN use a comparison without showing it, so edges.sql makes it a part of its types.
UNION ALL
SELECT 'operator', pg_catalog.concat('o', oid),
    CASE WHEN oprname NOT IN ('=', '<>', '<', '>', '<=', '>=') OR oprleft < 16384 OR oprright < 16384
        THEN oprname::text END,
    NULL, NULL, NULL,
    pg_catalog.concat('f', oprcode::oid, ' t', oprleft, ' t', oprright, ' t', oprresult), NULL
FROM pg_catalog.pg_operator
WHERE oid >= 16384

-- A library may define settings that begin with its name, or with that of its index method.
UNION ALL
SELECT 'module', NULL, name, NULL, NULL, NULL, NULL, NULL
FROM (SELECT amname::text FROM pg_catalog.pg_am WHERE oid >= 16384
      UNION SELECT probin FROM pg_catalog.pg_proc
          WHERE probin IS NOT NULL AND (oid >= 16384 OR proname = 'plpgsql_call_handler')) m(name)

UNION ALL
SELECT 'database', pg_catalog.concat('D', (SELECT oid FROM here)), NULL,
    CASE WHEN pg_catalog.current_setting('tanist.no_positions', true) = 'on' THEN NULL
         WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn()
         ELSE pg_catalog.pg_current_wal_insert_lsn() END::text,
    pg_catalog.concat_ws(' ',
        CASE WHEN pg_catalog.age(pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::xid) <= 0
            THEN 'idle' END,
        CASE WHEN pg_catalog.pg_client_encoding() <> 'UTF8' AND pg_catalog.getdatabaseencoding() <> 'SQL_ASCII'
            THEN 'unconverted' END,
        CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_type <> '1' AND ev_class >= 16384
                          AND ev_action::text LIKE '%:commandType 1 %') THEN 'rules'
             -- A deferred trigger may reach code that asks for the query. 817 is current_query().
             WHEN NOT EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgdeferrable AND NOT tgisinternal) THEN NULL
             WHEN EXISTS (SELECT FROM pg_catalog.pg_proc p WHERE oid >= 16384
                          AND pg_catalog.lower(p::text COLLATE pg_catalog."C") LIKE ANY (
                              '{%current_query%, %pg_stat_activity%, %pg_stat_get_%activity%, "%:funcid 817 %"}'))
               OR EXISTS (SELECT FROM pg_catalog.pg_attrdef WHERE adbin::text LIKE '%:funcid 817 %')
               OR EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_class >= 16384
                          AND ev_action::text LIKE '%:funcid 817 %')
               OR EXISTS (SELECT FROM pg_catalog.pg_trigger JOIN pg_catalog.pg_proc p ON p.oid = tgfoid
                          WHERE tgdeferrable AND probin IS NOT NULL) THEN 'rules' END,
        CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_sequence WHERE seqcache > 1) THEN 'cached' END,
        CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_proc WHERE proacl IS NOT NULL AND proname IN (
            'pg_lock_status', 'pg_backend_pid', 'pg_index_has_property', 'pg_current_snapshot',
            'pg_get_indexdef', 'pg_identify_object', 'pg_relation_filenode', 'pg_partition_root', 'pg_snapshot_xmin',
            'pg_is_in_recovery', 'has_schema_privilege', 'to_regclass', 'to_regnamespace', 'hashtextextended')
                          AND NOT pg_catalog.has_function_privilege('public', oid, 'EXECUTE'))
               OR EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid IN (1259, 2610, 2611, 2618)
                          AND NOT pg_catalog.has_table_privilege('public', oid, 'SELECT')) THEN 'hidden_locks' END,
        CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_proc WHERE proacl IS NOT NULL AND proname IN (
            'pg_current_snapshot', 'pg_current_wal_insert_lsn', 'pg_current_xact_id_if_assigned',
            'current_setting', 'texteq', 'pg_conf_load_time', 'timestamptz_send', 'encode'))
             OR EXISTS (SELECT FROM pg_catalog.pg_depend WHERE refclassid = 'pg_catalog.pg_class'::regclass
                        AND refobjid >= 16384 AND refobjsubid BETWEEN -5 AND -3) THEN 'no_gate' END),
    pg_catalog.current_setting('server_version_num'), NULL,
    CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_current_snapshot()::text END
