# Each answer of etcd takes half a second. The leader stays, commands work, and a dead primary is replaced.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Relay;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $relay = Relay->new(port => $etcd->urls =~ /(\d+)$/);
my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my @t = map {
    Tanist->new(cluster => $c,
        settings => { failover => { mode => 'automatic' }, coordination => { etcd => 'http://127.0.0.1:' . $relay->port, name => "t$_", address => "t$_" } })
} 1 .. 2;
$_->start for @t;
poll_until(sub { $t[0]->decides });

$relay->set(delay => 0.5, way => 's2c');
eventually_ok(sub { ($t[1]->cli('status'))[1] =~ /etcd is too slow: a write took \d+ ms/ }, 'status names the slow etcd');
is(($t[1]->cli(qw(drain pg3)))[0], 0, 'a command reaches the leader');
$c->kill9('pg1');
ok($t[0]->wait_for_event('failover.done', 0, node => 'pg2'), 'the primary is replaced');
is($_->wire->query('INSERT INTO t VALUES (1)')->{error}, undef, "$_->{name} writes") for @t;
is(scalar(map { $_->events('office.taken', 0) } @t), 1, 'all in one term');

$relay->set(delay => 0);
eventually_ok(sub { ($t[1]->cli('status'))[1] !~ /too slow/ }, 'the warning ends');
$_->stop for @t;
done_testing();
