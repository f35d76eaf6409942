# A name with several addresses, and a name server that is wrong, fails or is silent: no node moves, and there is no failover.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Hosts;
use Load;
use Relay;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# The replica does not stream through the relays, so it could not join a quorum.
Tanist->always(failover => { synchronous => 'off' });

my $c = TanistCluster->new(replicas => 1);
Load->prepare($c);
my $port = PostgreSQL::Test::Cluster::get_free_port();
sub relay { my ($host, $to) = @_; return Relay->new(listen_host => $host, listen_port => $port, port => $c->node($to)->port) }
my ($primary, $also_primary, $replica, $black_hole, $closed) = map { "127.0.0.$_" } 2 .. 6;
my %relays = ($primary => relay($primary, 'pg1'), $also_primary => relay($also_primary, 'pg1'), $replica => relay($replica, 'pg2'),
    $black_hole => relay($black_hole, 'pg1'));
$relays{$black_hole}->set(mode => 'drop');

my $hosts = Hosts->new;
my $t = Tanist->new(cluster => $c, env => $hosts->env);
$t->set('node pg1', host => 'one.test', port => $port);
$t->set('node pg2', host => 'two.test');
$hosts->set('one.test', $black_hole, $closed, $primary);
$hosts->set('two.test', '127.0.0.1');
$t->start;
pass('a node is found behind an address that is silent and one that refuses');

sub node_row { my ($name) = @_; return (grep { $_->{node} eq $name } $t->console('SHOW NODES'))[0] }
sub end_probes { return $c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'tanist')) }

$t->wait_candidates('pg2');
my $load = Load->new(tanist => $t, writers => 1, txns => 1, pace => 0.05);
ok($load->wait_acks(2), 'clients write');
my $mark = $t->log_offset;
for my $case (
    [ 'the address in use is the last of many', $also_primary, $replica, (map { "127.0.0.$_" } 6 .. 12), $primary ],
    [ 'the answer has only another address of the same server', $also_primary ],
    [ 'the lookup fails', 'fail' ],
    [ 'the answer is an address where no server listens', $closed ],
) {
    my ($name, @answer) = @$case;
    $hosts->set('one.test', @answer);
    $hosts->wait_lookups('one.test', 2);
    is(join(' ', map { $_->{event} } $t->events(qr/^(?:node\.(?:moved|down|refused)|failover\.detected)$/, $mark)), '', "$name: the node stays");
}
is(scalar $t->events('node.unresolved', $mark), 1, 'the failed lookups are logged once');

$hosts->set('one.test', 'silent');
$hosts->wait_silent('one.test');
my $probes = node_row('pg1')->{probes};
end_probes();
eventually_ok(sub { my $row = node_row('pg1'); $row->{probes} > $probes + 3 && $row->{state} eq 'ok' },
    'the probe connects again while the name server is silent');
ok($hosts->wait_lookups('two.test', 1), 'other names are still looked up');
ok($load->wait_acks(2), 'clients still write');
is(Load::describe(map { @$_ } @{ $load->stop }{qw(errors closed died)}), '', 'no client had an error');
is(scalar $t->events(qr/^(?:node\.(?:moved|down)|failover\.detected)$/, $mark), 0, 'no node moved or was down');
$t->stop;    # does not wait for the silent lookup

$hosts->set('one.test', $primary, $replica);
$t->set(failover => mode => 'manual');
$t->start;
$mark = $t->log_offset;
$relays{$primary}->set(mode => 'refuse');
end_probes();
ok($t->wait_for_event('node.down', $mark, node => 'pg1'), 'a primary whose name also lists a replica is down when its address refuses');
is(node_row('pg1')->{role}, 'primary', 'the replica is not taken for it');
$hosts->set('one.test', $primary, $replica, $also_primary);
is($t->wait_for_event('node.moved', $mark)->{to}, $also_primary, 'another address of the same server is used');
is($t->safe_psql('app', q(INSERT INTO load.rows VALUES ('last', 1) RETURNING seq)), 1, 'writes go on');
$t->stop;

done_testing();
