-- The default collation of each database.
SELECT oid, datname, datlocprovider AS provider, datcollate::text AS locale,
    pg_catalog.pg_database_collation_actual_version(oid) AS version
FROM pg_catalog.pg_database WHERE datconnlimit <> -2
