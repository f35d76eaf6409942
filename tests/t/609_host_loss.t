# Status and the metrics say whether the cluster survives the loss of any one host, and a dry run works on every member.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use Readiness;
use TanistCluster;
use TestEnv qw(eventually_ok);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

# Each loopback address stands for a host.
my $etcd = EtcdCluster->new(members => 3, places => { map { ("m$_" => { host => "127.0.0.$_" }) } 1 .. 3 });
my $c    = TanistCluster->new(replicas => 1);
$c->node('pg2')->append_conf('postgresql.conf', "listen_addresses = '127.0.0.1, 127.0.0.2'");
$c->node('pg2')->restart;
$c->sql('pg1', 'CREATE UNLOGGED TABLE cache (a int)', 'app');

sub member
{
    my ($number) = @_;
    my $t = Readiness::daemon(cluster => $c, name => "t$number",
        settings => { coordination => { etcd => $etcd->urls, name => "t$number", address => "127.0.0.$number:6432" } });
    return $t->set('node pg2', host => '127.0.0.2');
}

sub comes_to
{
    my ($t, $reason, $name) = @_;
    eventually_ok(sub { Readiness::cluster($t)->{host_loss_reason} eq $reason }, $name) or diag(Readiness::text($t));
    return;
}

my @t = map { member($_) } 1 .. 2;
$t[0]->start;
comes_to($t[0], 'members', 'one tanist is too few');
$t[1]->start;
comes_to($_, 'ok', "$_->{name}: two are enough") for @t;
Readiness::prints($t[0], qr/the cluster survives the loss of any one host/, 'status says so');
eventually_ok(sub { Readiness::metric($t[0], 'tanist_cluster_survives_host_loss') eq '1' }, 'and so does the metric');

for my $t (@t) {
    my $plan = qr/would promote: pg2.*database app that would be emptied: 1, such as public\.cache/s;
    eventually_ok(sub { my ($rc, $out) = $t->cli('switchover', '--dry-run'); $rc == 0 && $out =~ $plan }, "$t->{name}: switchover --dry-run");
    eventually_ok(sub { ($t->cli('failover', '--dry-run'))[2] =~ /the primary pg1 answers/ }, "$t->{name}: failover --dry-run has the leader's reason");
}
ok($c->in_recovery('pg2'), 'nothing was promoted');

# The loss of etcd's own leader would add an election.
my ($gone) = grep { $_ ne ($etcd->leader // '') } qw(m3 m2);
$etcd->kill9($gone);
my $url = $etcd->url($gone);
Readiness::prints($_, qr/can stop writes: etcd has 2 of 3 members and needs 2: repair \Q$url\E/, "$_->{name} names the missing etcd member") for @t;
Readiness::prints($t[0], qr/becomes the leader within 4 s; but if etcd loses its majority/, 'a new leader is no longer promised');
is(Readiness::metric($t[0], 'tanist_cluster_survives_host_loss'), 0, 'the metric');
Readiness::says($t[0], $Readiness::WELL, 'clients are not affected');
$etcd->start($gone);
comes_to($t[0], 'ok', 'the member is back');

$_->stop for @t;
done_testing();
