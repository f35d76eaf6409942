# A replica's control file keeps the old timeline until its next restartpoint. Soon after a switchover, such a replica crashes together
# with the primary, and has commits that the other replica lacks.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Current;
use NodeRepair;
use PostgreSQL::Test::Utils;
use TanistCluster;
use Tanist;
use TestEnv qw($top eventually_ok poll_until);
use Test::More;

# A page that a replica writes out moves its control file too. pg_rewind needs full_page_writes.
my $c = TanistCluster->new(replicas => 2, slots => 0, fresh => ['full_page_writes'], conf => 'bgwriter_lru_maxpages = 0');
my $r = NodeRepair->new($c);
$c->sql('pg1', 'CREATE TABLE ledger (i int); GRANT ALL ON ledger TO app', 'app');
# One change of the primary follows the other here.
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'automatic', synchronous => 'quorum', min_interval => 0, node_command => $r->command } });
$t->start;
my $rows = 0;

# Only pg3 gets the last commits of the new primary pg2. Both then crash, and so do the nodes of @also. Returns the log's offset.
sub crash_after_switchover
{
    my @also = @_;
    $t->wait_ready;
    is(($t->cli(qw(switchover --to pg2 --yes)))[0], 0, 'a switchover begins a timeline');
    $r->all_follow($t, 'pg2');
    $t->safe_psql('app', 'INSERT INTO ledger VALUES (0)');
    # tanist forgets a replica's timeline only if it restarts before a position that it has shown.
    my $lsn = $c->sql('pg2', 'SELECT pg_current_wal_flush_lsn()');
    poll_until(sub { !Current::samples($t, $lsn, { pg1 => 1, pg3 => 1 }) });
    my $sender = $c->sql('pg2', "SELECT active_pid FROM pg_replication_slots WHERE slot_name = 'tanist_pg1'");
    kill 'STOP', $sender;
    $t->safe_psql('app', 'INSERT INTO ledger VALUES (1)') for 1 .. 3;
    $rows += 4;
    my $control = 'SELECT greatest(timeline_id, min_recovery_end_timeline) < received_tli
        FROM pg_control_checkpoint(), pg_control_recovery(), pg_stat_wal_receiver';
    is($c->sql('pg3', $control), 't', 'the control file of pg3 names an earlier one');
    my $mark = $t->log_offset;
    $r->power_off('pg3');
    $r->power_off('pg2', $sender);
    $r->power_off($_) for @also;
    return $mark;
}

# The node starts, and its replay stands at the first commit.
sub start_with_slow_replay
{
    my ($name) = @_;
    my $mark = $t->log_offset;
    $c->node($name)->append_conf('postgresql.auto.conf', "recovery_min_apply_delay = '1h'");
    $r->power_on($name);
    $c->start($name) if !$c->running($name);
    return $t->wait_for_event('node.up', $mark, node => $name);
}

sub finish_replay { my ($name) = @_; return $c->delay_replay(0, $name) }

sub every_row_survives
{
    my ($name, $mark) = @_;
    $t->wait_for_event('failover.done', $mark);
    return is($t->safe_psql('app', 'SELECT count(*) FROM ledger'), $rows, $name);
}

my $mark = crash_after_switchover();
start_with_slow_replay('pg3');
eventually_ok(sub { ($t->cli('status'))[1] =~ /pg3 has not shown its timeline/ }, 'a replica that still replays its own WAL does not count');
finish_replay('pg3');
every_row_survives('after its replay, the failover keeps its commits', $mark);
$r->power_on('pg2');
$r->whole($t, 'the old primary returns');

$mark = crash_after_switchover('pg1');
start_with_slow_replay($_) for qw(pg1 pg3);
finish_replay($_) for qw(pg1 pg3);
every_row_survives('a failover follows the restart of both replicas', $mark);
$r->power_on('pg2');
$r->whole($t, 'the old primary returns');

SKIP: {
    skip 'rights to set a parameter exist since PostgreSQL 15', 4 if $c->version < 15;
    my ($grants) = slurp_file("$top/doc/servers.md") =~ /^```sql\n(.*?)^```/ms;
    $c->sql($c->primary, $grants =~ s/\btanist\b/guard/gr =~ s/REPLICATION PASSWORD '\.\.\.'/PASSWORD 'guard-secret'/r);
    $c->wait_catchup;
    my $pass = $t->dir . '/guard.pgpass';
    append_to_file($pass, "*:*:*:guard:guard-secret\n");
    chmod 0600, $pass;
    $t->set('cluster prod', monitor => "'user=guard dbname=postgres passfile=$pass'")->restart;

    $mark = crash_after_switchover();
    start_with_slow_replay('pg3');
    finish_replay('pg3');
    $t->wait_for_event('timeline.unknown', $mark, node => 'pg3');
    eventually_ok(sub { ($t->cli('status'))[1] =~ /pg3 has not shown its timeline/ }, 'without REPLICATION, status says why nothing is promoted');
    $c->sql('pg3', 'CHECKPOINT') for 1, 2;
    every_row_survives('the remedy of the log lets the failover keep every commit', $mark);
}

$t->stop;
done_testing();
