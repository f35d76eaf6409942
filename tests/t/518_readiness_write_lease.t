# Asynchronous mode with several tanists: logins are held during a switchover and a failover, and refused while etcd is away.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use IPC::Run ();
use Readiness;
use TanistCluster;
use TestEnv qw(poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# Only asynchronous mode needs the write lease.
Tanist->always(failover => { synchronous => 'off' });

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my ($leader, $other) = map {
    Readiness::daemon(cluster => $c, name => "t$_", settings => {
            failover     => { drain_timeout => '60s', client_hold => '90s', min_interval => 0 },
            coordination => { etcd => $etcd->urls, name => "t$_", decide => $_ == 1 ? 'on' : 'off' } })
} 1 .. 2;
$_->start for $leader, $other;
Readiness::says($_, $Readiness::WELL, "$_->{name}: all is well") for $leader, $other;

subtest 'etcd is away, and one member has no failsafe mode' => sub {
    $other->stop;
    $other->set(coordination => failsafe => 'off')->start;
    $etcd->kill9('m1');
    Readiness::says($_, 'no-permit: status 6, readyz 503, login 57P03, metric 0', "$_->{name} refuses logins") for $leader, $other;
    is(Readiness::login($other, port => $other->{reads}), 'ok', 'but not on the port for reads');
    ok(!Readiness::cluster($other)->{failover_possible}, 'a failover would not work');
    $etcd->start('m1');
    Readiness::says($_, $Readiness::WELL, "$_->{name}: etcd is back") for $leader, $other;
};

subtest 'a switchover waits for a transaction' => sub {
    $leader->wait_candidates('pg2');
    my $open = $leader->wire;
    is($open->query('BEGIN; INSERT INTO t VALUES (1)')->{error}, undef, 'which is open');
    my $remote = $other->wire;
    is($remote->query('BEGIN; INSERT INTO t VALUES (2)')->{error}, undef, 'and for one on the other member');
    my $switchover = IPC::Run::start([ $TestEnv::binary, qw(switchover --to pg2 --yes -c), $leader->conf_file ], '>', \my $out, '2>&1');
    Readiness::says($_, 'changing: status 6, readyz 200, login ok, metric 0', "$_->{name} holds new clients") for $leader, $other;
    $open->terminate;
    is($remote->query('SELECT pg_sleep(1); COMMIT')->{error}, undef, 'which commits after the leader has drained');
    ok($switchover->finish, 'the switchover ends') or diag($out);
    is($c->sql('pg2', 'SELECT a FROM t', 'app'), '2', 'the new primary has that commit');
    Readiness::says($_, $Readiness::WELL, "$_->{name}: all is well again") for $leader, $other;
};

subtest 'the primary crashes' => sub {
    $leader->wait_candidates('pg3');
    my %answers;
    $c->kill9('pg2');
    poll_until(sub {
            $answers{ Readiness::login($_) } = 1 for $leader, $other;
            my $row = Readiness::cluster($other);
            return $row->{can_write} && $row->{writer} eq 'pg3';
        });
    is(join(' ', keys %answers), 'ok', 'no member refuses a login during the failover');
};

$_->stop for $leader, $other;
done_testing();
