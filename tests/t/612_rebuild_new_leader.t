# tanist rebuild waits for its copy while the leader changes, and ends well.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use IPC::Run ();
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw($binary poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# A quorum would need the only replica.
Tanist->always(failover => { synchronous => 'off' });

my $etcd = EtcdCluster->new(members => 1);
my $c = TanistCluster->new(replicas => 1);
my $r = NodeRepair->new($c);
my @t = map {
    Tanist->new(cluster => $c,
        settings => { failover => { node_command => $r->command }, coordination => { etcd => $etcd->urls, name => "t$_", address => "t$_" } })
} 1 .. 2;
$_->start for @t;
poll_until(sub { $t[0]->decides });

sub rebuild_across
{
    my ($name, $change) = @_;
    $r->before('clone', 'pg2', 'block; exit 1');
    my $rebuild = IPC::Run::start([ $binary, qw(rebuild pg2 --yes -c), $t[1]->conf_file ], '>&', \my $out);
    $r->reached;
    $change->();
    $r->release;
    ok($rebuild->finish, "$name: the command succeeds") or diag($out);
    like($r->calls, qr/clone pg2.*clone pg2.*discard pg2/, "$name: by a second copy");
    $r->whole($t[1], "$name: the node serves");
    return;
}

rebuild_across('the leader dies', sub { $t[0]->kill9 });
rebuild_across('its own member loses the lease', sub {
    $etcd->freeze('m1');
    $t[1]->wait_for_event('office.lost', 0);
    $etcd->thaw('m1');
});

$t[1]->restart;
like(eval { $t[1]->console('REBUILD pg2 WAIT'); 'no error' } // $@, qr/no rebuild of pg2 is under way/, 'a WAIT alone begins no copy');
$t[1]->stop;
done_testing();
