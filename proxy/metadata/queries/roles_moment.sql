-- The row has what role_scan_judge() must know of the primary. seen is roles_fingerprint.sql, which
-- never runs here. PostgreSQL still checks the rights to its catalogs, and logins rely on that.
SELECT CASE WHEN now() IS NULL THEN (SELECT fingerprint FROM seen) END AS fingerprint,
    (extract(epoch FROM now()) * 1000000)::int8 AS now,
    (extract(epoch FROM pg_conf_load_time()) * 1000000)::int8 AS reloaded_at,
    CASE WHEN current_setting('tanist.no_positions', true) = 'on' THEN NULL
         WHEN NOT pg_is_in_recovery() THEN pg_current_wal_insert_lsn() END AS inserted
