# With the WAL stream, a replica needs only the commits to the tables that are read. Its replay is paused behind a commit to the table
# "busy", so a read of that table that wrongly goes there is stale every time.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use WalStream qw(cluster_row cut_streams);
use Wire;

my $c = TanistCluster->new(replicas => 1, conf => "autovacuum = off\nwal_writer_delay = 10ms");
$c->sql('pg1', 'SET ROLE app; CREATE TABLE busy AS SELECT 0 AS i; CREATE TABLE quiet AS SELECT 0 AS i', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off' } });
$t->start;
$t->wait_ready(catalog => 'app');
my $direct = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret', database => 'app');
my $RAISE = 'UPDATE busy SET i = i + 1 RETURNING i';

sub session
{
    my (%settings) = @_;
    my $s = $t->wire;
    $s->value("SET tanist.$_ = '$settings{$_}'") for keys %settings;
    return $s;
}

# A stream that begins counts every table as changed, so the replica is paused behind that point. A stalled machine can end a stream.
my $starts = -1;
sub pause_within_stream
{
    my $now = ($t->console('SHOW CLUSTERS'))[0]{wal_stream_starts};
    return if $now == $starts;
    $starts = $now;
    $c->resume_replay('pg2');
    $c->wait_catchup;
    poll_until(sub { my $new = session(); $new->value('TABLE quiet'); $new->value('SHOW tanist.node') eq 'pg2' });
    $c->pause_replay('pg2');
    return;
}

# A read may use the primary whenever a position is slow to arrive, so this is polled. Without the rule it would never be true.
sub quiet_on_replica
{
    my ($s) = @_;
    $s->value('TABLE quiet');
    return 1 if $s->value('SHOW tanist.node') eq 'pg2';
    pause_within_stream();
    return 0;
}

sub routes
{
    my ($reason) = @_;
    return (map { $_->{count} } grep { $_->{reason} eq $reason } $t->console('SHOW ROUTES'))[0];
}

pause_within_stream();

# ---- Sessions that never write ----

my $s = session();
my $value = $t->wire->value($RAISE);
is($s->value('TABLE busy'), $value, 'a session sees the commit of another');
eventually_ok(sub { $s->value('TABLE busy') && quiet_on_replica($s) }, 'and its next read, of a quiet table, uses the replica');

$s = session(consistency => 'global');
is(scalar(grep { $direct->value($RAISE) != $s->value('TABLE busy') } 1 .. 100), 0, 'level global sees each direct commit');
eventually_ok(sub { $direct->value($RAISE) && quiet_on_replica($s) }, 'and reads the quiet table on the replica');
is(routes('own-writes'), 0, 'none of them shows as own-writes');
sub explained { my ($table) = @_; return (map { $_->{value} } grep { $_->{item} eq 'node pg2' } $t->console("EXPLAIN ROUTE (DATABASE app) TABLE $table"))[0] }
eventually_ok(sub { $direct->value($RAISE) && quiet_on_replica($s) && explained('busy') eq 'recent-write' && explained('quiet') eq 'ok' }, 'EXPLAIN ROUTE tells the tables apart');

# ---- Each kind of past ----

my %learns = (
    'own write' => sub { my ($reader) = @_; return $reader->value($RAISE) },
    'read on the primary' => sub { my ($reader) = @_; return $reader->value('/* tanist: primary */ TABLE busy') },
    token => sub {
        my ($reader) = @_;
        my $writer = session();
        my $written = $writer->value($RAISE);
        $reader->value(sprintf q(SET tanist.floor = '%s'), poll_until(sub { $writer->value('SHOW tanist.floor') =~ m{^(\d+/.+)} && $1 }));
        return $written;
    },
    notification => sub {
        my ($reader) = @_;
        $reader->value('LISTEN bell');
        my $written = $direct->value("$RAISE, pg_notify('bell', '')");
        $reader->read_until('A');
        return $written;
    },
);
for my $past (sort keys %learns) {
    $s = session(consistency => 'session');
    $value = $learns{$past}->($s);
    # A commit flushes what a notification may have to wait for.
    eventually_ok(sub { $direct->value('UPDATE busy SET i = i RETURNING i') && quiet_on_replica($s) }, "$past: the quiet table is read on the replica");
    is($s->value('TABLE busy'), $value, "$past: the busy one is fresh after that");
}

# ---- Later statements on a connection that was chosen for the quiet table ----

sub extended { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }

for my $level (qw(session acknowledged global)) {
    $s = session(consistency => $level);
    $value = $s->value($RAISE);
    for my $isolation ('READ COMMITTED', 'REPEATABLE READ') {
        $s->value($_) for "BEGIN ISOLATION LEVEL $isolation READ ONLY", 'TABLE quiet';
        is($s->value('TABLE busy'), $value, "$level: the second read of $isolation is fresh");
        $s->value('COMMIT');
    }
    for my $end ([ Flush => Wire::flush(), 'C' ], [ Sync => Wire::sync(), 'Z' ]) {
        $s->send_raw(extended('TABLE quiet') . $end->[1] . extended('TABLE busy') . Wire::sync());
        $s->read_until($end->[2]);
        is($s->result->{rows}[0][0], $value, "$level: so is a read behind a $end->[0]");
    }
}

# ---- Asynchronous commits ----

my $hasty = session();
$hasty->value('SET synchronous_commit = off');
$s = session();
is(scalar(grep { $hasty->value($RAISE) != $s->value('TABLE busy') } 1 .. 20), 0, 'unflushed commits through this tanist are seen');
eventually_ok(sub { quiet_on_replica($s) }, 'and keep the reader on the primary only until they are flushed');

# ---- Direct commits at the default level ----

$direct->value('UPDATE quiet SET i = 1');
$s = session();
is($s->value('TABLE quiet'), 1, 'a direct commit is seen at once');
$t->set(routing => consistency_scope => 'local')->reload;
$t->console('SHOW POOLS');
eventually_ok(sub { session()->value('TABLE quiet') == 1 }, 'with the local scope, when the stream has brought it');
is(session(route => 'replica')->value('TABLE quiet'), 0, 'but it then holds no read that may not use the primary');

# ---- A new stream ----

# A transaction that spans the start counts for every table, and rightly spoils a round.
sub serves_behind_new_stream
{
    $starts = -1;
    pause_within_stream();
    $value = $t->wire->value($RAISE);
    cut_streams($c, 'pg1');
    poll_until(sub { cluster_row($t)->{wal_stream_starts} > $starts });
    my $new = session();
    $new->value('TABLE quiet');
    return $new->value('SHOW tanist.node') eq 'pg2';
}

eventually_ok(\&serves_behind_new_stream, 'with the local scope, a replica that has not reached the start of the stream serves the quiet table');
$t->set(routing => consistency_scope => undef)->reload;
is(session(consistency => $_)->value('TABLE busy'), $value, "$_: a commit from before the stream is seen") for qw(acknowledged global);

# ---- Changes without a commit ----

$s = session(consistency => 'session');
$c->resume_replay('pg2');
$c->wait_catchup;
poll_until(sub { $s->value('SELECT count(*) FROM pg_class'); $s->value('SHOW tanist.node') eq 'pg2' });
$c->pause_replay('pg2');
$s->value('VACUUM quiet');
$c->sql('pg1', 'CHECKPOINT');
is($s->value(q(SELECT reltuples FROM pg_class WHERE relname = 'quiet')), 1, 'a read of the catalogs needs the whole position');

$t->stop;
done_testing();
