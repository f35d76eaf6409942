# etcd is named by a host name, and the name server is slow, silent or has a new answer.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Hosts;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use JSON::PP ();
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd  = EtcdCluster->new(members => 1);
my $c     = TanistCluster->new(replicas => 0);
my $hosts = Hosts->new;
my $url   = 'http://etcd.test:' . $etcd->member('m1')->{client};
my $t     = Tanist->new(cluster => $c, env => $hosts->env, settings => { coordination => { etcd => $url, name => 't', patience => '2s' } });

# The manager answers this, so it fails while the manager is blocked.
sub own
{
    my (undef, $out, $err) = $t->cli('status', '--format', 'json');
    return $out ? JSON::PP::decode_json($out)->{members}[0] : die "status: $err\n";
}
sub state_ok { my ($state, $name) = @_; return eventually_ok(sub { own()->{state} eq $state }, $name) }
sub reason_ok { my ($reason, $name) = @_; return eventually_ok(sub { (own()->{reason} // '') =~ $reason }, $name) }

$hosts->set('etcd.test', 'silent');
$t->start(topology => 0);
reason_ok(qr/cannot resolve the host name: the name server has not answered/, 'a silent name server is named');
$t->stop;

$hosts->set('etcd.test', 'fail');
$t->start(topology => 0);
reason_ok(qr/cannot resolve the host name: .*name resolution/, 'a failed lookup is named');

$hosts->set('etcd.test', '127.0.0.2');
reason_ok(qr/connect/i, 'the name leads to an address without etcd');

$hosts->set('etcd.test', 'slow', '127.0.0.2', '127.0.0.1');
state_ok('following', 'a lookup that outlasts a request brings another address');
{
    local %ENV = (%ENV, %{ $hosts->env });
    like(($t->cli('check', '--live', '--timeout', 30))[2], qr/^etcd \Q$url\E: ok$/m, 'check --live waits for such a lookup');
}

$hosts->set('etcd.test', 'silent');
$etcd->kill9('m1');
state_ok('silent', 'etcd is away, and the name server too');
$etcd->start('m1');
state_ok('following', 'the last known addresses serve when etcd is back');
$t->stop;
done_testing();
