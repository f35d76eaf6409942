-- The same as defaults.sql for the custom settings in the array asked.names, and for those of some
-- modules. The search_path must be pg_catalog.
, defined AS MATERIALIZED (
    SELECT name, source FROM pg_show_all_settings() WHERE strpos(name, '.') > 0)
-- A backend shows a module's setting as it was written until it loads the module, and then with six digits.
SELECT n, hashtextextended(CASE WHEN is_text THEN v
    WHEN v ~ '^ *[+]?([0-9]{1,9}[.]?|[0-9]{0,9}[.][0-9]{1,20})([eE][-+]?0?[0-9])? *$' THEN v::float4::numeric::text
    ELSE lower(v) END, 0), 0, 0
FROM (SELECT unnest(names), true FROM asked
    UNION ALL SELECT m, false FROM unnest('{pg_trgm.similarity_threshold, pg_trgm.word_similarity_threshold,
        pg_trgm.strict_word_similarity_threshold, hnsw.ef_search, hnsw.iterative_scan, ivfflat.probes,
        ivfflat.iterative_scan}'::text[]) m WHERE current_setting(m, true) <> '') a(n, is_text),
    -- A module may hide a setting from this role. Its own default shows only where it is loaded.
    LATERAL (SELECT CASE WHEN coalesce(bool_or(name = n AND source <> 'default'), true)
        THEN current_setting(n, true) END FROM defined
        WHERE split_part(name, '.', 1) = split_part(n, '.', 1)) b(v)
WHERE v <> ''
