# A tanist whose write lease has run out neither uses the primary nor tells clients what it says; reads go on.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Http;
use TestEnv qw(eventually_ok poll_until);
use Wire;
use Test::More;

# The write lease protects asynchronous commits, and the sessions go on after a lost transaction.
Tanist->always(failover => { synchronous => 'off', lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE kv (k text PRIMARY KEY); CREATE TABLE gate AS SELECT 1 AS i; GRANT ALL ON kv, gate TO app', 'app');
$c->wait_catchup;
my $no = PostgreSQL::Test::Utils::tempdir_short() . '/no-permit';
my $t = Tanist->new(cluster => $c, env => { TANIST_NO_WRITE_LEASE => $no, TANIST_CHECK_LABELS => 1 });
my $h = Http->new(port => PostgreSQL::Test::Cluster::get_free_port());
$t->set(http => port => $h->{port});
my $reads = PostgreSQL::Test::Cluster::get_free_port();
$t->set('listen reads', address => '127.0.0.1', port => $reads, route => 'replica');
$t->start;

sub waiting { my @w = grep { ($_->{waits_for} // '') eq 'no-permit' } $t->console('SHOW CLIENTS'); return scalar @w }
sub in_phase { my ($phase) = @_; return scalar grep { ($_->{phase} // '') eq $phase } $t->console('SHOW CLIENTS') }
sub rows { my ($where) = @_; return $c->sql('pg1', "SELECT count(*) FROM kv WHERE $where", 'app') }

# Statements that read the table gate stay on the primary until this session ends its transaction.
my $gate = Wire->connect(host => $c->node('pg1')->host, port => $c->node('pg1')->port, user => 'postgres', database => 'app');
my ($reader, $idle, $writer, $between, $within, $commits, $pinned) = map { $t->wire } 1 .. 7;

# The write lease runs out while $within and $writer, who inserts $key, have a statement on the primary. Returns a client whose write waits.
sub withhold
{
    my ($key) = @_;
    my $scout = $t->wire;
    $gate->value('BEGIN; LOCK gate');
    $within->send_message('Q', Wire::cstr('SELECT i FROM gate'));
    $writer->send_message('Q', Wire::cstr("INSERT INTO kv SELECT '$key' FROM gate"));
    $c->poll_sql('pg1', 'SELECT count(*) = 2 FROM pg_locks WHERE NOT granted');
    open my $f, '>', $no or die "$no: $!\n";
    close $f;
    poll_until(sub { waiting() == 2 });
    $scout->send_message('Q', Wire::cstr('UPDATE kv SET k = k WHERE false'));
    eventually_ok(sub { waiting() == 3 }, 'the write lease has run out: a write waits, and SHOW CLIENTS says why');
    return $scout;
}
sub give { unlink $no; return }

$pinned->query('CREATE TEMP TABLE mine (i int)');
$t->wait_current;
is($reader->value('SELECT count(*) FROM kv'), '0', 'a read');
$_->[0]->query("BEGIN; INSERT INTO kv VALUES ('$_->[1]')") for [ $between, 'between' ], [ $within, 'within' ];

my $scout = withhold('write');
is($reader->value('SELECT count(*) FROM kv'), '0', 'reads go on');
is($h->get($_)->{status}, 503, "$_: another node may be the primary by now") for qw(/primary /nodes/pg1/primary);
is($h->get('/replica')->{status}, 200, '/replica');
is($t->wire('app', fail_ok => 1)->{error}{C}, '57P03', 'a new client is sent away');
is($t->safe_psql('app', 'SELECT inet_server_port()', host => '127.0.0.1,127.0.0.1', port => $t->port . ',' . $c->node('pg1')->port),
    $c->node('pg1')->port, 'so that libpq goes on to its next host');
ok($t->wire('app', port => $reads)->value('SELECT 1'), 'a port for reads takes new clients');
$gate->value('COMMIT');
$idle->send_message('Q', Wire::cstr(q(INSERT INTO kv VALUES ('idle'))));
ok($idle->silent_for(1), 'a write waits');
$between->send_message('Q', Wire::cstr(q(INSERT INTO kv VALUES ('next'))));
$pinned->send_message('Q', Wire::cstr('INSERT INTO mine VALUES (1)'));
eventually_ok(sub { rows("k = 'write'") }, 'the primary has written');
eventually_ok(sub { waiting() == 6 }, 'each of them waits') or diag(waiting());
is(in_phase('read'), 2, 'two with a request for the server that they have');
ok($_->silent_for(0), 'and has heard nothing') for $between, $within, $writer, $pinned;
give();
eventually_ok(sub { $h->get('/primary')->{status} == 200 }, '/primary');
is($_->result->{error}, undef, 'the write lease is back: all go on') for $scout, $idle, $between, $within, $writer, $pinned;
is($_->query('COMMIT')->{error}, undef, 'transactions as well') for $between, $within;
is(rows('true'), '5', 'each write was done once');

# ---- for longer than client_hold ----
$_->[0]->query("BEGIN; INSERT INTO kv VALUES ('$_->[1]')") for [ $between, 'lost 1' ], [ $within, 'lost 2' ];
$scout = withhold('doubt');
$t->set(failover => client_hold => '1s');
is(($t->reload)[0], 0, 'client_hold = 1s');
$between->send_message('Q', Wire::cstr('SELECT 1'));
is($idle->query(q(INSERT INTO kv VALUES ('lost 3')))->{error}{C}, '57P03', 'a write that has waited for client_hold is refused');
is($_->result->{error}{C}, '40001', 'a transaction is lost') for $between, $within;
is($writer->result->{error}{C}, '08007', 'and of a write that was under way nothing is known');
is(in_phase('lost'), 2, 'SHOW CLIENTS tells who must roll back');
is($_->query('ROLLBACK')->{error}, undef, 'they go on') for $between, $within;
$gate->value('COMMIT');
give();
poll_until(sub { $h->get('/primary')->{status} == 200 });
is($_->query(q(INSERT INTO kv VALUES (clock_timestamp())))->{error}, undef, 'and write again') for $between, $within, $writer;
is($pinned->value('SELECT count(*) FROM mine'), '1', 'a session that asked for nothing has kept its server');
is(rows("k LIKE 'lost%'"), '0', 'what was lost was not done');
$t->stop;
done_testing();
