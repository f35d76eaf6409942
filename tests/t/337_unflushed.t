# What is acknowledged before its WAL is flushed has not reached a replica. Reads that must see it go to the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use List::Util qw(all);
use Test::More;
use Time::HiRes qw(time);

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\nbgwriter_lru_maxpages = 0\nwal_buffers = 4MB\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t AS SELECT generate_series(1, 10) AS a;
ALTER TABLE t OWNER TO app;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
SQL
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', freshness_wait => '150ms' } });
$t->start;

my $walwriter = $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'));
END { kill 'CONT', $walwriter if $walwriter }

# It is stopped in its sleep, where it holds no lock.
sub stop_flushing
{
    my $sleeps = "SELECT wait_event = 'WalWriterMain' FROM pg_stat_activity WHERE pid = $walwriter";
    poll_until(sub { kill 'STOP', $walwriter; return 1 if $c->sql('pg1', $sleeps) eq 't'; kill 'CONT', $walwriter; return 0 })
      or die "the WAL writer does not sleep\n";
    return;
}

sub flush_all
{
    kill 'CONT', $walwriter;
    $c->sql('pg1', 'CHECKPOINT');
    return;
}

sub reads_on_replica
{
    my ($w, $what) = @_;
    return eventually_ok(sub { $w->value('SELECT here()') == $c->node('pg2')->port }, $what);
}

my $w = $t->wire;
reads_on_replica($w, 'a session reads on the replica');
stop_flushing();
$w->query('VACUUM t');
is($w->value(q(SELECT reltuples FROM pg_class WHERE relname = 't')), 10, 'it sees what its VACUUM has counted');
flush_all();

reads_on_replica($w, 'it returns to the replica');
stop_flushing();
$c->sql('pg1', 'SET synchronous_commit = off; INSERT INTO t VALUES (0)', 'app');
is($w->value('SELECT /* tanist: primary */ min(a) FROM t'), 0, 'on the primary it sees a direct commit that is not flushed');
is($w->value('SELECT min(a) FROM t'), 0, 'and does not go back behind it');
flush_all();

# The records of an open transaction lie behind each commit, and nobody flushes them.
sub reads_beside_open_transaction
{
    my ($direct) = @_;
    $w->value('SELECT here()');
    $direct->query('COMMIT; BEGIN; INSERT INTO t VALUES (5)');
    return $w->value('SELECT here()') == $c->node('pg2')->port;
}

reads_on_replica($w, 'it returns to the replica once more');
stop_flushing();
my $direct = Tanist->new(port => $c->node('pg1')->port)->wire;
$direct->query('BEGIN; INSERT INTO t VALUES (5)');
eventually_ok(sub { all { reads_beside_open_transaction($direct) } 1 .. 5 }, 'WAL that is not flushed and has no commit keeps no read off the replica');
$direct->terminate;
flush_all();

my $bystander = $t->wire;
$bystander->query('SET synchronous_commit = off');
reads_on_replica($w, 'it returns to the replica again');
stop_flushing();
$c->sql('pg1', 'SET synchronous_commit = off; INSERT INTO t VALUES (-1)', 'app');
is($w->value('SELECT /* tanist: primary */ min(a) FROM t'), -1, 'it sees another such commit while a client of tanist has that setting too');
is($w->value('SELECT min(a) FROM t'), -1, 'and does not go back behind it either');
$bystander->terminate;
flush_all();

$w->query(q(SET tanist.consistency = 'global'));
reads_on_replica($w, 'so it does at level global');
stop_flushing();
my $hasty = $t->wire;
$hasty->query($_) for 'SET synchronous_commit = off', 'INSERT INTO t VALUES (11)';
$hasty->terminate;
eventually_ok(sub { 1 == grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') }, 'another one commits without a flush, and leaves');
is($w->value('SELECT max(a) FROM t'), 11, 'level global sees that commit');
flush_all();
reads_on_replica($w, 'and reads on the replica again');

$hasty = $t->wire('app', parameters => { options => '-c synchronous_commit=off' });
reads_on_replica($hasty, 'a session with that as a start-up parameter');
stop_flushing();
$hasty->query('INSERT INTO t VALUES (12)');
is($hasty->value('SELECT max(a) FROM t'), 12, 'sees its write');
is($w->value('SELECT max(a) FROM t'), 12, 'as does level global');
flush_all();

# A read that waits in vain always takes all of freshness_wait, so one faster read on the primary is proof enough.
sub skips_the_wait
{
    my ($write, $reader) = @_;
    $hasty->query($write);
    my $began = time;
    return $reader->value('SELECT here() FROM t LIMIT 1') == $c->node('pg1')->port && time - $began < 0.15;
}

my $other = $t->wire;
reads_on_replica($other, 'a session at the default level');
stop_flushing();
eventually_ok(sub { skips_the_wait('INSERT INTO t VALUES (13)', $other) }, 'does not wait for the unflushed commit of another');
eventually_ok(sub { skips_the_wait('NOTIFY bell', $hasty) }, 'nor does a session wait for its own NOTIFY');
flush_all();

$t->stop;
done_testing();
