-- Returns the keepalive settings of the session's role and database. The one in force comes last.
SELECT split_part(v, '=', 1), split_part(v, '=', 2)
FROM pg_db_role_setting, unnest(setconfig) v
WHERE (starts_with(v, 'tcp_') OR starts_with(v, 'client_connection_check_interval=')
        OR starts_with(v, 'log_lock_waits=') AND current_setting('server_version_num')::int < 190000)
    AND setrole IN (0, to_regrole(quote_ident(session_user))::oid)
    AND setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
ORDER BY setrole, setdatabase
