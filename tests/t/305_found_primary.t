# Follow mode with nothing but a headless service: the primary is a found node too. Two members get different answers.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use EtcdCluster;
use Hosts;
use Relay;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $c = TanistCluster->new(replicas => 1);
my $etcd = EtcdCluster->new(members => 1);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my %server = (1 => 'pg1', 2 => 'pg2', 3 => 'pg2');
my %relay = map { $_ => Relay->new(listen_host => "127.0.1.$_", listen_port => $port, port => $c->node($server{$_})->port) } keys %server;
my @hosts = map { Hosts->new } 0, 1;

sub member
{
    my ($i) = @_;
    my $t = Tanist->new(cluster => $c, env => $hosts[$i]->env, settings => {
        failover     => { mode => 'follow' },
        coordination => { etcd => $etcd->urls, name => "t$i", decide => $i ? 'off' : 'on' },
        'node db'    => { host => 'db.test', port => $port, discover => 'on' },
    });
    $t->set('coordination', address => '127.0.0.1:' . $t->port);
    $t->drop_section("node $_") for $c->names;
    return $t;
}

sub cluster { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0] }

sub writes_go_to
{
    my ($t, $last_byte, $name) = @_;
    eventually_ok(sub { (cluster($t)->{writer} // '') eq "db\@127.0.1.$last_byte" && cluster($t)->{can_write} eq 't' }, $name);
    return is($t->safe_psql('app', 'SELECT inet_server_port() FROM txid_current()'), $c->node($server{$last_byte})->port, 'a write gets there');
}

my ($leader, $follower) = map { member($_) } 0, 1;

$leader->set('failover', mode => 'automatic')->write_conf;
like(($leader->cli('check'))[2], qr/add a section for the primary, or set mode = follow/, 'other modes need a configured node');
$leader->set('failover', mode => 'follow');

$hosts[0]->set('db.test', 'fail');
$leader->start(topology => 0);
eventually_ok(sub { (($leader->cli('status'))[1]) =~ /no node was found/ }, 'status says that the name has no address');
$hosts[0]->set('db.test', '127.0.1.1', '127.0.1.2');
writes_go_to($leader, 1, 'the primary is found');

$hosts[1]->set('db.test', '127.0.1.2');
$follower->start(topology => 0);
writes_go_to($follower, 1, 'a member whose name server lacks the primary learns of it from the leader');
ok(!$_->find_event('member.differs', 0), 'different answers are no different settings') for $leader, $follower;

$c->wait_catchup;
$c->promote('pg2');
writes_go_to($_, 2, 'a promoted node takes over') for $leader, $follower;
$c->stop('pg1');
$hosts[0]->set('db.test', '127.0.1.2');
ok($leader->wait_for_event('node.gone', 0, node => 'db@127.0.1.1'), 'the old primary goes');

$c->stop('pg2');
$relay{2}->stop;
$hosts[0]->set('db.test', '127.0.1.3');
$c->start('pg2');
writes_go_to($_, 3, 'a primary that starts again at another address is the primary') for $leader, $follower;
$follower->stop;

$hosts[0]->set('db.test', 'silent');
$leader->restart(topology => 0);
writes_go_to($leader, 3, 'after a restart the journal has its address');
$leader->stop;

done_testing();
