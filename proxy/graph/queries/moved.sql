-- For each database, a text that changes when rows of any of its tables have changed. The settings
-- of roles and databases concern all of them. Names are in hexadecimal, as in raw_name.h.
SELECT pg_catalog.encode(pg_catalog.decode(pg_catalog.replace(d.datname::text,
        pg_catalog.chr(92), pg_catalog.repeat(pg_catalog.chr(92), 2)), 'escape'), 'hex') AS name,
    pg_catalog.concat(
        pg_catalog.pg_stat_get_db_tuples_inserted(d.oid) + pg_catalog.pg_stat_get_db_tuples_updated(d.oid)
            + pg_catalog.pg_stat_get_db_tuples_deleted(d.oid),
        '/',
        pg_catalog.pg_stat_get_tuples_inserted(s) + pg_catalog.pg_stat_get_tuples_updated(s)
            + pg_catalog.pg_stat_get_tuples_deleted(s)) AS moved,
    d.datname = pg_catalog.current_database() AS here
FROM pg_catalog.pg_database d, CAST('pg_catalog.pg_db_role_setting' AS regclass) s
WHERE d.datallowconn
