-- Returns the facts of core/init/init_facts.h that every role may read. It calls no WAL function,
-- because some services refuse them.
SELECT true AS running,
    current_setting('server_version_num')::int / 10000 AS major,
    (SELECT system_identifier FROM pg_control_system()) AS system_id,
    pg_is_in_recovery() AS in_recovery,
    rolsuper AS superuser,
    rolcreaterole AS creates_roles,
    EXISTS (SELECT FROM pg_roles WHERE rolname = 'tanist') AS has_role,
    coalesce((SELECT datname FROM pg_database WHERE datname = 'postgres' AND datallowconn AND rolsuper),
        current_database()) AS database,
    current_setting('listen_addresses') AS listen_addresses,
    current_setting('ssl') = 'on' AS ssl,
    (SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()) AS encrypted
FROM pg_roles WHERE rolname = current_user
