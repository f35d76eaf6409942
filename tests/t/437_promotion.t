# A replica that is told to promote just as its WAL receiver ends goes to sleep for wal_retrieve_retry_interval first. tanist wakes it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run qw(start finish);
use TanistCluster;
use TestEnv qw($build eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => 'wal_retrieve_retry_interval = 1h');
my $n = $c->node('pg2');

sub pid_of { my ($type) = @_; return $c->sql('pg2', "SELECT pid FROM pg_stat_activity WHERE backend_type = '$type'") }

sub end_receiver
{
    my $pid = pid_of('walreceiver');
    kill 'TERM', $pid;
    return poll_until(sub { !kill 0, $pid });
}

# The interval counts from the last failure.
end_receiver();
ok($c->poll_sql('pg2', q(SELECT status = 'streaming' FROM pg_stat_wal_receiver)), 'after the first failure it streams again at once');

# The startup process finds both in one wake-up.
my $startup = pid_of('startup');
$c->poll_sql('pg2', "SELECT wait_event = 'RecoveryWalStream' FROM pg_stat_activity WHERE pid = $startup");
TestEnv::suspend($startup);
ok(end_receiver(), 'its receiver ends again');
my $promote = start([ "$build/terms", $n->host, $n->port, 0, 'promote' ], '<', \undef);
eventually_ok(sub { PostgreSQL::Test::Utils::slurp_file("/proc/$startup/status") =~ /^ShdPnd:\s*\w*[89a-f]\w\w$/m },
    'and the request to promote (SIGUSR2) waits');
kill 'CONT', $startup;

ok($c->poll_sql('pg2', 'SELECT NOT pg_is_in_recovery()'), 'it becomes a primary');
ok(finish($promote), 'the action ends well');
done_testing();
