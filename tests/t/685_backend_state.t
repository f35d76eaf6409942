# Each function of PostgreSQL that leaves state in its backend pins the session, unless tanist follows that state.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Test::More;

# The volatile functions of versions 13 to 19. Read the source of a new one, and add it to one of these lists.
# If it leaves state beyond the transaction, it also needs a row in proxy/core/sql/catalog_names.c.
my @pinning = qw(
    pg_backup_start pg_start_backup pg_copy_logical_replication_slot pg_copy_physical_replication_slot pg_create_logical_replication_slot
    pg_create_physical_replication_slot pg_replication_origin_session_setup setseed);
# These leave state, or run any query, and other tests show that tanist follows them.
my @followed = qw(
    nextval setval set_config pg_advisory_lock pg_advisory_lock_shared pg_try_advisory_lock pg_try_advisory_lock_shared query_to_xml
    query_to_xml_and_xmlschema query_to_xmlschema ts_rewrite ts_stat);
my $stateless_families = qr/^(?:pg_stat_get_|pg_stat_reset|pg_ls_|binary_upgrade_)|handler$/;
my @stateless          = qw(
    amvalidate array_sample array_shuffle bernoulli brin_desummarize_range brin_summarize_new_values brin_summarize_range clock_timestamp
    current_query currtid currtid2 currval cursor_to_xml cursor_to_xmlschema gen_random_uuid gin_clean_pending_list lastval lo_close lo_creat
    lo_create lo_export lo_from_bytea lo_get lo_import lo_lseek lo_lseek64 lo_open lo_put lo_tell lo_tell64 lo_truncate lo_truncate64 lo_unlink
    loread lowrite pg_advisory_unlock pg_advisory_unlock_all pg_advisory_unlock_shared pg_advisory_xact_lock pg_advisory_xact_lock_shared
    pg_available_wal_summaries pg_backup_stop pg_blocking_pids pg_cancel_backend pg_clear_attribute_stats pg_clear_extended_stats
    pg_clear_relation_stats pg_collation_actual_version pg_control_checkpoint pg_control_init pg_control_recovery pg_control_system
    pg_create_restore_point pg_current_logfile pg_current_wal_flush_lsn pg_current_wal_insert_lsn pg_current_wal_lsn
    pg_database_collation_actual_version pg_database_size pg_drop_replication_slot pg_export_snapshot pg_extension_config_dump pg_get_aios
    pg_get_backend_memory_contexts pg_get_dsm_registry_allocations pg_get_loaded_modules pg_get_multixact_members pg_get_multixact_stats
    pg_get_sequence_data pg_get_shmem_allocations pg_get_shmem_allocations_numa pg_get_wait_events pg_get_wal_replay_pause_state
    pg_get_wal_resource_managers pg_get_wal_summarizer_state pg_hba_file_rules pg_ident_file_mappings pg_import_system_collations pg_indexes_size
    pg_is_in_backup pg_is_in_recovery pg_is_wal_replay_paused pg_isolation_test_session_is_blocked pg_jit_available pg_last_committed_xact
    pg_last_wal_receive_lsn pg_last_wal_replay_lsn pg_last_xact_replay_timestamp pg_lock_status pg_log_backend_memory_contexts
    pg_log_standby_snapshot pg_logical_emit_message pg_logical_slot_get_binary_changes pg_logical_slot_get_changes
    pg_logical_slot_peek_binary_changes pg_logical_slot_peek_changes pg_nextoid pg_notification_queue_usage pg_notify pg_partition_ancestors
    pg_partition_tree pg_prepared_xact pg_promote pg_read_binary_file pg_read_file pg_read_file_old pg_relation_size pg_reload_conf
    pg_replication_origin_advance pg_replication_origin_create pg_replication_origin_drop pg_replication_origin_progress
    pg_replication_origin_session_is_setup pg_replication_origin_session_progress pg_replication_origin_session_reset
    pg_replication_origin_xact_reset pg_replication_origin_xact_setup pg_replication_slot_advance pg_restore_attribute_stats
    pg_restore_extended_stats pg_restore_relation_stats pg_rotate_logfile pg_rotate_logfile_old pg_safe_snapshot_blocking_pids
    pg_sequence_last_value pg_show_all_file_settings pg_show_replication_origin_status pg_sleep pg_sleep_for pg_sleep_until pg_stat_clear_snapshot
    pg_stat_file pg_stat_force_next_flush pg_stat_have_stats pg_stop_backup pg_stop_making_pinned_objects pg_switch_wal pg_sync_replication_slots
    pg_table_size pg_tablespace_size pg_terminate_backend pg_total_relation_size pg_try_advisory_xact_lock pg_try_advisory_xact_lock_shared
    pg_wal_replay_pause pg_wal_replay_resume pg_wal_summary_contents pg_xact_commit_timestamp pg_xact_commit_timestamp_origin pg_xact_status
    plpgsql_validator random random_normal system timeofday timezone txid_status uuidv4 uuidv7);

my $c = TanistCluster->new(replicas => 1, conf => 'wal_level = logical');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 } });
$c->sql('pg1', <<'SQL', 'app');
ALTER ROLE app SUPERUSER;
CREATE TABLE orders (id int);
CREATE FUNCTION make_slot() RETURNS void LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_create_physical_replication_slot('wrapped', true, true); END $$;
SQL
$t->start;
$t->wait_current;

my %calls = split /[|\n]/, $c->sql('pg1', <<'SQL');
SELECT DISTINCT ON (proname) proname, format('%s(%s)', proname, (SELECT string_agg('NULL::' || t::regtype, ',') FROM unnest(proargtypes) t))
FROM pg_proc WHERE provolatile = 'v' AND oid < 16384 AND prorettype NOT IN ('trigger'::regtype, 'internal'::regtype)
SQL
my %known = map { $_ => 1 } @pinning, @followed, @stateless;
is_deeply([ grep { !$known{$_} && $_ !~ $stateless_families } sort keys %calls ], [], 'the lists have every volatile function of this server');

for my $name (grep { $calls{$_} } @pinning) {
    my $w = $t->wire;
    $w->value("SELECT $calls{$name} WHERE false");
    like($w->value('SHOW tanist.pin'), qr/^(?:function|setseed)$/, "$name pins");
    $w->terminate;
}

# Another session takes the connection that was released last.
sub beside_a_transaction
{
    my ($first, $next) = @_;
    my ($tool, $other) = ($t->wire, $t->wire);
    $tool->value($first);
    $other->value($_) for 'BEGIN', 'INSERT INTO orders VALUES (1)';
    my $error = $tool->query($next)->{error};
    $other->value('COMMIT');
    $_->terminate for $tool, $other;
    return $error && $error->{M};
}

my @backup = $c->version >= 15 ? (q(pg_backup_start('b', true)), 'pg_backup_stop(false)') : (q(pg_start_backup('b', true, false)), 'pg_stop_backup(false, false)');
is(beside_a_transaction(map { "SELECT $_" } @backup), undef, 'a backup ends in the session that has started it');
is(beside_a_transaction(q(SELECT pg_create_logical_replication_slot('poller', 'test_decoding', true)), q(SELECT pg_logical_slot_get_changes('poller', NULL, NULL))),
    undef, 'a temporary slot can be read');
is(beside_a_transaction('SELECT make_slot()', q(SELECT pg_replication_slot_advance('wrapped', pg_current_wal_lsn()))), undef, 'so can one that a function has made');
ok($c->poll_sql('pg1', 'SELECT count(*) = 0 FROM pg_replication_slots WHERE temporary'), 'the slots end with their sessions');

$t->stop;
done_testing;
