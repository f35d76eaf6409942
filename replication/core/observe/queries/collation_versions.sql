-- Returns the versions in the order of enum collation_library, and whether a database uses libc.
-- first_libc is the first such row of collation_defaults. All locales of glibc have the version of the library.
-- Swedish stands for the languages for which ICU changes its root order.
SELECT coalesce(
        (SELECT coalesce(pg_collation_actual_version(oid), 'none') FROM
            (SELECT oid FROM pg_catalog.pg_collation
             WHERE collprovider = 'c' AND collcollate !~* '^(c|posix|c[.].*)$' ORDER BY oid LIMIT 1) c),
        (SELECT coalesce(version, 'none') FROM first_libc
         WHERE current_setting('server_version_num')::int >= 150000)) AS libc,
    (SELECT coalesce(pg_collation_actual_version(oid), 'none') FROM pg_catalog.pg_collation
     WHERE collname = 'und-x-icu' AND collnamespace = 'pg_catalog'::regnamespace) AS icu,
    (SELECT coalesce(pg_collation_actual_version(oid), 'none') FROM pg_catalog.pg_collation
     WHERE collname = 'sv-x-icu' AND collnamespace = 'pg_catalog'::regnamespace) AS icu_tailored,
    EXISTS (SELECT FROM first_libc) AS uses_libc
