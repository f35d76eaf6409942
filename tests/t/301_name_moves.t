# A managed service swaps its writer and reader endpoints while the old primary still runs. Probes, pools and control connections move
# together.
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

my $c = TanistCluster->new(replicas => 1);
Load->prepare($c);
my $port = PostgreSQL::Test::Cluster::get_free_port();
my %address = (pg1 => '127.0.0.2', pg2 => '127.0.0.3');
my @relays = map { Relay->new(listen_host => $address{$_}, listen_port => $port, port => $c->node($_)->port) } $c->names;
my $hosts = Hosts->new;

sub start_tanist
{
    my (%endpoints) = @_;
    my $t = Tanist->new(cluster => $c, env => $hosts->env, settings => { failover => { mode => 'follow', drain_timeout => '100s' } });
    $t->drop_section("node $_") for $c->names;
    for my $name (keys %endpoints) {
        $hosts->set("$name.test", $address{ $endpoints{$name} });
        $t->set("node $name", cluster => 'prod', host => "$name.test", port => $port);
    }
    $t->start(topology => 0);
    return $t;
}

sub writer { my ($t) = @_; return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }
sub node_row { my ($t, $name) = @_; return (grep { $_->{node} eq $name } $t->console('SHOW NODES'))[0] }

# The servers that several transactions reach at once, over old and new server connections.
sub servers_written
{
    my ($t) = @_;
    my @clients = map { $t->wire } 1 .. 6;
    $_->query('BEGIN READ WRITE') for @clients;
    my %ports = map { $_->value('SELECT inet_server_port() FROM txid_current()') => 1 } @clients;
    $_->query('COMMIT') for @clients;
    return join ' ', grep { $ports{ $c->node($_)->port } } $c->names;
}

my $single = start_tanist(db => 'pg1');
my $pair = start_tanist(rw => 'pg1', ro => 'pg2');
my $same = start_tanist(a => 'pg1', b => 'pg1');
is(servers_written($_), 'pg1', 'writes go to the primary') for $single, $pair;
is(servers_written($same), 'pg1', 'two names of one server are one primary');
$same->stop;

subtest 'the only name gets the address of a promoted replica' => sub {
    my $listener = $single->wire;
    $listener->query('LISTEN moved');
    my $open = $single->wire;
    $open->query($_) for 'BEGIN', q(INSERT INTO load.rows VALUES ('open', 1));
    $c->wait_catchup;
    $c->promote('pg2');
    $hosts->set('db.test', $address{pg2});
    my $moved = $single->wait_for_event('node.moved', 0);
    is("$moved->{from} $moved->{to}", "$address{pg1} $address{pg2}", 'the move is logged');
    eventually_ok(sub { writer($single) eq 'db' && node_row($single, 'db')->{timeline} == 2 }, 'the node is the new primary');
    is(servers_written($single), 'pg2', 'all writes go to the new server');
    is($open->query('COMMIT')->{error}{C}, '08006', 'a transaction that was open on the old server does not commit');
    is($c->sql('pg1', 'SELECT count(*) FROM load.rows', 'app'), 0, 'the old server lacks its row');

    $c->sql('pg2', q(CREATE ROLE late LOGIN PASSWORD 'late-secret'));
    eventually_ok(sub { ($single->psql('app', 'SELECT 1', user => 'late'))[0] == 0 }, 'roles are read from the new server');
    is($listener->result->{error}{C}, '08006', 'a listener on the old server is closed');
    $listener = $single->wire;
    $listener->value('LISTEN moved');
    $c->sql('pg2', 'NOTIFY moved', 'app');
    is(scalar @{ $listener->query('SELECT 1')->{notifications} }, 1, 'notifications come from the new server');

    $hosts->set('db.test', $address{pg1});
    eventually_ok(sub { writer($single) eq '' && node_row($single, 'db')->{timeline} == 1 }, 'a name that returns to the old primary gets no writes');
    $single->stop;
};

subtest 'writer and reader endpoints are swapped, one after the other' => sub {
    $c->stop('pg1');
    poll_until(sub { writer($pair) eq 'ro' });
    is(servers_written($pair), 'pg2', 'the reader endpoint is the primary at first');
    $hosts->set('rw.test', $address{pg2});
    poll_until(sub { node_row($pair, 'rw')->{timeline} == 2 });
    is(servers_written($pair), 'pg2', 'writes go on while both names lead to it');
    $c->start('pg1');
    $hosts->set('ro.test', $address{pg1});
    eventually_ok(sub { writer($pair) eq 'rw' }, 'the writer endpoint takes over when the reader endpoint leaves');
    is(servers_written($pair), 'pg2', 'writes stay on the same server');
    $pair->stop;
};

done_testing();
