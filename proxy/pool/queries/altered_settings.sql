-- Returns what ALTER ROLE and ALTER DATABASE have set for this session. The value in force comes last.
-- The columns are those of core/session/login_defaults.h. The search_path must be pg_catalog.
-- A value has the encoding of the database that set it, so it travels as bytes. A long one is hashed.
SELECT 'a', CASE WHEN length(pair) <= 8192 THEN pair
    ELSE left(pair, 8192) || encode(sha256(pair::bytea), 'hex') END, length(pair) <= 8192, NULL, 0
FROM pg_db_role_setting, unnest(setconfig) v,
    encode(decode(replace(v, chr(92), repeat(chr(92), 2)), 'escape'), 'hex') pair
WHERE setrole IN (0, to_regrole(quote_ident(session_user))::oid)
    -- The role may lack the right to pg_database. This path has the database's OID.
    AND setdatabase IN (0, substring(pg_relation_filepath(1259), '([0-9]+)/[0-9]+$')::oid)
ORDER BY setrole, setdatabase
