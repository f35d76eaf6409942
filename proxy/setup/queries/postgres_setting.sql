-- Returns one row about the setting $1, which is in lower case.
WITH f AS (SELECT *, sourcefile LIKE '%/postgresql.auto.conf' AS auto FROM pg_file_settings WHERE lower(name COLLATE "C") = $1)
SELECT s.context, s.source, s.pending_restart, coalesce(s.reset_val, '') AS in_force,
    CASE WHEN s.source = 'default' THEN current_setting(s.name) END AS by_default,
    (SELECT setting FROM f WHERE auto ORDER BY seqno DESC LIMIT 1) AS altered,
    (SELECT setting FROM f WHERE NOT auto ORDER BY seqno DESC LIMIT 1) AS configured,
    (SELECT NOT applied FROM f ORDER BY seqno DESC LIMIT 1) AS unapplied,
    EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) c WHERE starts_with(lower(c), $1 || '=')) AS overridden
FROM (SELECT) one LEFT JOIN pg_settings s ON lower(s.name COLLATE "C") = $1
