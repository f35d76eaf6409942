# Several tanists: a member that cannot serve writes says so everywhere, and sends logins on to the next host.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Readiness;
use Relay;
use TanistCluster;
use TestEnv qw(eventually_ok);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');

sub member
{
    my ($name, %coordination) = @_;
    return Readiness::daemon(cluster => $c, name => $name, settings => {
            failover     => { synchronous => 'quorum' },
            coordination => { etcd => $etcd->urls, name => $name, patience => '2s', %coordination } });
}

sub refuses { my ($reason) = @_; return "$reason: status 6, readyz 503, login 57P03, metric 0" }

my $relay = Relay->new(port => $c->node('pg1')->port);
my ($leader, $other) = (member('leader'), member('other', decide => 'off'));
$other->set('node pg1', port => $relay->port);
$_->start for $leader, $other;
eventually_ok(sub { Readiness::cluster($other)->{failover_safe} }, 'the quorum is formed');
Readiness::says($_, $Readiness::WELL, "$_->{name}: all is well") for $leader, $other;
eventually_ok(sub { Readiness::metric($other, 'tanist_cluster_healthy') eq '1' }, 'a member need not lead to be healthy');

subtest 'one member cannot reach the primary' => sub {
    $relay->set(mode => 'reset');
    $relay->set(mode => 'refuse');
    Readiness::says($other,  refuses('unreachable'), 'it refuses logins');
    Readiness::says($leader, $Readiness::WELL,       'the leader does not');
    is($other->{http}->get('/readyz?for=logins')->{status}, 503, 'no balancer should use it');
  SKIP: {
        skip 'libpq tries its next host after 57P03 since version 14', 1 if $c->node('pg1')->pg_version < 14;
        my %both = (host => '127.0.0.1,127.0.0.1', port => $other->port . ',' . $leader->port);
        is($other->safe_psql('app', 'INSERT INTO t VALUES (1) RETURNING a', %both), '1', 'a list of hosts leads to the leader');
    }
    is(Readiness::login($other, port => $other->{reads}), 'ok', 'its port for reads accepts logins');
    is(scalar $other->console('SHOW CLUSTERS'), 1, 'and so does its console');
    $relay->set(mode => 'pass');
    Readiness::says($other, $Readiness::WELL, 'the network is repaired');
};

subtest 'etcd is away' => sub {
    eventually_ok(sub { 2 == grep { ($_->console('SHOW MEMBERS'))[0]{failsafe} eq 'ready' } $leader, $other }, 'both are in the roster');
    $etcd->kill9('m1');
    eventually_ok(sub { Readiness::cluster($leader)->{failover_reason} eq 'no-etcd' }, 'a failover would not work');
    is(Readiness::metric($leader, 'tanist_cluster_failover_possible'), 0, 'says the metric, too');
    Readiness::says($leader, $Readiness::WELL, 'quorum mode goes on writing');
};

subtest 'a member starts while etcd is away' => sub {
    $other->stop;
    $other->start(topology => 0);
    Readiness::says($other, $Readiness::WELL, 'the leader confirms its journal');
    $other->stop;
    unlink $other->dir . '/prod.journal' or die "unlink: $!\n";
    $other->start(topology => 0);
    Readiness::says($other, refuses('no-etcd'), 'without a journal it refuses logins');
};

subtest 'the primary dies while etcd is away' => sub {
    $c->kill9('pg1');
    Readiness::says($leader, refuses('isolated'), 'clients cannot write');
    like(($leader->cli('status'))[1], qr/failover_possible: this tanist does not reach etcd/, 'status promises no failover');
};
$_->stop for $leader, $other;

done_testing();
