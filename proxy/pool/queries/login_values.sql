-- Returns the defaults that are not simply built in. The columns are those of
-- core/session/login_defaults.h. `settings` is pg_settings with a column `settable`.
SELECT 'v', left(pair, 8192), settable AND length(pair) <= 8192,
    encode(decode(replace(coalesce(boot_val, ''), chr(92), repeat(chr(92), 2)), 'escape'), 'hex'), 0
FROM settings, encode(decode(replace(lower(name COLLATE "C") || '=' || coalesce(reset_val, ''),
    chr(92), repeat(chr(92), 2)), 'escape'), 'hex') pair
WHERE context IN ('user', 'superuser', 'backend', 'superuser-backend')
    AND (reset_val <> coalesce(boot_val, '')
        OR name IN ('client_encoding', 'DateStyle', 'standard_conforming_strings')
        OR name IN (SELECT split_part(v, '=', 1) FROM pg_db_role_setting, unnest(setconfig) v))
UNION ALL
-- The last row shows that none is missing.
SELECT 'z', NULL, NULL, NULL, 0
