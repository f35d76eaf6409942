# Only tanist loses the primary, and no client writes: the replicas veto a failover. A veto is valid for 2 s, so this file runs alone.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Relay;
use TestEnv qw(eventually_ok);
use Wire;
use Test::More;

# The replicas do not stream through the relay, so they could not join a quorum. The session goes on after an error.
Tanist->always(failover => { synchronous => 'off', lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (k int); ALTER TABLE t OWNER TO app', 'app');
$c->wait_catchup;
# tanist reaches the primary through a relay; the replicas reach it directly.
my $relay = Relay->new(port => $c->node('pg1')->port);
my $t = Tanist->new(cluster => $c);
$t->set('node pg1', port => $relay->port);
$t->set(failover => client_hold => '5min');    # however slow this machine is
$t->start;
$t->wait_ready;
$t->wait_current;

sub primary_row { return (grep { $_->{node} eq 'pg1' } $t->console('SHOW NODES'))[0] }

for my $name (qw(pg2 pg3)) {
    ok($c->poll_sql($name, q(SELECT current_setting('wal_receiver_timeout') = '2s')), "$name asks a silent primary for a sign of life");
}
isnt($c->sql('pg1', q(SELECT current_setting('wal_receiver_timeout'))), '2s', 'the primary is left alone');

my ($waiting, $reader) = ($t->wire, $t->wire);
$reader->value('SET tanist.route = replica');
my $mark = $t->log_offset;
$relay->set(mode => 'drop');
ok($t->wait_for_event('decide.verdict', $mark, verdict => 'down-vetoed'), 'the veto is an event');
$waiting->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1)'));
my $probes = primary_row()->{probes};
eventually_ok(sub { primary_row()->{probes} >= $probes + 6 }, 'the cut lasts three times as long as one veto');
is(scalar $t->events('failover.detected', $mark), 0, 'the primary is not given up');
is($reader->value('SELECT count(*) FROM t WHERE k = 0'), '0', 'reads with route = replica go on');

$relay->set(mode => $_) for qw(reset pass);
# If the write was on its way when its connection ended, its outcome may be unknown.
my $answer = $waiting->result;
my $told = $answer->{error}{C} // 'done';
like($told, qr/^(?:done|08007|40001)$/, 'healed: the write that waited is done or in doubt') or diag(explain($answer));
is($t->wire->query('INSERT INTO t VALUES (2)')->{error}, undef, 'a write is done');
is(scalar $t->events('failover.detected', $mark), 0, 'the primary was not given up');
is(scalar $t->events('failover.promote.sent', $mark), 0, 'nothing was promoted');
is(($t->console('SHOW CLUSTERS'))[0]{writer}, 'pg1', 'the writer is as before');
my %rows_after = (done => qr/^1$/, 40001 => qr/^0$/, '08007' => qr/^[01]$/);
like($c->sql('pg1', 'SELECT count(*) FROM t WHERE k = 1', 'app'), $rows_after{$told}, 'the table agrees with what the client was told');
eventually_ok(sub { 3 == grep { $_->{state} eq 'ok' && ($_->{node} eq 'pg1' || $_->{readable} eq 't') } $t->console('SHOW NODES') }, 'all is well again')
    or diag(explain([ $t->console('SHOW NODES') ]));

$t->stop;
done_testing();
