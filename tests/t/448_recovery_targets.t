# What a restore or a copy leaves in a node's settings makes no node promote itself, stop replaying, or keep another node's slot.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use NodeRepair;
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

# pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, fresh => ['full_page_writes'], slots => 0);
$c->sql('pg1', 'CREATE TABLE t (i int); ALTER TABLE t OWNER TO app', 'app');

sub restart_with
{
    my ($name, $file, $lines) = @_;
    $c->node($name)->_update_pid(1);
    $c->node($name)->append_conf($file, $lines);
    $c->node($name)->restart;
    return;
}

sub targets_in_files
{
    my ($name) = @_;
    return $c->sql($name, q(SELECT string_agg(name, ' ') FROM (SELECT DISTINCT ON (name) name, setting FROM pg_file_settings
        WHERE name ~ '^recovery_target' ORDER BY name, seqno DESC) f JOIN pg_settings s USING (name) WHERE f.setting <> boot_val));
}

my $rows = 0;

sub insert_reaches
{
    my ($t, @names) = @_;
    $rows++;
    $t->safe_psql('app', "INSERT INTO t VALUES ($rows)");
    eventually_ok(sub { (eval { $c->sql($_, 'SELECT count(*) FROM t', 'app') } // -1) == $rows }, "row $rows reaches $_") for @names;
    return;
}

subtest 'the primary of a point-in-time restore is demoted by SQL' => sub {
    restart_with('pg1', 'postgresql.conf', "recovery_target_time = '2020-01-01 00:00+00'");
    restart_with('pg1', 'postgresql.auto.conf', "recovery_target_action = 'promote'\nrecovery_target_timeline = 'current'");
    $c->wait_streaming;
    my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql' } });
    $t->start;
    $t->wait_ready(writer => 'pg1');
    ok($t->wait_for_event('recovery_target.cleared', 0, node => 'pg1'), 'the target is taken out of the files');
    is(targets_in_files('pg1'), '', 'so no copy of the primary gets it');
    unlike(slurp_file($c->node('pg1')->data_dir . '/postgresql.auto.conf'), qr/recovery_target_(?!time )/, 'only postgresql.conf is overridden');

    is(($t->cli('maintenance', 'on'))[0], 0, 'maintenance, as for a restore');
    $c->node('pg1')->append_conf('postgresql.auto.conf', "recovery_target_time = '2020-01-01 00:00+00'\nrecovery_target_action = 'promote'");
    my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg2', '--yes');
    is($rc, 0, 'a switchover, with a target that no reload has shown') or diag($out, $err);
    $c->node('pg1')->_update_pid(1);
    is(($t->cli('maintenance', 'off'))[0], 0, 'the end of maintenance');
    insert_reaches($t, qw(pg1 pg3));
    ok($c->in_recovery('pg1'), 'the old primary stays a replica');
    $t->stop;
};

my $r = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $r->command, min_interval => 0 } });

subtest "a copy has another node's slot and a fixed timeline" => sub {
    $c->stop('pg1');
    restart_with('pg3', 'postgresql.auto.conf', "primary_slot_name = 'tanist_pg1'\nrecovery_target_timeline = 'current'");
    $c->poll_sql('pg3', 'SELECT slot_name FROM pg_stat_wal_receiver', 'tanist_pg1');
    like(($t->cli('check', '--live'))[2], qr/warning: node pg3 has a recovery target/, 'check --live names the setting');
    $r->hold($_) for qw(start rewind);
    $t->start;
    ok($c->poll_sql('pg3', 'SELECT slot_name FROM pg_stat_wal_receiver', 'tanist_pg3'), 'it gets its own slot');
    $r->release($_) for qw(start rewind);
    $r->all_follow($t, 'pg2');
    ok($t->wait_for_event('recovery_target.cleared', 0, node => 'pg3'), 'the timeline is taken out of its files');
    my ($rc, $out, $err) = $t->cli('switchover', '--to', 'pg1', '--yes');
    is($rc, 0, 'a switchover') or diag($out, $err);
    insert_reaches($t, qw(pg2 pg3));
    $r->all_follow($t, 'pg1');
    is($c->sql('pg3', 'SHOW recovery_target_timeline'), 'latest', 'pg3 was restarted for the new timeline');
};

subtest 'the only replica with the last commit has stopped at its target' => sub {
    $t->stop;
    restart_with('pg2', 'postgresql.auto.conf', "recovery_target_name = 'mine'");
    $t->set('failover', synchronous => 'quorum')->start;
    $t->wait_ready(writer => 'pg1');
    my $mark = $t->log_offset;
    $r->hold($_) for qw(start rewind);
    $c->stop('pg3');
    $c->sql('pg1', q(SELECT pg_create_restore_point('mine')));
    insert_reaches($t);
    $c->poll_sql('pg2', 'SELECT pg_is_wal_replay_paused()');
    $c->stop('pg1');
    $c->start('pg3');
    is($t->wait_for_event('failover.done', $mark)->{node}, 'pg3', 'a failover promotes the other replica');
    is($c->sql('pg3', 'SELECT count(*) FROM t', 'app'), $rows, 'which has fetched that commit');
};

$t->stop;
done_testing();
