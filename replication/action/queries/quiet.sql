-- Keeps the next statements out of logs and statistics. The caller appends a condition on its rights.
SELECT pg_catalog.set_config(n, v, false)
FROM (VALUES ('log_statement', 'none'), ('log_min_duration_statement', '-1'),
    ('log_min_duration_sample', '-1'), ('log_transaction_sample_rate', '0'),
    ('log_min_error_statement', 'panic'), ('track_activities', 'off'),
    ('pg_stat_statements.track_utility', 'off'), ('pgaudit.log', 'none')) s(n, v)
WHERE pg_catalog.current_setting(n, true) IS NOT NULL
