# Follow mode after its manager's major upgrade: the same nodes come back with another system identifier.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Readiness;
use TanistCluster;
use Test::More;

my @clusters = map { TanistCluster->new(name => $_, replicas => 1) } qw(main second third);
$clusters[$_]->sql('pg1', "CREATE TABLE origin AS SELECT $_ AS n; GRANT ALL ON origin TO app", 'app') for 0 .. $#clusters;
# pg_upgrade keeps the verifiers.
my $verifier = $clusters[0]->sql('pg1', q(SELECT rolpassword FROM pg_authid WHERE rolname = 'app'));
$_->sql('pg1', "ALTER ROLE app PASSWORD '$verifier'") for @clusters;
$_->wait_catchup for @clusters;
my %port = map { $_ => $clusters[0]->node($_)->port } qw(pg1 pg2);
my $t = Readiness::daemon(cluster => $clusters[0], settings => { failover => { mode => 'follow' } });
$t->start;
my $session = $t->wire;
is($session->value('TABLE origin'), 0, 'a session reads');

# Starts a node of a later cluster where tanist looks for the node of that name.
sub put_in_place
{
    my ($c, $name) = @_;
    $c->stop($name);
    $c->node($name)->append_conf('postgresql.conf', "port = $port{$name}");
    $c->node($name)->{_port} = $port{$name};
    $c->follow($name, 'pg1') if $name ne 'pg1';
    $c->start($name);
    return;
}

sub ready_for_logins { return $t->{http}->get('/readyz?for=logins')->{status} }

$clusters[0]->stop($_) for qw(pg2 pg1);
put_in_place($clusters[1], 'pg1');
is($session->value('UPDATE origin SET n = n RETURNING n'), 1, 'a write waits, and reaches the new primary while the old replica is stopped');
ok($t->find_event('cluster.adopted', 0, node => 'pg1'), 'the log has the adoption');
put_in_place($clusters[1], 'pg2');
$t->{cluster} = $clusters[1];
ok($t->wait_ready(at_start => 1), 'the new replica serves');

my $mark = $t->log_offset;
$clusters[1]->stop('pg1');
$clusters[1]->freeze('pg2');
put_in_place($clusters[2], 'pg1');
Readiness::says($t, 'other-cluster: status 6, readyz 503, login 57P03, metric 0', 'a silent node of the old cluster may still run');
is(ready_for_logins(), 503, 'the probe for logins fails too');
Readiness::prints($t, qr/tanist adopt/, 'status names the command');
ok($t->wait_for_event('node.down', $mark, node => 'pg2'), 'that node counts as down');
$clusters[1]->thaw('pg2');
ok($t->wait_for_event('node.up', $mark, node => 'pg2'), 'it does run');
is(scalar $t->events('cluster.adopted', $mark), 0, 'nothing was adopted meanwhile');
is(($t->cli('adopt', 'pg1', '--yes'))[0], 0, 'the operator adopts the new cluster');
is($t->safe_psql('app', 'UPDATE origin SET n = n RETURNING n'), 2, 'it serves');
is(ready_for_logins(), 200, 'the probe passes');

$t->stop;
done_testing();
