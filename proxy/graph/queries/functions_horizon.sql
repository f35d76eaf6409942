-- The oldest transaction that may still change the catalogs. There is no row unless every role can
-- run functions_version.sql and session/queries/new_code.sql.
SELECT pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::xid
WHERE pg_catalog.has_table_privilege('public', 'pg_catalog.pg_proc', 'SELECT')
  AND pg_catalog.has_table_privilege('public', 'pg_catalog.pg_depend', 'SELECT')
  AND pg_catalog.has_table_privilege('public', 'pg_catalog.pg_language', 'SELECT')
