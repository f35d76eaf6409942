-- Returns a row if the whole server is read-only by default, and no role or database overrides that.
-- The session's own value is reset for this statement first, so that the view shows the other's source.
SELECT 1 WHERE CASE WHEN pg_catalog.set_config('default_transaction_read_only', NULL, true) = 'on'
    THEN EXISTS (SELECT FROM pg_catalog.pg_settings WHERE name = 'default_transaction_read_only'
        AND source IN ('configuration file', 'command line')) END
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_db_role_setting,
        pg_catalog.unnest(setconfig) s WHERE s ~* '^default_transaction_read_only=(of|f|n|0)')
