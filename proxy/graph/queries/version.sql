-- A number that changes when the graph may have changed, and a WAL position that covers the change.
-- The counters may fall, which is a change too.
SELECT pg_catalog.sum(pg_catalog.pg_stat_get_tuples_inserted(r) + pg_catalog.pg_stat_get_tuples_updated(r)
        + pg_catalog.pg_stat_get_tuples_deleted(r))::bigint AS version,
    CASE WHEN pg_catalog.current_setting('tanist.no_positions', true) = 'on' THEN NULL
         WHEN NOT pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_current_wal_insert_lsn() END AS lsn
FROM pg_catalog.unnest('{pg_catalog.pg_proc, pg_catalog.pg_class, pg_catalog.pg_rewrite,
    pg_catalog.pg_inherits, pg_catalog.pg_trigger, pg_catalog.pg_policy, pg_catalog.pg_operator,
    pg_catalog.pg_cast, pg_catalog.pg_type, pg_catalog.pg_attribute, pg_catalog.pg_amproc,
    pg_catalog.pg_constraint, pg_catalog.pg_sequence, pg_catalog.pg_db_role_setting}'::regclass[]) r
