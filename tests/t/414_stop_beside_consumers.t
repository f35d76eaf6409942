# A node's shutdown waits until each logical consumer has confirmed all WAL. No way of stopping one waits for a consumer that has
# received everything, and one that is still receiving gets its time.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use NodeRepair;
use Wire;
use TestEnv qw($top poll_until);
use IPC::Run ();
use POSIX ();
use PostgreSQL::Test::Utils;
use Time::HiRes ();
use Test::More;

my $c = TanistCluster->new(replicas => 1, fresh => ['full_page_writes'], conf => 'wal_level = logical');
$c->sql('pg1', 'CREATE TABLE t (i int)', 'app');
my $nodes = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $nodes->command, mode => 'manual', min_interval => 0 } });
$t->start;
my $dir = PostgreSQL::Test::Utils::tempdir_short();
my ($slots, @consumers) = (0);

# Streams a slot until the connection ends, and reports each position at once, or else `write`. Its flush position is 1, or 0 for none.
sub stream
{
    my ($slot, %o) = @_;
    my $w = Wire->connect(port => $o{port}, user => 'tanist', password => 'tanist-secret', database => 'app', parameters => { replication => 'database' });
    $w->send_message('Q', Wire::cstr("START_REPLICATION SLOT $slot LOGICAL 0/0"));
    my $received = 0;
    while (my $m = $w->read_message) {
        return if $m->[0] eq 'E';
        next if $m->[0] ne 'd';
        my ($kind, $lsn) = unpack 'aQ>', $m->[1];
        $received = $lsn if $lsn > $received;
        if ($kind eq 'w' && $m->[1] =~ /INSERT: i\[integer\]:(\d+)/) {
            append_to_file("$dir/$slot", "$1\n");
            Time::HiRes::sleep($o{seconds_a_row} // 0);
        }
        $w->send_message('d', pack 'aQ>4C', 'r', $o{write} // $received, $o{flush} // 1, 0, 0, 0);
    }
    return;
}

# Starts a consumer of a new slot, which connects again at once. Returns the slot.
sub consumer
{
    my ($name, %o) = @_;
    my $slot = 'slot' . ++$slots;
    my $create = "SELECT pg_create_logical_replication_slot('$slot', 'test_decoding')";
    if ($o{primary}) {
        # A replica's slot needs a snapshot that the primary logs later.
        my $psql = IPC::Run::start([ 'psql', '-Xqc', $create, $c->node($name)->connstr('app') ], '>', \my $row);
        poll_until(sub { $c->sql($o{primary}, 'SELECT pg_log_standby_snapshot()'); $psql->pump_nb if $psql->pumpable; $row });
        $psql->finish;
    } else {
        $c->sql($name, $create, 'app');
    }
    append_to_file("$dir/$slot", '');
    my $pid = fork() // die "fork: $!\n";
    if ($pid == 0) {
        local @SIG{qw(TERM ALRM PIPE)} = qw(DEFAULT DEFAULT IGNORE);
        alarm $TestEnv::timeout;
        while (getppid() > 1) {
            eval { stream($slot, port => $c->node($name)->port, %o); 1 } or Time::HiRes::sleep(0.01);
        }
        POSIX::_exit(0);
    }
    push @consumers, $pid;
    $c->poll_sql($name, "SELECT count(*) = 1 FROM pg_stat_replication JOIN pg_replication_slots ON active_pid = pid WHERE slot_name = '$slot' AND write_lsn IS NOT NULL");
    return $slot;
}

sub rows_of { my ($slot) = @_; my %rows = map { $_ => 1 } split /\n/, slurp_file("$dir/$slot"); return scalar keys %rows }

sub end_consumers
{
    kill 'KILL', @consumers;
    waitpid $_, 0 for splice @consumers;
    return $nodes->find_servers;
}

# Writes 20 rows, and waits until these consumers have them.
sub write_rows
{
    my ($name, @slots) = @_;
    $c->sql($name, 'INSERT INTO t SELECT generate_series(1, 20)', 'app');
    return poll_until(sub { !grep { rows_of($_) < 20 } @slots });
}

# Runs the command, after which `$primary` serves.
sub stop_beside
{
    my ($how, $primary, @command) = @_;
    my ($rc, $out, $err) = $t->cli(@command, '--yes');
    $nodes->find_servers;
    is($rc, 0, "$how: done") or die "$out$err\n";
    note $out;
    end_consumers();
    ok($nodes->all_follow($t, $primary), "$how: $primary has its replica");
    return;
}

write_rows('pg1', consumer('pg1'), consumer('pg1', flush => 0), consumer('pg1', port => $t->port));
stop_beside('node_command', 'pg2', qw(switchover --to pg2 --accept-data-loss));

# A roll restarts such a primary in its place. Since PostgreSQL 16, a replica can have consumers too.
$nodes->calls;
write_rows('pg2', consumer('pg2'), $c->version >= 16 ? consumer('pg1', primary => 'pg2') : ());
stop_beside('roll', 'pg2', 'roll');
like($nodes->calls, qr/restart pg2/, 'roll: the primary was restarted');

$t->set(failover => node_command => undef, demote => 'sql');
$t->reload;
write_rows('pg2', consumer('pg2'), consumer('pg2', flush => 0));
stop_beside('demote = sql', 'pg1', qw(switchover --to pg1 --accept-data-loss));

# A consumer that never reports all WAL as received costs two thirds of this time.
$t->set(failover => catchup_timeout => '15s');
$t->reload;
my $slow = consumer('pg1', flush => 0, seconds_a_row => 0.15);
write_rows('pg1', consumer('pg1', write => 1));
stop_beside('demote = sql, consumers that lag', 'pg2', qw(switchover --to pg2 --accept-data-loss));
is(rows_of($slow), 20, 'a slow consumer has got every change');
$t->stop;

# The stop of a major upgrade, as for version 16. The whole command needs hosts.
{
    write_rows('pg2', consumer('pg2'));
    $c->poll_sql('pg2', 'SELECT bool_or(flush_lsn < write_lsn AND write_lsn >= pg_current_wal_flush_lsn()) FROM pg_stat_replication');
    my $script = <<'END';
. "$1/contrib/hooks/node.d/base.sh"; . "$1/contrib/hooks/node.d/server.sh"; . "$1/contrib/hooks/setup.d/upgrade.sh"
trap - EXIT
declare -A given
data=$2 major=16 conninfo=$3
own_sql() { psql -XAtc "$1" "$conninfo"; }
stop_primary
END
    my @arguments = ($top, $c->node('pg2')->data_dir, $c->node('pg2')->connstr('postgres'));
    ok(IPC::Run::run([ 'timeout', 30, 'bash', '-c', $script, 'bash', @arguments ], '>&', \my $said), 'major upgrade: the primary stops');
    note $said;
    end_consumers();
}

END { kill 'KILL', @consumers }

done_testing();
