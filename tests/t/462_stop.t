# A planned stop: transactions end first, sessions between two are told to connect again, and who comes goes on to the next host.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Relay;
use Tanist;
use HTTP::Tiny;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Cluster;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $http = PostgreSQL::Test::Cluster::get_free_port();
my $t = Tanist->new(cluster => $c, settings => { http => { port => $http } });
$t->start;

# What a client hears that asks for nothing.
sub told { my ($w) = @_; my $m = $w->read_message; return $m && $m->[0] eq 'E' ? Wire::fields($m->[1])->{C} : 'nothing' }
sub ready { return HTTP::Tiny->new->get("http://127.0.0.1:$http/readyz")->{status} }

my ($idle, $busy, $late) = map { $t->wire } 1 .. 3;
$idle->value('SELECT 1');
is($busy->query('BEGIN; INSERT INTO t VALUES (1)')->{status}, 'T', 'a transaction is open');
my $lock = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret');
$lock->value('SELECT pg_advisory_lock(1)');
$late->send_message('Q', Wire::cstr('SELECT 5, pg_advisory_xact_lock(1)'));
is(ready(), 200, 'ready for clients');
eventually_ok(sub { $c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'SELECT 5%' AND state = 'active' AND pid <> pg_backend_pid())) }, 'a statement runs');
kill TERM => $t->{pid};
is(told($idle), '57P01', 'a session between two transactions ends at once');
is(ready(), 503, 'and balancers learn that it goes');
my ($rc, $out, $err) = $t->psql('app', 'SELECT 1');
like($err, qr/tanist is shutting down/, 'a new client is refused');
my $there = $c->node('pg1')->port;
is(($t->psql('app', 'SELECT inet_server_port()', host => '127.0.0.1,127.0.0.1', port => $t->port . ",$there"))[1], $there, 'and goes on to the next host by itself');
$lock->terminate;
is($late->result->{rows}[0][0], '5', 'the statement that ran is answered');
is(told($late), '57P01', 'before its session ends');
is($busy->query('INSERT INTO t VALUES (2)')->{tags}[0], 'INSERT 0 1', 'the transaction goes on');
is($busy->query('COMMIT')->{tags}[0], 'COMMIT', 'to its end');
is(told($busy), '57P01', 'then its session ends, too');
is($t->wait_exit, 0, 'and nobody is waited for any more');
is($c->sql('pg1', 'SELECT sum(a) FROM t', 'app'), 3, 'all of it is there');

# Not for ever; and at once with SIGINT.
$t->set(tanist => stop_timeout => '200ms');
$t->start;
$busy = $t->wire;
$busy->query('BEGIN');
is(($t->cli('stop', '--yes'))[0], 0, 'tanist stop');
is(told($busy), '57P01', 'a transaction that does not end in time is cut');
is($t->wait_exit, 0, 'and the daemon has ended');
# This is longer than the test waits, so the timeout cannot be what ends the daemon.
$t->set(tanist => stop_timeout => '1h');
$t->start;
$busy = $t->wire;
$busy->query('BEGIN');
kill INT => $t->{pid};
is($t->wait_exit, 0, 'SIGINT does not wait');

subtest 'a transaction has no server connection yet, and a login to the node is slow' => sub {
    my $relay = Relay->new(port => $there);
    $t->set('node pg1', port => $relay->port)->start;
    my ($begun, $other) = map { $t->wire } 1 .. 2;
    is($begun->query('BEGIN')->{status}, 'T', 'it has begun');
    $relay->set(delay => 0.03);
    kill TERM => $t->{pid};
    is(told($other), '57P01', 'so has the stop');
    is($begun->query('INSERT INTO t VALUES (4); COMMIT')->{error}, undef, 'the transaction commits');
    is($t->wait_exit, 0, 'and the daemon ends');
};
done_testing();
