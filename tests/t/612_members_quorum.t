# Several tanists in quorum mode: the decider forms the quorum, its steps recorded in the store, and a failover loses nothing.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

my @t = map {
    Tanist->new(
        cluster  => $c,
        settings => { failover => { synchronous => 'quorum' }, coordination => { etcd => $etcd->urls, name => "t$_", address => "t$_" } })
} 1 .. 2;
$_->start(wait => 0) for @t;
ok($_->wait_topology(0), "$_->{name} serves") for @t;
eventually_ok(sub { $c->sql('pg1', 'SHOW synchronous_standby_names') =~ /^ANY 1/ }, 'commits wait for a quorum');
eventually_ok(sub { grep { $_->events('quorum.safe', 0) } @t }, 'it is safe');
eventually_ok(sub { 2 == grep { my ($row) = $_->console('SHOW CLUSTERS'); ($row->{failover_safe} // '') eq 't' } @t }, 'and every tanist says so');
is($_->wire->query('INSERT INTO t VALUES (1)')->{error}, undef, "writes through $_->{name}") for @t;

$c->kill9('pg1');
ok($c->gone('pg1'), 'the primary dies');
is($_->wire->query('INSERT INTO t VALUES (2)', 20 * $TestEnv::slow)->{error}, undef, "after the failover $_->{name} writes") for @t;
my ($new) = grep { !$c->in_recovery($_) } qw(pg2 pg3);
is($c->sql($new, 'SELECT count(*) FROM t', 'app'), 4, 'nothing was lost');

done_testing;
