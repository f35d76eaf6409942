/* The query that tells how the relations and functions of a database depend on each other. */
#include "table_map.h"

/* OIDs from 16384 on are those of users and extensions. PostgreSQL's own catalogs change by DDL only, which concerns every read.
 * pg_depend has all that a view, rule, policy, trigger, default, constraint or BEGIN ATOMIC body uses. Other bodies are text,
 * and are returned as such. */
/* clang-format off */
const char table_map_sql[] =
    "WITH RECURSIVE rel AS MATERIALIZED (SELECT oid, relname::text AS name, relkind FROM pg_catalog.pg_class"
    " WHERE oid >= 16384 AND relkind IN ('r', 'p', 'v', 'm', 'f') AND relpersistence <> 't'),"
    " fn AS MATERIALIZED (SELECT p.oid, p.proname || '(' AS name, p.provolatile, p.prosrc, p.proargtypes[0] AS first, l.lanname"
    " FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = p.prolang WHERE p.oid >= 16384),"
    " dep AS MATERIALIZED (SELECT DISTINCT d.classid, d.objid, o.name, o.class = 'pg_catalog.pg_proc'::regclass AS is_function, o.reads"
    " FROM pg_catalog.pg_depend d JOIN (SELECT 'pg_catalog.pg_class'::regclass, oid, name, false FROM rel"
    " UNION ALL SELECT 'pg_catalog.pg_proc'::regclass, oid, name, provolatile <> 'i' AND lanname <> 'c' FROM fn) o(class, oid, name, reads)"
    " ON o.class = d.refclassid AND o.oid = d.refobjid WHERE d.deptype = 'n'),"
    " tree(oid, root) AS (SELECT inhrelid, inhparent FROM pg_catalog.pg_inherits i"
    " WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_inherits up WHERE up.inhrelid = i.inhparent)"
    " UNION SELECT i.inhrelid, t.root FROM tree t JOIN pg_catalog.pg_inherits i ON i.inhparent = t.oid),"
    " rules AS MATERIALIZED (SELECT r.name AS owner, d.name, d.is_function, w.ev_type = '1' AS selects, r.relkind"
    " FROM dep d JOIN pg_catalog.pg_rewrite w ON w.oid = d.objid JOIN rel r ON r.oid = w.ev_class"
    " WHERE d.classid = 'pg_catalog.pg_rewrite'::regclass)"
    /* Relations; partitions and children stand for their root. */
    " SELECT 't', r.name, coalesce(top.name, r.name) FROM rel r LEFT JOIN tree t USING (oid) LEFT JOIN rel top ON top.oid = t.root"
    " UNION ALL SELECT 'w', p.name, c.name FROM pg_catalog.pg_inherits i JOIN rel p ON p.oid = i.inhparent JOIN rel c ON c.oid = i.inhrelid"
    /* Views and rules. A materialized view holds data of its own. */
    " UNION ALL SELECT 'u', owner, name FROM rules WHERE selects AND relkind = 'v'"
    " UNION ALL SELECT 'w', owner, name FROM rules WHERE relkind <> 'm' OR is_function"
    /* Policies. */
    " UNION ALL SELECT 'u', r.name, d.name FROM dep d JOIN pg_catalog.pg_policy p ON p.oid = d.objid JOIN rel r ON r.oid = p.polrelid"
    " WHERE d.classid = 'pg_catalog.pg_policy'::regclass"
    /* Triggers, defaults and checks. */
    " UNION ALL SELECT 'w', r.name, d.name FROM (SELECT tableoid, oid, tgrelid FROM pg_catalog.pg_trigger"
    " UNION ALL SELECT tableoid, oid, adrelid FROM pg_catalog.pg_attrdef UNION ALL SELECT tableoid, oid, conrelid FROM pg_catalog.pg_constraint)"
    " o(class, oid, rel) JOIN dep d ON d.classid = o.class AND d.objid = o.oid AND d.is_function JOIN rel r ON r.oid = o.rel"
    /* Foreign keys that cascade, or set NULL or the default. */
    " UNION ALL SELECT 'w', p.name, c.name FROM pg_catalog.pg_constraint k JOIN rel p ON p.oid = k.confrelid JOIN rel c ON c.oid = k.conrelid"
    " WHERE k.contype = 'f' AND (k.confdeltype IN ('c', 'n', 'd') OR k.confupdtype IN ('c', 'n', 'd'))"
    /* Parsed bodies, and the parts of aggregates. */
    " UNION ALL SELECT k, f.name, d.name FROM dep d JOIN fn f ON f.oid = d.objid, pg_catalog.unnest(ARRAY['u', 'm']) k"
    " WHERE d.classid = 'pg_catalog.pg_proc'::regclass AND (k = 'u' OR f.provolatile = 'v')"
    /* A function of a row can be called as a column. */
    " UNION ALL SELECT 'u', pg_catalog.rtrim(f.name, '('), f.name FROM fn f JOIN pg_catalog.pg_type t ON t.oid = f.first"
    " WHERE t.typtype = 'c' AND f.provolatile = 's'"
    /* Operators, casts, types and domains call functions that no text names. */
    " UNION ALL SELECT 'h', '', d.name FROM dep d WHERE d.reads AND (d.classid IN ('pg_catalog.pg_operator'::regclass,"
    " 'pg_catalog.pg_cast'::regclass, 'pg_catalog.pg_type'::regclass) OR d.classid = 'pg_catalog.pg_constraint'::regclass"
    " AND d.objid IN (SELECT oid FROM pg_catalog.pg_constraint WHERE contypid <> 0))"
    /* Bodies. */
    " UNION ALL SELECT CASE WHEN provolatile = 'v' THEN pg_catalog.upper(pg_catalog.left(lanname, 1)) ELSE pg_catalog.left(lanname, 1) END,"
    " name, prosrc FROM fn WHERE lanname IN ('sql', 'plpgsql')"
    /* Code that cannot be read, but for what is common in defaults and triggers; and PostgreSQL's own that runs SQL. */
    " UNION ALL SELECT CASE WHEN provolatile = 'v' THEN 'A' ELSE 'a' END, name, '' FROM fn"
    " WHERE lanname NOT IN ('sql', 'plpgsql', 'internal') AND provolatile <> 'i' AND NOT (lanname = 'c'"
    " AND name ~ '^(uuid_generate_|gen_random_|gen_salt|pgp_|moddatetime|insert_username|autoinc|unaccent)')"
    " UNION ALL SELECT CASE WHEN provolatile = 'v' THEN 'A' ELSE 'a' END, proname || '(', '' FROM pg_catalog.pg_proc"
    " WHERE oid < 16384 AND (proname ~ '_to_xml' OR proname IN ('ts_stat', 'ts_rewrite'))";
/* clang-format on */
