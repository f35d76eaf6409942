-- Returns whether this connection is encrypted, whether the node offers TLS, and the source and the
-- keywords of TLS of its WAL receiver.
SELECT (SELECT ssl FROM pg_catalog.pg_stat_ssl WHERE pid = pg_catalog.pg_backend_pid()),
    pg_catalog.current_setting('ssl')::boolean, pg_catalog.pg_is_in_recovery(), r.sender_host,
    (SELECT pg_catalog.string_agg(m[1], ' ')
        FROM pg_catalog.regexp_matches(r.conninfo, ' (ssl(?:mode|rootcert|crl|crldir)=[^ '']+)', 'g') m)
FROM pg_catalog.pg_stat_get_wal_receiver() r
