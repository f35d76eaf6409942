SELECT '?text ' OPERATOR(pg_catalog.||) name,CASE WHEN from_sql THEN statement END
FROM pg_catalog.pg_prepared_statements WHERE pg_catalog.left(name,8) OPERATOR(pg_catalog.<>) 'tanist_~'
UNION ALL SELECT '?none','' WHERE NOT EXISTS(
  SELECT FROM pg_catalog.pg_prepared_statements WHERE pg_catalog.left(name,8) OPERATOR(pg_catalog.=) 'tanist_~')
