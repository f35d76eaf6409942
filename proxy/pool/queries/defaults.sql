-- Returns the name and a hash of the main settings that can change an answer, unless they are empty.
-- A role that may not read pg_settings gets these too. Spellings of one value get one hash.
SELECT n, pg_catalog.hashtextextended(CASE
    WHEN n OPERATOR(pg_catalog.=) 'search_path'
        THEN pg_catalog.regexp_replace(v, E'("[^"]*")| ', E'\\1', 'g')
    WHEN pg_catalog.starts_with(n, 'lc_') THEN pg_catalog.replace(v, '.UTF-8', '.utf8')
    WHEN v OPERATOR(pg_catalog.=) 'Etc/UTC' AND n OPERATOR(pg_catalog.=) 'timezone' THEN 'UTC'
    ELSE v END, 0), 0, 0
FROM pg_catalog.unnest('{array_nulls, backslash_quote, bytea_output, client_encoding, datestyle,
    default_text_search_config, default_transaction_isolation, extra_float_digits,
    gin_fuzzy_search_limit, intervalstyle, lc_monetary, lc_numeric, lc_time, lo_compat_privileges,
    quote_all_identifiers, restrict_nonsystem_relation_kind, role, row_security, search_path,
    standard_conforming_strings, statement_timeout, timezone, timezone_abbreviations,
    transform_null_equals, xmlbinary, xmloption}'::pg_catalog.text[]) n,
    pg_catalog.current_setting(n, true) v
WHERE v OPERATOR(pg_catalog.<>) ''
UNION ALL
-- A replica that has yet to replay a rename has another database of this name. The path has its OID.
-- A connection from before the replay has the right OID, and another name.
SELECT 'database', pg_catalog.hashnameextended(pg_catalog.current_database(),
    pg_catalog.substring(pg_catalog.pg_relation_filepath(1259), '([0-9]+)/[0-9]+$')::pg_catalog.int8), 0, 0
