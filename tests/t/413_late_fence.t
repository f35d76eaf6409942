# The statement that fences the primary is delayed until its switchover has been aborted. The primary takes writes afterwards.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run ();
use Relay;
use TanistCluster;
use Tanist;
use TestEnv qw($binary poll_until);
use PostgreSQL::Test::Utils;
use Test::More;

# The replica does not stream through the relay, so it could not join a quorum.
Tanist->always(failover => { synchronous => 'off' });

my $FENCE = 'ALTER SYSTEM SET default_transaction_read_only';
my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE ledger (i int); GRANT ALL ON ledger TO app', 'app');
my $record = PostgreSQL::Test::Utils::tempdir() . '/record';
my $relay = Relay->new(port => $c->node('pg1')->port, record => $record);
my $t = Tanist->new(cluster => $c, settings => { 'node pg1' => { port => $relay->port } });
$t->start;

for my $end (qw(cancel timeout)) {
    $t->wait_ready;
    my $offset = -s $record;
    $relay->hold($FENCE);
    my $switchover = IPC::Run::start([ $binary, qw(switchover --yes -c), $t->conf_file ], '>&', \my $out);
    poll_until(sub { index(slurp_file($record, $offset), unpack 'H*', $FENCE) >= 0 });
    $t->cli('cancel') if $end eq 'cancel';
    $switchover->finish;
    like($out, $end eq 'cancel' ? qr/aborted: canceled/ : qr/could not be fenced/, "$end: the switchover is aborted");

    # When all sessions of tanist have ended, no statement is on its way any more.
    $relay->release;
    $t->stop;
    $c->poll_sql('pg1', q(SELECT count(*) = 0 FROM pg_stat_activity WHERE application_name = 'tanist'));
    is($c->sql('pg1', q(SELECT count(*) FROM pg_file_settings WHERE name = 'default_transaction_read_only')), 0, "$end: no fence is left");
    $t->start;
    is($t->wire->query('INSERT INTO ledger VALUES (1)')->{error}, undef, "$end: the primary takes writes");
}
$t->stop;
done_testing();
