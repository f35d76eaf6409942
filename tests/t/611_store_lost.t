# The store is away, and failsafe mode is off. Quorum mode: writes go on, for nobody could promote without revoking. Asynchronous mode: they go on for
# coordination.patience, and wait then. When it is back all is as before, and no client saw an error.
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

my $etcd = EtcdCluster->new(members => 3);
my $c    = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

sub members
{
    my (%failover) = @_;
    my @t = map { Tanist->new(cluster => $c, settings => { failover => \%failover, coordination => { etcd => $etcd->urls, name => "t$_", patience => '4s', failsafe => 'off' } }) } 1 .. 2;
    $_->start(wait => 0) for @t;
    ok($_->wait_topology(0), "$_->{name} serves") for @t;
    eventually_ok(sub { grep { $_->decides } @t }, 'one decides');
    return @t;
}

# True if an INSERT succeeds. One that is held outlasts this wait.
sub insert
{
    my ($wire) = @_;
    my $error = $wire->query('INSERT INTO t VALUES (1)', 30 * $TestEnv::slow)->{error};
    diag(explain($error)) if $error;
    return !$error;
}

for my $mode ('asynchronous', 'quorum') {
    my @t = members($mode eq 'quorum' ? (synchronous => 'quorum', client_hold => '60s') : (synchronous => 'off', client_hold => '60s'));
    my @wires = map { $_->wire } @t;
    eventually_ok(sub { ($t[0]->console('SHOW CLUSTERS'))[0]{writer} eq 'pg1' }, "$mode: pg1 is the primary");
    ok(insert($_), "$mode: a write") for @wires;
    eventually_ok(sub { 2 == grep { (($_->console('SHOW CLUSTERS'))[0]{failover_safe} // '') eq 't' } @t }, "$mode: it is formed") if $mode eq 'quorum';
    my ($decider) = grep { $_->decides } @t;
    my %mark = map { $_ => $_->log_offset } @t;
    $etcd->kill9($_) for 'm1', 'm2';
    ok(insert($_), "$mode: it goes on without the store") for @wires;
    ok($decider->wait_for_event('office.lost', $mark{$decider}), "$mode: nobody decides any more");
    eventually_ok(sub { 2 == grep { ($_->console('SHOW MEMBERS'))[0]{state} eq 'silent' } @t }, "$mode: the write leases have run out");
    if ($mode eq 'quorum') {
        ok(insert($wires[0]), "$mode: writes go on for ever");
        $etcd->start($_) for 'm1', 'm2';
    } else {
        $wires[0]->send_message('Q', Wire::cstr('INSERT INTO t VALUES (2)'));
        ok($wires[0]->silent_for(1), "$mode: a write waits");
        ok(defined eval { $wires[1]->value('SELECT count(*) FROM t') }, "$mode: reads go on");
        $etcd->start($_) for 'm1', 'm2';
        my $r = $wires[0]->result(30 * $TestEnv::slow);
        ok(!$r->{error} && !$r->{closed}, "$mode: until the store is back") or diag(explain($r));
    }
    eventually_ok(sub { 1 == grep { $_->decides } @t }, "$mode: one decides again");
    ok(insert($_), "$mode: and all write") for @wires;
    is(scalar(map { $_->events('failover.detected', $mark{$_}) } @t), 0, "$mode: the primary was not given up");
    $_->stop for @t;
}
done_testing();
