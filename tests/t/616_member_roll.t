# tanist roll with two members and two nodes: it works on the one that does not lead, and it goes on under the next leader.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use Load;
use NodeRepair;
use TestEnv qw(eventually_ok poll_until);
use IPC::Run ();
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# In quorum mode, a roll of two nodes has no switchover.
Tanist->always(failover => { synchronous => 'off' });
my $etcd = EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 1);
Load->prepare($c);
my $nodes = NodeRepair->new($c);
my ($leader, $other) = map {
    Tanist->new(cluster => $c, settings => { failover => { node_command => $nodes->command }, coordination => { etcd => $etcd->urls, name => "t$_" } })
} 1, 2;
$_->start for $leader, $other;

sub drained { return join ' ', map { $_->{node} } grep { $_->{drained} eq 't' } $other->console('SHOW NODES') }

my $load = Load->new(tanist => $other, writers => 2, readers => 1, txns => 1);
$load->wait_acks(3);
my ($rc, $out, $err) = $other->cli('roll', '--yes');
is($rc, 0, 'a member that does not lead passes the roll on') or diag("$out$err");
like($out, qr/^longest pause of a client of this member: [1-9]\d* ms$/m, '... and adds the pause of its own clients');
ok($load->wait_acks(3), 'every client goes on');
my $s = $load->stop;
is(Load::describe(map { @$_ } @$s{qw(errors closed died)}), '', 'no client saw an error');
is($nodes->calls, 'restart pg2, stop pg1, start pg1', 'the actions');
$nodes->all_follow($leader, 'pg2');
# The member that gets the command first plans the roll from its own probes.
poll_until(sub { ($other->cli('roll', '--dry-run'))[0] == 0 });

$nodes->before('restart', 'pg1', 'block; exit');
my $roll = IPC::Run::start([ $TestEnv::binary, qw(roll --yes -c), $other->conf_file ], '>&', \$out);
$nodes->reached;
eventually_ok(sub { drained() eq 'pg1' }, 'every member drains the replica');
$leader->kill9;
$nodes->release;
ok($roll->finish, 'the roll outlasts its leader') or diag($out);
is(scalar($other->events('switchover.done', 0)), 1, '... with one switchover');
$nodes->all_follow($other, 'pg1');
eventually_ok(sub { drained() eq '' }, 'the next leader undrains the replica');

$other->stop;
done_testing();
