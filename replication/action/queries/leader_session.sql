-- Names this session $1 (leader_info.h), and ends the earlier sessions of its claim: those of this
-- process, and with $2 those of any. The session of a host that has died ends within ten seconds.
SELECT set_config('application_name', $1, false),
    set_config('tcp_keepalives_idle', '4', false), set_config('tcp_keepalives_interval', '2', false),
    set_config('tcp_keepalives_count', '3', false), set_config('tcp_user_timeout', '10000', false),
    (SELECT count(pg_terminate_backend(a.pid)) FROM pg_stat_get_activity(NULL) a
        WHERE a.pid <> pg_backend_pid() AND a.usesysid = to_regrole(quote_ident(session_user))
            AND left(a.application_name, 27) = left($1, 27)
            AND ($2::bool OR substr(a.application_name, 30) = substr($1, 30)))
