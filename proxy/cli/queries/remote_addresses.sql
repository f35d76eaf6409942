-- Returns the first ten networks from which pg_hba.conf admits a client, apart from the server's
-- loopback, tanist's own address and its role. There is no row if every address may be admitted.
WITH r AS (
    SELECT line_number, address, address = 'all' OR netmask IN ('0.0.0.0', '::') AS anywhere,
        pg_catalog.concat_ws('/', address, netmask) AS network,
        netmask IN ('255.255.255.255', 'ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff')
            AND address = pg_catalog.host(pg_catalog.inet_client_addr()) AS own
    FROM pg_catalog.pg_hba_file_rules()
    WHERE type <> 'local' AND auth_method <> 'reject' AND database <> '{replication}'
        AND user_name <> ARRAY[current_user::text]),
networks AS (
    SELECT network, min(line_number) AS first FROM r
    WHERE own IS NOT TRUE AND address !~ '^(127[.][0-9.]+|::1|localhost)$' GROUP BY network)
SELECT pg_catalog.array_to_string((pg_catalog.array_agg(network ORDER BY first))[:10], ', ')
FROM networks HAVING NOT EXISTS (SELECT FROM r WHERE anywhere)
