-- Returns a row if the whole server is read-only by default, and no role or database overrides that.
SELECT 1 FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only' AND setting = 'on'
    AND source IN ('configuration file', 'command line') AND NOT EXISTS (SELECT FROM pg_catalog.pg_db_role_setting,
        pg_catalog.unnest(setconfig) s WHERE s ~* '^default_transaction_read_only=(of|f|n|0)')
