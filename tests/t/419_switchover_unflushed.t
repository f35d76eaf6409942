# A switchover keeps the commits of a session that does not wait for the flush.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Pump qw(pump_if_running);
use TestEnv qw($binary);
use IPC::Run ();
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t (i int)', 'app');
my $t = Tanist->new(cluster => $c);
$t->start;
my $acknowledged = 0;

# The first delay is waited for; with the second, the switchover takes a checkpoint.
for ([qw(pg1 pg2 300ms)], [qw(pg2 pg3 10s)]) {
    my ($from, $to, $delay) = @$_;
    $c->sql($from, "ALTER SYSTEM SET wal_writer_delay = '$delay'; SELECT pg_reload_conf()");
    $t->wait_ready(writer => $from);
    my $s = $t->wire;
    $s->query('SET synchronous_commit = off');
    my $out = '';
    my $command = IPC::Run::start([ $binary, 'switchover', '--to', $to, '--yes', '-c', $t->conf_file ], '<', \undef, '>&', \$out);
    while (pump_if_running($command)) {
        $acknowledged++ unless $s->query('INSERT INTO t VALUES (1)')->{error};
    }
    ok($command->finish, "wal_writer_delay = $delay: the switchover succeeds") or diag($out);
    is($c->sql($to, 'SELECT count(*) FROM t', 'app'), $acknowledged, "wal_writer_delay = $delay: no acknowledged commit is lost");
    $c->stop($from, 'immediate');
}

$t->stop;
done_testing();
