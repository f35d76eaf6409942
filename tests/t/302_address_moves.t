# The address of a node stays, and another server answers behind it: a virtual address, a TCP proxy, a Kubernetes service. Established
# connections still lead to the old server.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Load;
use Relay;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', q(CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()'), 'app');
Load->prepare($c);
my %port = map { $_ => $c->node($_)->port } $c->names;
my %name = reverse %port;
my $SNAPSHOT = 'ISOLATION LEVEL REPEATABLE READ, READ ONLY';

# Without slots and receiver_timeout to manage, tanist has no connection for actions before the address moves.
sub start_tanist
{
    my ($mode, %relays) = @_;
    my $t = Tanist->new(cluster => $c, settings => { routing => { transaction_reads => 'primary' }, failover => { mode => $mode, receiver_timeout => 0, manage_slots => 'off' } });
    $t->drop_section("node $_") for $c->names;
    $t->set("node $_", cluster => 'prod', host => '127.0.0.1', port => $relays{$_}->port) for keys %relays;
    $t->start(topology => 0);
    return $t;
}

sub node_row { my ($t, $name) = @_; return (grep { $_->{node} eq $name } $t->console('SHOW NODES'))[0] }

# Opens a transaction, which keeps its server connection. Returns the client and its server.
sub begin
{
    my ($t, $access, %login) = @_;
    my $client = $t->wire('app', %login);
    $client->query("BEGIN $access");
    return ($client, $name{ $client->value('SELECT here()') });
}

subtest 'a load balancer in front of two replicas' => sub {
    my %relays = (rw => Relay->new(port => $port{pg1}), ro => Relay->new(port => $port{pg2}));
    my $t = start_tanist('follow', %relays);
    poll_until(sub { (begin($t, $SNAPSHOT))[1] eq 'pg2' });
    $relays{ro}->set(to => "$port{pg3},$port{pg2}");
    my @open = map { [ begin($t, $SNAPSHOT) ] } 1 .. 6;
    is(join(' ', grep { $_ eq 'pg3' } map { $_->[1] } @open), '', 'the replica that is not observed gets no reads');
    cmp_ok(scalar(grep { $_->[1] eq 'pg2' } @open), '>', 2, 'new connections reach the observed one');
    is(scalar $t->events('node.moved', 0), 0, 'the node stays with its server');

    $relays{ro}->set(to => $port{pg3});
    eventually_ok(sub { push @open, [ begin($t, $SNAPSHOT) ]; shift @open if @open > 15; $open[-1][1] eq 'pg3' },
        'the node moves when its server is out of the balancer');
    $t->stop(signal => 'INT');
};

subtest 'roles that cannot run the plain query' => sub {
    my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'follow' } });
    $c->sql('pg1', q(ALTER ROLE other SET default_transaction_isolation = 'serializable'));
    $c->sql('pg1', 'CREATE DATABASE strict');
    $c->sql('pg1', 'REVOKE EXECUTE ON FUNCTION pg_postmaster_start_time() FROM PUBLIC', 'strict');
    $c->wait_catchup;
    $t->start;
    eventually_ok(sub { ((begin($t, 'ISOLATION LEVEL READ COMMITTED READ ONLY', user => 'other'))[1] // 'pg1') ne 'pg1' },
        'a role that is serializable by default logs in to replicas');
    is($t->safe_psql('strict', 'SELECT 1'), 1, 'a database that denies the function is served');
    ok($t->find_event('server.unverified', 0, database => 'strict'), 'with a warning');
    $t->stop;
};

subtest 'the address of the primary leads to a promoted replica' => sub {
    my $relay = Relay->new(port => $port{pg1});
    my ($busy, $idle) = (start_tanist('manual', db => $relay), start_tanist('follow', db => $relay));
    my ($old, $server) = begin($busy, 'READ WRITE');
    is($server, 'pg1', 'a transaction is open on the old server');
    $old->query(q(INSERT INTO load.rows VALUES ('open', 1)));
    is((begin($idle, 'READ WRITE'))[1], 'pg1', 'a second tanist has a connection to it, too');
    $c->wait_catchup;
    $c->promote('pg2');
    $relay->set(to => $port{pg2});

    # These need more server connections than there are.
    my @clients = map { $busy->wire } 1 .. 5;
    $_->send_message('Q', Wire::cstr('BEGIN READ WRITE; SELECT txid_current()')) for @clients;
    $_->result for @clients;
    is($old->query('COMMIT')->{error}{C}, '08006', 'once the new server takes a write, the old one commits nothing');
    is($c->sql('pg1', 'SELECT count(*) FROM load.rows', 'app'), 0, 'the old server lacks the row');
    is(node_row($busy, 'db')->{timeline}, 2, 'the probes have moved');
    is((begin($busy, 'READ WRITE'))[1], 'pg2', 'writes go to the new server');

    eventually_ok(sub { node_row($idle, 'db')->{timeline} == 2 }, 'follow mode notices the move without a new server connection');
    is((begin($idle, 'READ WRITE'))[1], 'pg2', 'its writes go to the new server');
    $_->stop(signal => 'INT') for $busy, $idle;
};

subtest 'an action does not reach the wrong server' => sub {
    my %relays = (a => Relay->new(port => $port{pg1}), b => Relay->new(port => $port{pg3}));
    my $t = start_tanist('manual', %relays);
    $t->wait_candidates('b');
    $relays{a}->set(to => $port{pg2});
    isnt(($t->cli('switchover', '--to', 'b', '--yes'))[0], 0, 'a switchover fails');
    is($c->sql('pg2', 'SHOW default_transaction_read_only'), 'off', 'the server behind the address is not fenced');
    ok($c->in_recovery('pg3'), 'the replica is not promoted');
    $t->stop;
};

done_testing();
