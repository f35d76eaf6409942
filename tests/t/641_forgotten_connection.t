# A firewall forgets a server connection, while the node goes on answering its probes.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Silence;
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use IO::Select;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
my $port = $c->node('pg1')->port;
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a text); CREATE TABLE locked (a text); GRANT ALL ON t, locked TO app;
CREATE FUNCTION waits() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(9); RETURN NEW; END';
CREATE TRIGGER waits BEFORE INSERT ON locked FOR EACH ROW EXECUTE FUNCTION waits();
SQL
# The test copies the daemon's sockets.
my ($idle, $used, $sound) = map { Tanist->new(cluster => $c, settings => { tanist => { core_dumps => 'on' } }) } 1 .. 3;
$_->start for $idle, $used, $sound;
$used->wait_current;

# Silences the server connections of the role app. Returns their names.
sub forget
{
    my ($t) = @_;
    my %sockets = Silence::sockets_of($t);
    my @names = grep { $sockets{$_} } map { "$_>$port" } split /\n/, $c->sql('pg1', "SELECT client_port FROM pg_stat_activity WHERE usename = 'app'");
    poll_until(sub { Silence::all_acknowledged($_, $port) }) for map { /^(\d+)/ } @names;
    Silence::begin(@sockets{@names});
    return @names;
}

# A server that does not read is no vanished one.
my $locker = Wire->connect(host => $c->node('pg1')->host, port => $port, user => 'postgres', database => 'app');
$locker->query('SELECT pg_advisory_lock(9)');
my $loader = $sound->wire;
$loader->send_message('Q', Wire::cstr('COPY locked FROM STDIN'));
$loader->read_until('G');
my $rows = Wire::message('d', 'x' x 99_999 . "\n") x 400;
while (IO::Select->new($loader->{socket})->can_write(1) && length $rows) {
    substr $rows, 0, syswrite($loader->{socket}, $rows) // 0, '';
}
ok(length $rows, 'a COPY waits for a lock until the buffers are full');

my $rests = $idle->wire;
is($rests->value('SELECT 1'), 1, 'a client has used a connection');
my @forgotten = forget($idle);
ok(scalar @forgotten, 'which is forgotten');

my ($reader, $writer) = ($used->wire, $used->wire);
$writer->query($_) for 'BEGIN', "INSERT INTO t VALUES ('lost')";
$reader->query('SELECT count(*) FROM t');
forget($used);
$reader->send_message('Q', Wire::cstr('SELECT 2'));
$writer->send_message('Q', Wire::cstr("INSERT INTO t VALUES ('lost too')"));

is($reader->result->{rows}[0][0], 2, 'a read that was sent on a forgotten connection is answered on another one');
like($writer->result->{error}{C}, qr/^(40001|08006)$/, 'a transaction there fails');
is($c->sql('pg1', 'SELECT count(*) FROM t', 'app'), 0, 'and has changed nothing');

eventually_ok(sub { my %open = Silence::sockets_of($idle); !grep { $open{$_} } @forgotten }, 'an idle one is closed without a statement');
is($rests->query("INSERT INTO t VALUES ('kept')")->{tags}[0], 'INSERT 0 1', 'so the next write succeeds');

ok($loader->silent_for(3), 'the COPY still waits');
$locker->query('SELECT pg_advisory_unlock(9)');
$loader->send_raw($rows . Wire::message('c', ''));
is($loader->result->{tags}[0], 'COPY 400', 'and then succeeds');

done_testing;
