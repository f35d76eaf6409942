# Several tanists in front of one cluster, with a real store: one decides, all serve, a failover and a switchover are one for all.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;
use Time::HiRes qw(time);

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 3);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

my @t = map {
    my $t = Tanist->new(cluster => $c, settings => { failover => { demote => 'sql', min_interval => '0' }, coordination => { etcd => $etcd->urls, name => "t$_" } });
    $t->set('coordination', address => '127.0.0.1:' . $t->port);
    $t
} 1 .. 3;
$_->start(wait => 0) for @t;
ok($_->wait_topology(0), "$_->{name} serves") for @t;

sub deciders { return grep { $_->decides } @t }
eventually_ok(sub { deciders() == 1 }, 'one of them decides') or diag(scalar deciders());
my ($decider) = deciders();
my @others = grep { $_ != $decider } @t;

sub insert
{
    my ($t) = @_;
    return $t->wire->query('INSERT INTO t VALUES (1)', 20 * $TestEnv::slow)->{error};
}
is(insert($_), undef, "writes through $_->{name}") for @t;

# ---- Switchover ----

my @wires = map { $_->wire } @t;
$decider->wait_ready(writer => 'pg1');
my ($rc, $out, $err) = $decider->cli('switchover', '--yes', '--to', 'pg2');
is($rc, 0, 'a switchover') or diag($out, $err);
is($_->query('INSERT INTO t VALUES (2)')->{error}, undef, 'the same sessions write on') for @wires;
is($c->sql('pg2', 'SELECT count(*) FROM t', 'app'), 6, 'to the new primary') if $rc == 0;
eventually_ok(sub { $c->running('pg1') && $c->in_recovery('pg1') }, 'the old one is a replica') or diag('it is not');

# ---- Failover ----

$decider->wait_ready(writer => 'pg2', replicas => [qw(pg1 pg3)]);
my $at = time;
$c->kill9('pg2');
ok($c->gone('pg2'), 'the primary dies');
is(insert($_), undef, "after the failover $_->{name} writes") for @t;
note(sprintf 'writes through all after %.0f ms', 1000 * (time - $at));
is(scalar(map { $_->events('failover.announced', 0) } @others), 0, 'one has done it for all');

# ---- The decider dies ----

$at = time;
$decider->stop(signal => 'KILL', check => 0);
eventually_ok(sub { deciders() == 1 }, 'another one decides', 15);
note(sprintf 'after %.0f ms', 1000 * (time - $at));
is(insert($_), undef, "$_->{name} writes") for @others;

# ---- A clean stop hands over ----

($decider) = deciders();
my ($last) = grep { $_ != $decider } @others;
$at = time;
$decider->stop;
eventually_ok(sub { grep { $_ == $last } deciders() }, 'the last one decides');
cmp_ok(time - $at, '<', 3 * $TestEnv::slow, 'at once');
is(insert($last), undef, 'and writes');

$last->stop;
done_testing();
