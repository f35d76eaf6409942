/* The queries of catalog.h, for PostgreSQL 12 and later.
 *
 * The main query builds a graph of what can run what: functions, relations, types and operators are its nodes, by OID, and a write
 * to a relation is a node of its own, the negative OID. A property spreads along the edges only, so an object does not affect
 * statements that cannot reach it. OIDs from 16384 on are not built in. pg_depend omits uses of built-in functions, so stored trees
 * are searched; ':' and the letters behind it are names of node fields, which have been the same since version 9. */
#include "replication/base/attrs.h"
#include "catalog.h"
#include "catalog_names.h"
#include "proxy/core/raw_name.h"

/* The formatter would move the pieces of these strings at every run. */
/* clang-format off */

/* A word in the body of a function. Of a name with other characters in it, the first word is compared. */
#define WORD "[^][(){}[:space:]\"'',;.:=<>+*/%^&|~!?@#`-]+"
#define FIRST_WORD(name) "pg_catalog.substring(" name "::text, '" WORD "')::name"
#define CUSTOM_NAME "[[:alnum:]_$]+(?:[.][[:alnum:]_$]+)+"
/* The two functions current_setting. */
#define CURRENT_SETTING "2077, 3294"
/* A text constant in a stored tree is a list of bytes, behind four of its length. */
#define TREE_TEXT ":constvalue [0-9]+ \\[ (?:-?[0-9]+ ){4}((?:(?:[3-9][0-9]|1[01][0-9]|12[0-6]) )+)\\]"
#define TEXT_OF(bytes) \
    "(SELECT pg_catalog.lower(pg_catalog.string_agg(pg_catalog.chr(b::int), '' ORDER BY at))" \
    " FROM pg_catalog.unnest(pg_catalog.string_to_array(pg_catalog.btrim(" bytes "), ' ')) WITH ORDINALITY x(b, at))"
/* A comparison of two user-defined types. GROUP BY and IN use it without showing it, so it counts as a part of the types. */
#define COMPARES "(o.oprname IN ('=', '<>', '<', '>', '<=', '>=') AND o.oprleft >= 16384 AND o.oprright >= 16384)"

/* Every function with what it is made of. prosqlbody came with version 14, hence the way by JSON. A function with an argument of
 * type internal supports an index, an aggregate or the planner and cannot be called from SQL. PostgreSQL ignores its volatility,
 * so extensions leave it at the default, VOLATILE. pgcrypto has a copy of gen_random_uuid(). An extension's word that a function is
 * IMMUTABLE is trusted: its body is matched by names only, and would inherit from every overload of what it calls. */
static const char sql_functions[] =
    "fn AS MATERIALIZED (SELECT p.oid, p.proname::text AS name, p.pronamespace, p.prokind, v.provolatile, p.prosrc, p.proargtypes,"
    " p.prorettype, p.proallargtypes, p.pronargs AS most, p.pronargs - p.pronargdefaults AS least, p.prokind = 'a' OR p.provariadic <> 0 AS more,"
    " l.lanname, p.probin, d.refobjid AS extension, p.oid IN (SELECT castfunc FROM pg_catalog.pg_cast) AS casts,"
    " d.refobjid IS NOT NULL AND p.provolatile = 'i' AS trusted,"
    " CASE WHEN p.oid < 16384 THEN p.proname ELSE " FIRST_WORD("p.proname") " END AS word,"
    " CASE WHEN p.prosrc = '' THEN pg_catalog.to_jsonb(p) ->> 'prosqlbody' END AS tree,"
    " p.prokind = 'p' OR v.provolatile = 'v' AND p.prokind <> 'a' AND NOT (p.oid < 16384 AND p.proname IN (SELECT name FROM harmless))"
    " AND NOT (l.lanname = 'c' AND p.prosrc = 'pg_random_uuid') AS vol"
    " FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = p.prolang"
    " LEFT JOIN pg_catalog.pg_depend d ON d.objid = p.oid AND d.classid = 'pg_catalog.pg_proc'::regclass"
    " AND d.refclassid = 'pg_catalog.pg_extension'::regclass AND d.deptype = 'e',"
    " LATERAL (SELECT CASE WHEN p.oid >= 16384 AND 'pg_catalog.internal'::regtype = ANY (p.proargtypes) THEN 's' ELSE p.provolatile END)"
    " v(provolatile)),"
    /* Words in the bodies that we can read, as they stand and folded. */
    " word AS MATERIALIZED (SELECT DISTINCT f.oid AS over, f.extension, f.provolatile = 'v' AS writes, n::name AS name, m[2] <> '' AS call"
    " FROM fn f, pg_catalog.regexp_matches(f.prosrc, '(" WORD ")\"?[[:space:]]*([(]?)', 'g') m,"
    " pg_catalog.unnest(ARRAY[m[1], pg_catalog.lower(m[1])]) n"
    " WHERE f.oid >= 16384 AND f.lanname IN ('sql', 'plpgsql') AND NOT f.trusted),";

/* The stored trees and what they refer to. Their owners are functions (f), reads of relations (r), writes (w), and the constraints
 * (t) and defaults (d) of domains. A materialized view is data. */
static const char sql_trees[] =
    " tree(owner, what, body) AS NOT MATERIALIZED (SELECT oid::int8, 'f', tree FROM fn WHERE tree IS NOT NULL"
    " UNION ALL SELECT r.ev_class::int8, 'r', r.ev_action::text FROM pg_catalog.pg_rewrite r JOIN pg_catalog.pg_class c ON c.oid = r.ev_class"
    " WHERE r.ev_type = '1' AND c.relkind = 'v' AND c.oid >= 16384"
    " UNION ALL SELECT l.polrelid::int8, 'r', pg_catalog.concat(l.polqual::text, l.polwithcheck::text)"
    " FROM pg_catalog.pg_policy l JOIN pg_catalog.pg_class c ON c.oid = l.polrelid AND c.relrowsecurity"
    " UNION ALL SELECT -ev_class::int8, 'w', pg_catalog.concat(ev_qual::text, ev_action::text) FROM pg_catalog.pg_rewrite"
    " WHERE ev_type <> '1' AND ev_class >= 16384"
    " UNION ALL SELECT -adrelid::int8, 'w', adbin::text FROM pg_catalog.pg_attrdef"
    " UNION ALL SELECT -tgrelid::int8, 'w', tgqual::text FROM pg_catalog.pg_trigger WHERE tgqual IS NOT NULL"
    " UNION ALL SELECT contypid::int8 - conrelid::int8, CASE contypid WHEN 0 THEN 'w' ELSE 't' END, conbin::text"
    " FROM pg_catalog.pg_constraint WHERE conbin IS NOT NULL"
    " UNION ALL SELECT oid::int8, 'd', typdefaultbin::text FROM pg_catalog.pg_type WHERE typdefaultbin IS NOT NULL),"
    " refs AS MATERIALIZED (SELECT DISTINCT t.owner, t.what, CASE WHEN m[1] = 'relid' THEN 'rel' WHEN m[1] LIKE '%type' THEN 'type' ELSE 'call' END AS kind,"
    " m[2]::oid AS ref FROM tree t,"
    " pg_catalog.regexp_matches(t.body, ':(funcid|aggfnoid|winfnoid|opfuncid|relid|resulttype|consttype) ([0-9]+)', 'g') m),";

/* What calls what: by name in a text, by OID in a parsed body or an aggregate. A name without a parenthesis may be a call as well
 * (t.name), but that of a cast function means the type. A name that an extension defines, itself or by those that it requires, does
 * not mean the function of an unrelated extension in its bodies. */
static const char sql_calls_between[] =
    " sees(extension, other) AS (SELECT oid, oid FROM pg_catalog.pg_extension"
    " UNION SELECT s.extension, d.refobjid FROM sees s JOIN pg_catalog.pg_depend d ON d.objid = s.other"
    " AND d.classid = 'pg_catalog.pg_extension'::regclass AND d.refclassid = d.classid),"
    " unrelated(extension, fn) AS MATERIALIZED (SELECT s.extension, g.oid FROM sees s JOIN fn f ON f.extension = s.other"
    " JOIN fn g ON g.name = f.name AND g.extension <> f.extension EXCEPT SELECT s.extension, f.oid FROM sees s JOIN fn f ON f.extension = s.other),"
    " edge AS MATERIALIZED (SELECT w.over, g.oid AS under, w.call FROM word w JOIN fn g ON g.word = w.name"
    " WHERE (g.vol OR g.oid >= 16384 OR g.name IN (SELECT name FROM node)) AND (w.call OR NOT g.casts)"
    " AND NOT EXISTS (SELECT FROM unrelated u WHERE u.extension = w.extension AND u.fn = g.oid)"
    " UNION ALL SELECT owner::oid, ref, true FROM refs WHERE what = 'f' AND kind = 'call'"
    " UNION ALL SELECT a.aggfnoid::oid, x, true FROM pg_catalog.pg_aggregate a, pg_catalog.unnest(ARRAY[a.aggtransfn, a.aggfinalfn,"
    " a.aggcombinefn, a.aggmtransfn, a.aggminvtransfn, a.aggmfinalfn]::oid[]) x WHERE x <> 0),";

/* The calls of current_setting(), with the name if it is a constant. A custom setting is `configured` if this connection has a value
 * that no ALTER DATABASE gave it: the value comes from a file of the node or from a module, and other nodes may have another. Unknown
 * (NULL) to a role that may not read all settings, for which the question could be an error. */
static const char sql_asked[] =
    " asked(owner, what, name) AS MATERIALIZED (SELECT f.oid::int8, 'f', pg_catalog.lower(m[1]) FROM fn f, pg_catalog.regexp_matches(f.prosrc,"
    " '\\mcurrent_setting\\M(?:\"?[[:space:]]*[(][[:space:]]*''([[:alnum:]_$.]+)''[[:space:]]*[,):])?', 'gi') m"
    " WHERE f.oid >= 16384 AND f.lanname NOT IN ('c', 'internal')"
    " UNION SELECT t.owner, t.what, " TEXT_OF("m[1]") " FROM tree t,"
    " pg_catalog.regexp_matches(t.body, ':funcid (?:2077|3294) [^{]*(?:[{]CONST [^[{}]*" TREE_TEXT ")?', 'g') m"
    " WHERE t.owner IN (SELECT owner FROM refs WHERE kind = 'call' AND ref IN (" CURRENT_SETTING "))),"
    " custom(name, configured) AS MATERIALIZED (SELECT a.name, CASE WHEN a.name IN (SELECT pg_catalog.lower(pg_catalog.split_part(v, '=', 1))"
    " FROM pg_catalog.pg_db_role_setting s LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase, pg_catalog.unnest(s.setconfig) v"
    " WHERE s.setrole = 0 AND (s.setdatabase = 0 OR d.datname = pg_catalog.current_database())) THEN false"
    " WHEN pg_catalog.pg_has_role('pg_read_all_settings', 'usage') THEN pg_catalog.current_setting(a.name, true) IS NOT NULL END"
    " FROM (SELECT DISTINCT name FROM asked WHERE name ~ '^" CUSTOM_NAME "$') a),";

/* Volatile functions, whatever they say: they call what is, or ask for a custom setting of the node. And those that pin a session. */
static const char sql_volatile[] =
    " vol(oid) AS (SELECT oid FROM fn WHERE vol"
    " UNION SELECT a.owner::oid FROM asked a JOIN custom c USING (name) WHERE a.what = 'f' AND c.configured"
    " UNION SELECT e.over FROM vol v JOIN edge e ON e.under = v.oid WHERE e.call),"
    " pins(oid) AS (SELECT oid FROM fn WHERE name IN (SELECT name FROM pinning)"
    " UNION SELECT e.over FROM pins p JOIN edge e ON e.under = p.oid WHERE e.call),"
    " nodal AS MATERIALIZED (SELECT oid FROM vol UNION SELECT oid FROM pins UNION SELECT oid FROM fn WHERE name IN (SELECT name FROM node)"
    " OR pg_catalog.left(name, 3) IN ('pg_', 'lo_', 'dbl') AND name ~ (SELECT names FROM prefixes)),";

/* What a value of a type can run without a call in the text: input and output, casts, constraints of domains, comparisons and
 * support functions. A cast needs a value of its source, so it is counted for the target only if the source is built in.
 * Types are bad if one of these is volatile, or if they are made of bad ones. */
static const char sql_types[] =
    " typefn(type, fn) AS MATERIALIZED (SELECT t.oid, x FROM pg_catalog.pg_type t, pg_catalog.unnest(ARRAY[t.typinput, t.typoutput,"
    " t.typreceive, t.typsend, t.typmodin, t.typmodout]::oid[]) x WHERE t.oid >= 16384 AND x >= 16384"
    " UNION ALL SELECT CASE WHEN castsource >= 16384 THEN castsource ELSE casttarget END, castfunc FROM pg_catalog.pg_cast WHERE oid >= 16384"
    " UNION ALL SELECT owner::oid, ref FROM refs WHERE what = 't' AND kind = 'call'"
    " UNION ALL SELECT t, a.amproc FROM pg_catalog.pg_amproc a, pg_catalog.unnest(ARRAY[a.amproclefttype, a.amprocrighttype]) t WHERE a.oid >= 16384"
    " UNION ALL SELECT t, o.oprcode FROM pg_catalog.pg_operator o, pg_catalog.unnest(ARRAY[o.oprleft, o.oprright]) t WHERE " COMPARES "),"
    " made(over, under) AS MATERIALIZED (SELECT t.oid, t.typelem FROM pg_catalog.pg_type t WHERE t.typelem >= 16384"
    " UNION ALL SELECT t.oid, t.typbasetype FROM pg_catalog.pg_type t WHERE t.typbasetype >= 16384"
    " UNION ALL SELECT r.rngtypid, r.rngsubtype FROM pg_catalog.pg_range r"
    " UNION ALL SELECT (pg_catalog.to_jsonb(r) ->> 'rngmultitypid')::oid, r.rngsubtype FROM pg_catalog.pg_range r"
    " UNION ALL SELECT c.reltype, a.atttypid FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid"
    " WHERE a.atttypid >= 16384 AND c.reltype <> 0),"
    " signature(fn, type) AS MATERIALIZED (SELECT DISTINCT f.oid, t FROM fn f, pg_catalog.unnest(f.proargtypes::oid[] || f.prorettype ||"
    " coalesce(f.proallargtypes, '{}')) t WHERE f.oid >= 16384),"
    " badtype(oid) AS (SELECT t.type FROM typefn t JOIN vol ON vol.oid = t.fn UNION SELECT d.over FROM badtype b JOIN made d ON d.under = b.oid),"
    " handles(oid) AS MATERIALIZED (SELECT DISTINCT s.fn FROM signature s JOIN badtype b ON b.oid = s.type),"
    /* The other operators, with their functions and types. */
    " op(name, part) AS MATERIALIZED (SELECT DISTINCT o.oprname::text, x FROM pg_catalog.pg_operator o,"
    " pg_catalog.unnest(ARRAY[o.oprcode, o.oprleft, o.oprright, o.oprresult]::oid[]) x WHERE o.oid >= 16384 AND NOT " COMPARES "),";

/* Relations for the primary: those that a replica has not (temporary, unlogged), has otherwise (sequences, logged ahead of their use)
 * or reaches elsewhere (foreign); views and tables with policies that call a volatile or node-local function, or ask for a setting
 * that may differ between the nodes; those with columns of bad types; and the views, policies and parents over all of these. */
static const char sql_relations[] =
    " over AS MATERIALIZED (SELECT owner::oid AS over, ref AS under FROM refs WHERE what = 'r' AND kind = 'rel'"
    " UNION SELECT inhparent, inhrelid FROM pg_catalog.pg_inherits),"
    " bad(oid) AS (SELECT c.oid FROM pg_catalog.pg_class c WHERE c.relkind IN ('f', 'S') OR (c.relkind IN ('r', 'p', 'v', 'm') AND c.relpersistence <> 'p')"
    " OR c.oid < 16384 AND c.relkind = 'v' AND (c.relname IN (SELECT name FROM shows) OR c.relname::text ~ (SELECT names FROM prefixes))"
    " UNION SELECT owner::oid FROM refs WHERE what = 'r' AND kind = 'call' AND ref IN (SELECT oid FROM nodal) AND ref NOT IN (" CURRENT_SETTING ")"
    " UNION SELECT a.owner::oid FROM asked a LEFT JOIN custom c USING (name) WHERE a.what = 'r' AND c.configured IS NOT FALSE"
    " UNION SELECT owner::oid FROM refs WHERE what = 'r' AND kind = 'type' AND ref IN (SELECT oid FROM badtype)"
    " UNION SELECT a.attrelid FROM pg_catalog.pg_attribute a JOIN badtype b ON b.oid = a.atttypid"
    " UNION SELECT o.over FROM bad JOIN over o ON o.under = bad.oid),";

/* The whole graph. Only a volatile function can write. A write reaches the triggers of its relation, the relations below a view
 * or a parent, those that rules name, and those whose foreign keys refer to it (TRUNCATE cascades along all of them). */
static const char sql_uses[] =
    " uses(over, under) AS MATERIALIZED (SELECT over::int8, under::int8 FROM (SELECT over, under FROM edge"
    " UNION ALL SELECT over, under FROM over UNION ALL SELECT over, under FROM made UNION ALL SELECT type, fn FROM typefn"
    " UNION ALL SELECT fn, type FROM signature WHERE type >= 16384"
    " UNION ALL SELECT oid, reltype FROM pg_catalog.pg_class WHERE oid >= 16384 AND reltype <> 0"
    " UNION ALL SELECT w.over, t.oid FROM word w JOIN pg_catalog.pg_type t ON " FIRST_WORD("t.typname") " = w.name"
    " WHERE t.oid >= 16384 AND t.typcategory <> 'A') e"
    " UNION ALL SELECT w.over::int8, n FROM word w JOIN pg_catalog.pg_class c ON " FIRST_WORD("c.relname") " = w.name,"
    " pg_catalog.unnest(ARRAY[c.oid::int8, CASE WHEN w.writes THEN -c.oid::int8 END]) n WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'v', 'f')"
    " UNION ALL SELECT owner, ref::int8 FROM refs WHERE kind = 'call' OR ref >= 16384"
    " UNION ALL SELECT owner, -ref::int8 FROM refs WHERE kind = 'rel' AND (what = 'w' OR owner IN (SELECT oid::int8 FROM fn WHERE provolatile = 'v'))"
    " UNION ALL SELECT -over::int8, -under::int8 FROM over"
    " UNION ALL SELECT -confrelid::int8, -conrelid::int8 FROM pg_catalog.pg_constraint WHERE contype = 'f'"
    " UNION ALL SELECT -tgrelid::int8, tgfoid::int8 FROM pg_catalog.pg_trigger WHERE NOT tgisinternal OR tgfoid >= 16384"
    " UNION ALL SELECT -oid::int8, oid::int8 FROM pg_catalog.pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p')),";

/* What may change the session, and what may ask for a custom setting. A body in a language that we cannot read is believed if it is
 * not volatile. A SET is looked for where a statement may begin, with comments and without (UPDATE has SET too). An UPDATE of
 * pg_settings is a SET, by a rule of that view. */
static const char sql_loud[] =
    " loud(node) AS (SELECT f.oid::int8 FROM fn f WHERE CASE WHEN f.oid < 16384 THEN f.name IN (SELECT name FROM node WHERE loud)"
    " WHEN f.trusted THEN false"
    " WHEN f.lanname IN ('sql', 'plpgsql') THEN f.prosrc ~* '\\m(reset|discard|listen|unlisten|load|prepare|deallocate|execute|"
    "temp|temporary|pg_temp|hold|create|drop|do[[:space:]]+(\\$|language)|dblink)\\M|\\mupdate\\M.*\\mpg_settings\\M|pg_temp_|dblink_|\\mu&\"'"
    " OR f.prosrc ~* '(^|[;>*/'']|\\m(begin|then|else|loop|atomic)\\M)[[:space:]]*set\\M'"
    " OR pg_catalog.regexp_replace(f.prosrc, '--[^\\n]*|/[*].*?[*]/', ' ', 'g') ~* '(^|[;>]|\\m(begin|then|else|loop)\\M)[[:space:]]*set\\M'"
    " WHEN f.lanname IN ('c', 'internal') THEN f.provolatile = 'v' AND f.prokind <> 'a' AND f.name !~ '^(uuid_generate_|gen_random_|gen_salt$)'"
    " ELSE f.provolatile <> 'i' END"
    " UNION SELECT owner FROM tree WHERE what IN ('f', 'w') AND body LIKE '%:commandType 2 %'"
    " AND owner IN (SELECT owner FROM refs WHERE kind = 'rel' AND ref = 'pg_catalog.pg_settings'::regclass)"
    " UNION SELECT u.over FROM loud l JOIN uses u ON u.under = l.node),"
    " asks(node) AS (SELECT owner FROM asked WHERE name IS NULL OR name LIKE '%.%' UNION SELECT u.over FROM asks a JOIN uses u ON u.under = a.node),"
    /* What takes a session-level advisory lock. The C names of the built-in functions match as well. */
    " locks(node) AS (SELECT oid::int8 FROM fn WHERE prosrc ~* 'advisory_lock' UNION SELECT u.over FROM locks l JOIN uses u ON u.under = l.node),"
    /* What shows when the transaction began. The first nine SQL value functions are CURRENT_DATE and its like. */
    " timed(node) AS (SELECT over::int8 FROM word WHERE name IN (SELECT name FROM times) AND (call OR name <> 'age')"
    " UNION SELECT oid::int8 FROM fn WHERE oid < 16384 AND name IN (SELECT name FROM times)"
    " UNION SELECT owner FROM tree WHERE what IN ('f', 'r') AND body ~ 'SQLVALUEFUNCTION :op [0-8] '"
    " UNION SELECT u.over FROM timed t JOIN uses u ON u.under = t.node WHERE u.over > 0),"
    /* CATALOG_BIT_SPEAKS and CATALOG_BIT_ASKS, or their like for a write; CATALOG_BIT_TIME and CATALOG_BIT_LOCKS. */
    " effects(oid, bits) AS MATERIALIZED (SELECT pg_catalog.abs(node)::oid, pg_catalog.bit_or(bit) FROM"
    " (SELECT node, CASE WHEN node > 0 THEN 8 ELSE 256 END FROM loud UNION ALL SELECT node, CASE WHEN node > 0 THEN 64 ELSE 512 END FROM asks"
    " UNION ALL SELECT node, 4096 FROM locks"
    " UNION ALL SELECT node, 32 FROM timed UNION ALL SELECT oid::int8, 4 FROM bad UNION ALL SELECT oid::int8, 4 FROM badtype) e(node, bit) GROUP BY 1),";

/* Every function as its calls may look. An aggregate may be called with fewer arguments than it has (WITHIN GROUP) and with
 * more commas (ORDER BY).
 *
 * An extension's overload of another one's function is left out if its first argument is of a bad type (ST_SRID of a topogeometry):
 * whatever gives a statement such a value has the same effects already. */
static const char sql_calls[] =
    " covered(oid) AS MATERIALIZED (SELECT f.oid FROM fn f JOIN badtype b ON b.oid = f.proargtypes[0] JOIN pg_catalog.pg_type t ON t.oid = b.oid"
    " WHERE f.least > 0 AND t.typtype IN ('b', 'c') AND t.typcategory <> 'A'"
    " AND t.oid NOT IN (SELECT casttarget FROM pg_catalog.pg_cast WHERE castcontext = 'i')"
    " AND (t.oid::int8 IN (SELECT node FROM loud) OR f.oid::int8 NOT IN (SELECT node FROM loud))"
    " AND EXISTS (SELECT FROM fn g WHERE g.name = f.name AND g.extension <> f.extension AND g.oid NOT IN (SELECT oid FROM handles))),"
    " calls AS MATERIALIZED (SELECT f.name, s.nspname AS schema, CASE WHEN f.prokind = 'a' THEN 0 ELSE f.least END AS least,"
    " f.most, f.more, CASE WHEN n.oid IS NULL AND h.oid IS NULL THEN 1 ELSE 2 END + CASE WHEN l.node >= 16384 THEN 16 ELSE 0 END"
    " + CASE WHEN p.oid IS NULL THEN 0 ELSE 128 END AS bits"
    " FROM fn f JOIN pg_catalog.pg_namespace s ON s.oid = f.pronamespace LEFT JOIN nodal n ON n.oid = f.oid"
    " LEFT JOIN loud l ON l.node = f.oid::int8 LEFT JOIN handles h ON h.oid = f.oid LEFT JOIN pins p ON p.oid = f.oid"
    " WHERE f.oid NOT IN (SELECT oid FROM covered)),"
    " mixed AS (SELECT name, pg_catalog.max(most) + 4 AS most FROM calls GROUP BY name HAVING pg_catalog.bit_or(bits) & 3 = 3)";

/* Kinds: f function, r name that matters wherever it stands, k key that is no name, o operator, s custom setting, d the database.
 * Functions of one row are among the names because t.name may call them; a cast function is a part of the row's type already. The
 * words of the grammar that look like functions come by the version that brought them (up to then a function may have the name). */
static const char sql_answer[] =
    " SELECT 'f', name, pg_catalog.bit_or(bits) FROM calls GROUP BY 2"
    " UNION ALL SELECT 'f', pg_catalog.concat(q, c.name, '(', n, ')'), pg_catalog.bit_or(c.bits) FROM calls c JOIN mixed m USING (name),"
    " pg_catalog.generate_series(c.least, CASE WHEN c.more THEN m.most ELSE c.most END) n,"
    " pg_catalog.unnest(ARRAY['', pg_catalog.concat(c.schema, '.')]) q GROUP BY 2"
    " UNION ALL SELECT 'f', w.name, 1 FROM (VALUES (160000, 'json_array'), (160000, 'json_arrayagg'), (160000, 'json_object'),"
    " (160000, 'json_objectagg'), (170000, 'json'), (170000, 'json_scalar'), (170000, 'json_serialize'), (170000, 'json_exists'),"
    " (170000, 'json_query'), (170000, 'json_value'), (170000, 'json_table')) w(since, name)"
    " WHERE pg_catalog.current_setting('server_version_num')::int >= w.since"
    " UNION ALL SELECT 'r', c.relname::text, e.bits FROM pg_catalog.pg_class c JOIN effects e USING (oid)"
    " UNION ALL SELECT x.kind, x.name, e.bits FROM pg_catalog.pg_type t JOIN effects e USING (oid),"
    " LATERAL (VALUES ('r', t.typname::text), ('k', pg_catalog.concat('#', t.oid))) x(kind, name)"
    " UNION ALL SELECT 'r', f.name, 32 FROM fn f JOIN timed t ON t.node = f.oid::int8 WHERE f.oid >= 16384"
    " UNION ALL SELECT 'r', f.name, 64 FROM fn f JOIN asks a ON a.node = f.oid::int8 WHERE f.oid >= 16384"
    " UNION ALL SELECT 'r', f.name, 4096 FROM fn f JOIN locks l ON l.node = f.oid::int8 WHERE f.oid >= 16384"
    " UNION ALL SELECT 'r', f.name, CASE WHEN v.oid IS NULL THEN 0 ELSE 4 END + CASE WHEN l.node IS NULL THEN 0 ELSE 8 END"
    " FROM fn f LEFT JOIN vol v ON v.oid = f.oid LEFT JOIN loud l ON l.node = f.oid::int8 JOIN pg_catalog.pg_type t ON t.oid = f.proargtypes[0]"
    " WHERE t.typtype = 'c' AND f.least <= 1 AND f.oid >= 16384 AND NOT f.casts AND (v.oid IS NOT NULL OR l.node IS NOT NULL)"
    " AND f.oid NOT IN (SELECT oid FROM covered)"
    " UNION ALL SELECT DISTINCT 'o', o.name, CASE WHEN v.oid IS NULL THEN 0 ELSE 2 END + CASE WHEN l.node IS NULL THEN 0 ELSE 16 END"
    " FROM op o LEFT JOIN (SELECT oid FROM vol UNION SELECT oid FROM badtype) v ON v.oid = o.part"
    " LEFT JOIN loud l ON l.node = o.part::int8"
    " WHERE v.oid IS NOT NULL OR l.node IS NOT NULL";

/* Bits of enum catalog_fact. The graph has no edges from the operators in a body, so one that may change the session counts for all. */
static const char sql_facts[] =
    " UNION ALL SELECT 'd', '', CASE WHEN EXISTS (SELECT FROM loud WHERE node < 0"
    " OR node IN (SELECT evtfoid::int8 FROM pg_catalog.pg_event_trigger)) THEN 1 ELSE 0 END"
    " + CASE WHEN EXISTS (SELECT FROM typefn t JOIN loud l ON l.node = t.fn::int8 WHERE t.type < 16384)"
    " OR EXISTS (SELECT FROM op o JOIN loud l ON l.node = o.part::int8 JOIN fn f ON pg_catalog.strpos(f.prosrc, o.name) > 0"
    " WHERE f.oid >= 16384 AND f.lanname IN ('sql', 'plpgsql')) THEN 2 ELSE 0 END"
    " + CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_cast JOIN vol ON vol.oid = castfunc WHERE castsource < 16384 AND casttarget < 16384)"
    " THEN 8 ELSE 0 END"
    " + CASE WHEN pg_catalog.current_setting('default_transaction_isolation') <> 'read committed' OR EXISTS (SELECT FROM pg_catalog.pg_db_role_setting,"
    " pg_catalog.unnest(setconfig) v WHERE v LIKE 'default_transaction_isolation=%' AND v <> 'default_transaction_isolation=read committed')"
    " THEN 32 ELSE 0 END"
    " + CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_rewrite WHERE ev_type <> '1' AND ev_class >= 16384 AND ev_action::text LIKE '%:commandType 1 %')"
    " THEN 64 ELSE 0 END"
    " + (SELECT coalesce(pg_catalog.max(CASE seqcache WHEN 1 THEN 256 ELSE 768 END), 0) FROM pg_catalog.pg_sequence)"
    " + CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_class WHERE relkind = 'f' OR relpersistence = 'u') THEN 128 ELSE 0 END";

/* Custom settings by their names, since no view has them: in calls and commands within bodies of functions, and in the stored
 * trees of whatever asks for one. Then the keys for CATALOG_BIT_PORTABLE and CATALOG_BIT_MODULE. */
static const char sql_settings[] =
    " UNION ALL SELECT DISTINCT 's', pg_catalog.lower(coalesce(m[1], m[2])), 0 FROM fn f, pg_catalog.regexp_matches(f.prosrc,"
    " '(?:current_setting|set_config)[[:space:]]*[(][[:space:]]*''(" CUSTOM_NAME ")''"
    "|\\mset[[:space:]]+(?:local[[:space:]]+|session[[:space:]]+)?(" CUSTOM_NAME ")', 'gi') m"
    " WHERE f.oid >= 16384 AND f.lanname NOT IN ('c', 'internal')"
    " UNION ALL SELECT DISTINCT 's', name, 0 FROM (SELECT " TEXT_OF("m[1]") " FROM tree t, pg_catalog.regexp_matches(t.body, '" TREE_TEXT "', 'g') m"
    " WHERE t.owner IN (SELECT node FROM asks) AND m[1] LIKE '% 46 %') s(name) WHERE name ~ '^" CUSTOM_NAME "$'"
    " UNION ALL SELECT 'k', name, 1024 FROM custom WHERE NOT configured AND NOT EXISTS (SELECT FROM fn WHERE name = 'current_setting' AND oid >= 16384)"
    " UNION ALL SELECT 'k', pg_catalog.concat(prefix, '.'), 2048 FROM (SELECT amname::text FROM pg_catalog.pg_am WHERE oid >= 16384"
    " UNION SELECT pg_catalog.substring(probin, '([[:alnum:]_]+)[^/]*$') FROM (SELECT DISTINCT probin FROM fn"
    " WHERE probin IS NOT NULL AND (oid >= 16384 OR name LIKE 'plpgsql%')) l) m(prefix)";
/* clang-format on */

void catalog_write_sql(struct strbuf *b)
{
    static const char *const parts[] = {sql_functions, sql_trees, sql_calls_between, sql_asked,
                                        sql_volatile,  sql_types, sql_relations,     sql_uses,
                                        sql_loud,      sql_calls, sql_answer,        sql_facts,
                                        sql_settings};
    strbuf_adds(b, "WITH RECURSIVE ");
    catalog_names_write_lists(b);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        strbuf_adds(b, parts[i]);
}

/* Settings of roles and databases are shared by all databases. */
#define ROWS_OF(f, what)                                                                     \
    "pg_catalog." f "inserted(" what ") + pg_catalog." f "updated(" what ") + pg_catalog." f \
    "deleted(" what ")"
#define MOVED                                                                                 \
    "SELECT " RAW_NAME_SQL("d.datname") ", pg_catalog.concat(" ROWS_OF(                       \
        "pg_stat_get_db_tuples_",                                                             \
        "d.oid") ", '/', " ROWS_OF("pg_stat_get_tuples_", "'pg_catalog.pg_db_role_setting'::" \
                                                          "regclass") ") AS rows FROM "       \
                                                                      "pg_catalog.pg_database d"
const char *const catalog_sql_moved = MOVED " WHERE d.datallowconn";

/* clang-format off */

/* The counters below will not do for a bound: a backend reports them ten seconds late, or behind its next transaction. A changed row
 * has another xmin at once. Catalogs of code are read whole, and pg_depend shows every use of a function that is not built in. Those
 * that grow with the relations are read from their end, where new defaults, constraints and triggers are. Only
 * pg_inherits has no end at which a new row is, but its rows are narrow. */
#define ALL_OF(catalog) " UNION ALL SELECT xmin FROM pg_catalog." catalog " WHERE oid >= 16384"
#define NEWEST_OF(catalog, among, those) \
    " UNION ALL SELECT xmin FROM (SELECT xmin, " those " AS counts FROM pg_catalog." catalog " WHERE " among \
    " ORDER BY oid DESC LIMIT 1000) n WHERE counts"
#define CODE \
    "SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.concat(pg_catalog.count(*), '/', pg_catalog.sum(x::text::int8)) END" \
    " FROM (SELECT xmin FROM pg_catalog.pg_depend WHERE refclassid = 'pg_catalog.pg_proc'::regclass AND refobjid >= 16384" \
    ALL_OF("pg_proc") ALL_OF("pg_rewrite") ALL_OF("pg_policy") ALL_OF("pg_operator") ALL_OF("pg_cast") ALL_OF("pg_event_trigger") \
    " UNION ALL SELECT xmin FROM pg_catalog.pg_namespace WHERE pg_catalog.left(nspname, 3) <> 'pg_'" \
    " UNION ALL SELECT xmin FROM pg_catalog.pg_inherits" \
    " UNION ALL SELECT (SELECT xmin FROM pg_catalog.pg_class WHERE oid = polrelid) FROM pg_catalog.pg_policy" \
    NEWEST_OF("pg_class", "relpersistence <> 't' AND relkind IN ('r', 'p', 'v', 'f', 'c')", "true") \
    NEWEST_OF("pg_attrdef", "true", "true") NEWEST_OF("pg_trigger", "true", "true") \
    NEWEST_OF("pg_constraint", "true", "contype IN ('c', 'f')") NEWEST_OF("pg_type", "true", "typtype = 'd'") ") c(x)"
const char *const catalog_sql_code = CODE;
/* clang-format on */

/* The counters live with the server and move within a second of a commit; they may fall, which is a change too. The position
 * covers what made them move. */
const char *const catalog_sql_version = "SELECT pg_catalog.sum(" ROWS_OF(
    "pg_stat_get_tuples_",
    "r") ")::bigint,"
         " CASE WHEN NOT pg_catalog.pg_is_in_recovery() THEN "
         "pg_catalog.pg_current_wal_insert_lsn() END,"
         " (SELECT m.rows FROM (" MOVED
         " WHERE d.datname = pg_catalog.current_database()) m), (" CODE ")"
         " FROM pg_catalog.unnest("
         "ARRAY['pg_catalog.pg_proc'::regclass, 'pg_catalog.pg_class'::regclass, "
         "'pg_catalog.pg_rewrite'::regclass, 'pg_catalog.pg_inherits'::regclass, "
         "'pg_catalog.pg_trigger'::regclass, 'pg_catalog.pg_policy'::regclass, "
         "'pg_catalog.pg_operator'::regclass, 'pg_catalog.pg_cast'::regclass, "
         "'pg_catalog.pg_type'::regclass, 'pg_catalog.pg_attribute'::regclass, "
         "'pg_catalog.pg_amproc'::regclass, 'pg_catalog.pg_constraint'::regclass, "
         "'pg_catalog.pg_db_role_setting'::regclass]::oid[]) r";
