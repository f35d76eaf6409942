# Two servers and a witness, which has only tanist and etcd: writes go on after the loss of each host, and status knows when they would.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Load;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# Each loopback address stands for a host.
my $etcd = EtcdCluster->new(members => 3, places => { map { ("m$_" => { host => "127.0.0.$_" }) } 1 .. 3 });
my $c    = TanistCluster->new(replicas => 1, conf => "listen_addresses = '127.0.0.1, 127.0.0.2'");
Load->prepare($c);
my %t = map {
    $_ => Tanist->new(cluster => $c, name => "t$_", settings => {
        'node pg2'   => { host => '127.0.0.2' },
        failover     => { mode => 'automatic', synchronous => 'quorum', quorum_yield => '5s' },
        coordination => { etcd => $etcd->urls, name => "t$_", address => "127.0.0.$_:6432" } })
} 1 .. 3;
$t{$_}->start(topology => 0) for 3, 2, 1;

sub survives { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0]{host_loss_reason} eq 'ok' }

for my $case ([ 3, 'the witness', 'pg1' ], [ 2, "the replica's host", 'pg1' ], [ 1, "the primary's host", 'pg2' ]) {
    my ($host, $name, $primary) = @$case;
    my $other = $t{ $host == 3 ? 1 : 3 };
    eventually_ok(sub { !grep { !survives($_) } values %t }, 'all members say that any host may be lost')
        or die map { ($_->cli('status'))[1] } values %t;
    my $load = Load->new(tanist => $other, writers => 2);
    $load->wait_acks(3);
    $t{$host}->kill9;
    $etcd->kill9("m$host");
    $c->stop("pg$host", 'immediate') if $host != 3;
    ok($load->wait_acks(5), "writes go on without $name");
    eventually_ok(sub { !survives($other) }, 'status says that the next loss can stop them');
    $load->wait_acks(3);
    my $seen = $load->stop;
    note("longest pause: $seen->{longest} s");
    is_deeply([ $load->missing($seen, $c->node($primary)) ], [], 'no acknowledged commit is lost');
    last if $host == 1;
    $etcd->start("m$host");
    $c->start("pg$host") if $host != 3;
    $t{$host}->start(topology => 0);
}
done_testing();
