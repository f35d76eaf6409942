-- Returns a hash of pg_hba.conf, whose options may hold a password. The order of the rules counts.
-- Each node may name the others in its rules for replication, so those count without address and order.
SELECT hashtextextended(concat(
    string_agg(ROW(type, database, user_name, address, netmask, auth_method, options)::text, ''
        ORDER BY ordinality) FILTER (WHERE database IS DISTINCT FROM '{replication}'),
    string_agg(DISTINCT ROW(type, user_name, auth_method)::text, '')
        FILTER (WHERE database = '{replication}')), 0)
FROM pg_catalog.pg_hba_file_rules() WITH ORDINALITY
