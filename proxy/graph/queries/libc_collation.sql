-- True if the database has a collation of libc that has a version and that initdb has not made.
-- datlocprovider came with PostgreSQL 15, and so did the version of a database's default.
SELECT EXISTS (SELECT FROM pg_catalog.pg_collation
        WHERE oid >= 16384 AND collprovider = 'c' AND collcollate !~* '^(c|posix|c[.].*)$')
    OR EXISTS (SELECT FROM pg_catalog.pg_database d
        WHERE datname = pg_catalog.current_database() AND CASE WHEN datcollate !~* '^(c|posix|c[.].*)$'
            THEN pg_catalog.to_jsonb(d) ->> 'datlocprovider' = 'c' END)
