-- Returns a list of the missing rights that came with PostgreSQL 15, or NULL. $1 is true in quorum mode.
SELECT nullif(pg_catalog.concat_ws(', ',
    CASE WHEN NOT pg_catalog.pg_has_role(current_user, 'pg_checkpoint', 'usage')
        THEN 'membership in pg_checkpoint' END,
    'alter system for ' || pg_catalog.string_agg(p, ', ')), '')
FROM pg_catalog.unnest(ARRAY['primary_conninfo', 'primary_slot_name',
        'default_transaction_read_only', 'wal_receiver_timeout']
    || CASE WHEN $1 THEN ARRAY['synchronous_standby_names', 'restore_command'] END) p
WHERE NOT pg_catalog.has_parameter_privilege(p, 'alter system')
