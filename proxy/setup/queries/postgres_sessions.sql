-- Returns the logins that tanists and replicas have made on this node.
SELECT DISTINCT a.usename AS role, a.datname AS database, host(a.client_addr) AS address, s.ssl AS tls
FROM pg_stat_activity a JOIN pg_stat_ssl s USING (pid)
WHERE a.usename = session_user AND a.application_name LIKE 'tanist%'
    OR a.datname IS NULL AND a.pid IN (SELECT pid FROM pg_stat_replication WHERE state IN ('catchup', 'streaming'))
