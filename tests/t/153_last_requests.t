# What a client sent before it closed its connection, or its writing side, still counts.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 0, conf => "wal_level = logical\n");
$c->sql('pg1', 'CREATE TABLE t (a text); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1, reserve_pool_size => 0 } });
$t->start;
my $db = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');

sub query { return join '', map { Wire::message('Q', Wire::cstr($_)) } @_ }
sub insert { my ($word) = @_; return "INSERT INTO t VALUES ('$word')" }
sub is_stored { my ($word) = @_; return eventually_ok(sub { $db->value("SELECT count(*) FROM t WHERE a = '$word'") == 1 }, "$word: committed") }
sub clients { return scalar grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') }
my $goodbye = Wire::message('X', '');

# The daemon is stopped meanwhile, so that it finds the last bytes and the end of the connection together.
sub last_bytes
{
    my ($w, $bytes, $how) = @_;
    TestEnv::suspend($t->pid);
    $w->send_raw($bytes);
    $w->$how;
    kill CONT => $t->pid;
    return;
}

# ---- A client that is gone ----

for my $how (qw(close reset)) {
    last_bytes($t->wire, query(insert("$how, alone")) . $goodbye, $how);
    is_stored("$how, alone");
    last_bytes($t->wire, query('SELECT 1', insert("$how, behind a read")), $how);
    is_stored("$how, behind a read");
    my $w = $t->wire;
    $w->value('BEGIN');
    last_bytes($w, query(insert("$how, in a transaction"), 'COMMIT') . $goodbye, $how);
    is_stored("$how, in a transaction");
    $w = $t->wire;
    $w->query('COPY t FROM STDIN');
    last_bytes($w, Wire::message('d', "$how, by COPY\n") . Wire::message('c', '') . $goodbye, $how);
    is_stored("$how, by COPY");
    $t->console('RECONNECT');
    last_bytes($t->wire, query(insert("$how, without a server connection")) . $goodbye, $how);
    is_stored("$how, without a server connection");
}

last_bytes($t->wire, query('BEGIN', insert('no COMMIT')), 'close');
last_bytes($t->wire, Wire::parse('', insert('no Sync')) . Wire::bind('', '') . Wire::execute('') . Wire::flush(), 'close');
last_bytes($t->wire, query('SELECT pg_sleep(600)') . $goodbye, 'close');
eventually_ok(sub { clients() == 0 }, 'no client stays, not even one whose query runs on');
is($db->value(q(SELECT count(*) FROM t WHERE a LIKE 'no %')), 0, 'what was not completed is rolled back');

# ---- A client that still reads ----

my $w = $t->wire;
$w->send_raw(query('SELECT pg_sleep(2.5)', insert('half closed'), q(SELECT repeat('x', 1000) FROM generate_series(1, 10000))) . $goodbye);
shutdown $w->{socket}, 1;
is(join(', ', map { @{ $w->result->{tags} } } 1 .. 3), 'SELECT 1, INSERT 0 1, SELECT 10000', 'after a shutdown of the writing side all answers come, however late');
ok($w->closed_in($TestEnv::timeout), 'and then the end');

$w = $t->wire;
$w->query('COPY t FROM STDIN');
shutdown $w->{socket}, 1;
ok($w->closed_in($TestEnv::timeout), 'a COPY that can never be completed ends the session');

# ---- A consumer of a logical slot ----

$db->value(q(SELECT pg_create_logical_replication_slot('feed', 'test_decoding')));
sub slot { my ($column) = @_; return $db->value("SELECT $column FROM pg_replication_slots WHERE slot_name = 'feed'") }
for my $last ($goodbye, '') {
    my $consumer = $t->wire('app', user => 'tanist', parameters => { replication => 'database' });
    $consumer->query('START_REPLICATION SLOT feed LOGICAL 0/0');
    my $word = 'handled ' . length $last;
    $db->value(insert($word));
    my $m;
    do { $m = $consumer->read_message } until $m->[1] =~ /$word/;
    do { $m = $consumer->read_message } until $m->[1] =~ /^w.{24}COMMIT/s;
    my $position = unpack 'x Q>', $m->[1];
    $db->value(insert('not read'));
    last_bytes($consumer, Wire::message('d', 'r' . pack 'Q>4 C', ($position) x 3, 0, 0) . $last, 'reset');
    poll_until(sub { slot('active') eq 'f' });
    is(slot(q(confirmed_flush_lsn - '0/0')), $position, 'the last confirmation arrives ' . ($last ? 'with' : 'without') . ' Terminate');
}

$t->stop;
done_testing();
