-- Returns a row if this replica streams with a line of its password file: the file's name, and whether
-- a line also fits $1, which is HOST:PORT. No password leaves the node. The WAL receiver shows the file
-- also where it is libpq's default. Source: passwordFromFile in fe-connect.c.
WITH receiver AS (SELECT sender_host, sender_port::text,
        pg_catalog.regexp_replace(substring(' ' || conninfo FROM ' passfile=(.*)'), ' [a-z_]+=.*', '') AS file,
        pg_catalog.regexp_replace(substring(' ' || conninfo FROM ' user=(.*)'), ' [a-z_]+=.*', '') AS role
    FROM pg_catalog.pg_stat_wal_receiver WHERE conninfo !~ '(^| )password=\*'),
lines AS (SELECT f[1] AS host, f[2] AS port FROM receiver,
    pg_catalog.regexp_split_to_table(pg_catalog.encode(
        pg_catalog.pg_read_binary_file(file, 0, 1000000, true), 'escape'), '\n') line,
    -- encode() has doubled each backslash.
    pg_catalog.regexp_match(pg_catalog.replace(line, '\\:', chr(1)), '^([^#:][^:]*):([^:]*):([^:]*):([^:]*):') f
    WHERE f[3] IN ('*', 'replication') AND f[4] IN ('*', role))
SELECT file, EXISTS (SELECT FROM lines
    WHERE pg_catalog.replace(host, chr(1), ':') IN ('*', substring($1 FROM '^(.*):'),
            CASE WHEN $1 LIKE '/%' THEN 'localhost' END)
        AND port IN ('*', substring($1 FROM '[0-9]+$')))
FROM receiver WHERE EXISTS (SELECT FROM lines
    WHERE pg_catalog.replace(host, chr(1), ':') IN ('*', sender_host) AND port IN ('*', sender_port))
