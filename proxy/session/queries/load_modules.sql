-- Loads the libraries that define settings. In psql: \set prefixes '''hnsw'''
SELECT pg_catalog.fmgr_c_validator(pg_catalog.min(p.oid))
FROM pg_catalog.pg_proc p, pg_catalog.unnest(ARRAY[:prefixes]::pg_catalog.text[]) m
WHERE p.probin IS NOT NULL
  AND (p.probin OPERATOR(pg_catalog.~) pg_catalog.concat('(^|/)',m,'([-_.][^/]*)?$')
    OR p.oid OPERATOR(pg_catalog.=) ANY(SELECT amhandler FROM pg_catalog.pg_am WHERE amname OPERATOR(pg_catalog.=) m))
  AND pg_catalog.has_language_privilege(p.prolang,'usage')
  AND pg_catalog.has_function_privilege(p.oid,'execute')
GROUP BY p.probin
