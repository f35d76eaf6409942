-- Returns the first ten lines of pg_hba.conf that distinguish addresses. A line that admits the server's
-- own host protects nothing if all clients are on tanist's host ($1), or if another admits everybody.
WITH r AS (
    SELECT *, address = 'all' OR netmask IN ('0.0.0.0', '::') AS anywhere
    FROM pg_catalog.pg_hba_file_rules() WHERE type <> 'local')
SELECT pg_catalog.array_to_string((pg_catalog.array_agg(line_number))[:10], ', ') FROM r
WHERE anywhere IS NOT TRUE AND NOT (
    auth_method <> 'reject' AND address IN ('127.0.0.1', '::1', 'localhost', 'samehost')
    AND ($1 OR EXISTS (SELECT FROM r WHERE anywhere AND auth_method <> 'reject'
        AND 'all' = ANY (database) AND 'all' = ANY (user_name))))
