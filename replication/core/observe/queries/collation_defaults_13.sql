-- The default collation of each database, before PostgreSQL 15. It has no version of its own there.
SELECT oid, datname, 'c'::"char" AS provider, datcollate::text AS locale, NULL::text AS version
FROM pg_catalog.pg_database WHERE datconnlimit <> -2
