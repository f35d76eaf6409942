# Without a quorum, a primary that is away may have more commits than its replicas, and may be back for other clients already.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Relay;
use Tanist;
use TanistCluster;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\nwal_retrieve_retry_interval = 1h");
$c->sql('pg1', 'SET ROLE app; CREATE TABLE t AS SELECT 1 AS i', 'app');
my %settings = (routing => { max_lag => 'off', max_lag_bytes => 0 }, failover => { mode => 'follow', client_hold => '10min' });
my ($late, $early) = map { Tanist->new(cluster => $c, settings => \%settings) } 1, 2;
my $relay = Relay->new(port => $c->node('pg1')->port);
$late->set('node pg1', host => '127.0.0.1', port => $relay->port);
$_->start for $late, $early;
$late->wait_current;
my ($default, $weaker, $confined) = map { $late->wire } 1 .. 3;
my $writing = $early->wire;
$weaker->value('SET tanist.consistency = session');
$confined->value('SET tanist.route = replica');
$_->value('TABLE t') for $default, $weaker, $confined;

$c->node('pg1')->stop('fast');
$relay->set(mode => 'refuse');
poll_until(sub { !($_->console('SHOW CLUSTERS'))[0]{writer} }) for $late, $early;
is($weaker->value('TABLE t'), 1, 'a weaker level goes on without the primary');
is($confined->value('TABLE t'), 1, 'and so does route = replica');

$c->node('pg1')->start;
is($writing->query('UPDATE t SET i = 2')->{tags}[0], 'UPDATE 1', 'the tanist that reaches the primary first commits at once');
$default->send_message('Q', Wire::cstr('TABLE t'));
eventually_ok(sub { grep { ($_->{waits_for} // '') eq 'no-writer' } $late->console('SHOW CLIENTS') }, 'a read of the other one waits');
$relay->set(mode => 'pass');
is($default->result->{rows}[0][0], 2, 'and then sees that commit');

$_->stop for $late, $early;
done_testing();
