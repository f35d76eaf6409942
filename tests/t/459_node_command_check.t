# Each member finds out by itself that its node_command no longer reaches a node.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use EtcdCluster;
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils qw(append_to_file);
use Test::More;

plan skip_all => EtcdCluster::missing() if EtcdCluster::missing();

my $etcd = EtcdCluster->new(members => 1);
my $c    = TanistCluster->new(replicas => 1);
my $r    = NodeRepair->new($c);
my @t    = map {
    Tanist->new(cluster => $c, name => $_, settings => { failover => { node_command => $r->command }, coordination => { etcd => $etcd->urls, name => $_ } })
} qw(t1 t2);
$_->start(topology => 0) for @t;
$_->wait_ready(at_start => 1) for @t;

sub failing { my ($t) = @_; return join ' ', map { $_->{node} } grep { $_->{node_command_error} } $t->console('SHOW NODES') }

append_to_file("$r->{dir}/off-pg2", '');
$_->reload for @t;
for my $t (@t) {
    eventually_ok(sub { failing($t) eq 'pg2' }, "$t->{name} checks after a reload");
    like(join(' ', $t->cli('status')), qr/^0 .*node_command\s+fails/s, 'and its status warns');
}
unlink "$r->{dir}/off-pg2";
$t[0]->reload;
eventually_ok(sub { !failing($t[0]) }, 'the warning ends');
is($r->calls, '', 'no node was changed');
$_->stop for @t;
done_testing();
