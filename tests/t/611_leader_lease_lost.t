# The leader's lease expires during a switchover, and no other tanist is there to take it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use TanistCluster;
use Tanist;
use IPC::Run ();
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1);
my $t    = Tanist->new(cluster => $c,
    settings => { failover => { demote => 'sql', drain_timeout => '1min' }, coordination => { etcd => $etcd->urls, name => 't1' } });
$t->set(coordination => address => '127.0.0.1:' . $t->port)->start;
$t->wait_ready(writer => 'pg1');

my $open = $t->wire;
$open->value('BEGIN; SELECT txid_current()');
my $mark = $t->log_offset;
my $switchover = IPC::Run::start([ $TestEnv::binary, qw(switchover --yes --to pg2 -c), $t->conf_file ], '>', \my $out, '2>&1');
$t->wait_for_event('epoch.published', $mark, writer => 'none');
$etcd->freeze('m1');
ok(!$switchover->finish, 'the command fails');
like($out, qr/has lost the leader's lease .* see tanist status/, 'with the reason, and names no new leader');

$open->terminate;
$mark = $t->log_offset;
$etcd->thaw('m1');
ok($t->wait_for_event('office.taken', $mark), 'the same tanist leads again');
is($t->wire->query('SELECT txid_current()', $TestEnv::timeout)->{error}, undef, 'and clients write');

$t->stop;
done_testing();
