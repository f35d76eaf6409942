-- Returns the databases that clients can use.
SELECT datname FROM pg_catalog.pg_database
WHERE datallowconn AND datconnlimit <> -2 AND datname <> 'template1' ORDER BY datname
