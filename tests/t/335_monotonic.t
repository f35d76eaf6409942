# No read goes back in time on the primary: a commit that waits for a synchronous standby is shown by replicas already.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => "max_prepared_transactions = 5\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE kv (k int PRIMARY KEY, v int);
CREATE TABLE other (x int);
INSERT INTO kv VALUES (1, 0);
CREATE FUNCTION here() RETURNS int STABLE LANGUAGE sql AS 'SELECT inet_server_port()';
GRANT ALL ON kv, other TO app;
SQL
$c->wait_catchup;
my %port = map { $_ => $c->node($_)->port } $c->names;

my $t = Tanist->new(
    cluster  => $c,
    settings => {
        routing  => { max_lag => '0', max_lag_bytes => '0', monotonic_wait => '1min', freshness_wait => '10s' },
        failover => { mode => 'manual' },
    });
$t->start;
$t->console('DRAIN pg3');    # it is there to be waited for

my $READ = 'SELECT v FROM kv WHERE k = 1';
my $ON_PRIMARY = "/* tanist: primary */ $READ";

sub here { my ($w) = @_; return $w->value('SELECT here() FROM kv LIMIT 1') }

sub fresh_session
{
    my $w = $t->wire;
    poll_until(sub { here($w) == $port{pg2} }) or die "no read on pg2\n";
    return $w;
}

sub route_count
{
    my ($reason) = @_;
    my ($row) = grep { $_->{reason} eq $reason } $t->console('SHOW ROUTES');
    return $row ? $row->{count} : 0;
}

sub waits_for { my ($why) = @_; return poll_until(sub { grep { ($_->{waits_for} // '') eq $why } $t->console('SHOW CLIENTS') }) }

# Commits on the primary wait for pg3 from now on, and pg3 stands still.
sub hang_commits
{
    $c->sql('pg1', "ALTER SYSTEM SET synchronous_standby_names = 'pg3'");
    $c->sql('pg1', 'SELECT pg_reload_conf()');
    $c->poll_sql('pg1', "SELECT sync_state = 'sync' FROM pg_stat_replication WHERE application_name = 'pg3'") or die "pg3 is not synchronous\n";
    $c->sql('pg1', 'CHECKPOINT');    # backends wait only once the checkpointer has read the setting
    $c->freeze('pg3');
}

sub let_commit
{
    my ($pid) = @_;
    $c->thaw('pg3');
    waitpid $pid, 0;
    $c->sql('pg1', 'ALTER SYSTEM RESET synchronous_standby_names');
    $c->sql('pg1', 'SELECT pg_reload_conf()');
    $c->wait_catchup;
}

# A commit that hangs; pg2 shows it, pg1 does not.
sub hanging_commit
{
    my ($v) = @_;
    my $pid = $c->background_sql('pg1', "UPDATE kv SET v = $v WHERE k = 1", 'app');
    poll_until(sub { $c->sql('pg2', $READ, 'app') eq $v }) or die "pg2 does not show $v\n";
    isnt($c->sql('pg1', $READ, 'app'), $v, "pg1 does not show $v yet, pg2 does");
    return $pid;
}

# ---- A commit hangs, a replica shows it ----

my $w = fresh_session();
my $tx = fresh_session();
my $eventual = fresh_session();
my $blind = fresh_session();
# What it saw last on the replica must be known to be shown, or it may have been the commit that will hang: then it would wait as well.
is($blind->value($ON_PRIMARY), 0, 'a session that the primary shows everything');
$eventual->query("SET tanist.consistency = 'eventual'");
hang_commits();
my $pid = hanging_commit(1);
is($_->value($READ), 1, 'a session reads it on the replica') for $w, $tx, $eventual;
is($eventual->value($ON_PRIMARY), 0, 'level eventual: the primary is older, and that is allowed');
is($blind->value($ON_PRIMARY), 0, 'nobody who has not seen it waits');

$w->send_message('Q', Wire::cstr($ON_PRIMARY));
ok(waits_for('primary-behind'), 'a read that must run on the primary waits');
is($tx->query('BEGIN')->{status}, 'T', 'a transaction that may write');
$tx->send_message('Q', Wire::cstr($READ));
eventually_ok(sub { 2 == grep { ($_->{waits_for} // '') eq 'primary-behind' } $t->console('SHOW CLIENTS') }, 'and its first read waits, too');
my $third = fresh_session();
is($third->value($READ), 1, 'reads on the replica go on');
let_commit($pid);
is($_->result->{rows}[0][0], 1, 'and sees what the session saw') for $w, $tx;
is($tx->query('COMMIT')->{tags}[0], 'COMMIT', 'the transaction goes on');
is(route_count('back-in-time'), 0, 'nothing went back in time');

# ---- A write finds the row that its session has read ----

hang_commits();
$pid = hanging_commit(2);
is($w->value($READ), 2, 'a session reads a hanging commit on the replica');
$w->send_message('Q', Wire::cstr('UPDATE kv SET v = 3 WHERE v = 2'));
ok(waits_for('primary-behind'), 'its UPDATE waits');
let_commit($pid);
is($w->result->{tags}[0], 'UPDATE 1', 'and finds that row');

# ---- Transactions that write for long hold nothing up ----

my $long = $c->node('pg1')->background_psql('app');
$long->query_safe('BEGIN; INSERT INTO other VALUES (1)');
$c->sql('pg1', "BEGIN; INSERT INTO other VALUES (2); PREPARE TRANSACTION 'left'", 'app');
for my $v (10 .. 14) {
    $c->sql('pg1', "UPDATE kv SET v = $v WHERE k = 1", 'app');
    eventually_ok(sub { $w->value($READ) == $v }, "the replica shows $v");
    is($w->value($ON_PRIMARY), $v, 'and the primary at once, though older transactions run there');
}

# A replica with WAL left to replay may show one commit more than its position says.
$c->wait_catchup;
$c->pause_replay($_) for qw(pg2 pg3);
$c->sql('pg1', 'UPDATE kv SET v = 15', 'app');
$c->poll_sql('pg2', 'SELECT pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()');
my $late = $t->wire('app', parameters => { options => '-c tanist.consistency=session' });
is($late->value($READ), 14, 'a session reads on a replica that stands still');
my ($needed) = poll_until(sub { $late->query('SHOW tanist.floor')->{rows}[0][0] }) =~ m{^\d+/(.+)};
is($c->sql('pg2', "SELECT '$needed' > pg_last_wal_replay_lsn()"), 't', 'other nodes must have passed its position');
is($late->value($ON_PRIMARY), 15, 'the primary does not wait for its replay');
$c->resume_replay($_) for qw(pg2 pg3);
$c->wait_catchup;
poll_until(sub { here($w) == $port{pg2} });

hang_commits();
$pid = hanging_commit(20);
is($w->value($READ), 20, 'another commit hangs');
$w->send_message('Q', Wire::cstr($ON_PRIMARY));
ok(waits_for('primary-behind'), 'it is told from those that run for long');
let_commit($pid);
is($w->result->{rows}[0][0], 20, 'its end is awaited');
is(route_count('back-in-time'), 0, 'nothing went back in time');
$c->sql('pg1', "ROLLBACK PREPARED 'left'", 'app');
$long->query_safe('COMMIT');
$long->quit;

# ---- Not for ever ----

$t->set(routing => monotonic_wait => '50ms')->set(failover => client_hold => '100ms');
$t->reload;
hang_commits();
$pid = hanging_commit(30);
is($_->value($READ), 30, 'a session reads it on the replica') for $third, $w;
is($w->query($ON_PRIMARY)->{error}{C}, '40001', 'after the wait, a read on the primary fails');
is($third->query('UPDATE kv SET v = v WHERE v = 30')->{error}{C}, '40001', 'and so does a write');
is($w->query($ON_PRIMARY)->{error}{C}, '40001', 'a retry does not go back in time either');
is(route_count('back-in-time'), 3, 'SHOW ROUTES counts that');
is($w->value($READ), 30, 'on the replica it is as it was');
$t->set(routing => monotonic_wait => '1min')->set(failover => client_hold => undef);
$t->reload;
let_commit($pid);
is($w->value($ON_PRIMARY), 30, 'the primary shows it now');

# ---- A transaction that a hold waits for ----

hang_commits();
$pid = hanging_commit(35);
$tx->value('BEGIN READ ONLY');
is($tx->value($READ), 35, 'a transaction reads a hanging commit on the replica');
my $operator = $t->wire('tanist', user => 'tanist');
$operator->send_message('Q', Wire::cstr('HOLD ON'));
poll_until(sub { !($t->console('SHOW CLUSTERS'))[0]{writer} });
$tx->send_message('Q', Wire::cstr("$READ AND now() IS NOT NULL"));
ok($tx->silent_for(0.5), 'its statement on the primary waits during a hold too');
let_commit($pid);
is($tx->result->{rows}[0][0], 35, 'until that shows the commit');
$tx->value('COMMIT');
$operator->result;
$operator->value('HOLD OFF');
poll_until(sub { here($w) == $port{pg2} });

# ---- A floor that another session hands over ----

hang_commits();
$pid = hanging_commit(40);
is($w->value($READ), 40, 'a session reads it on the replica');
my $floor = $w->value('SHOW tanist.floor');
my $heir = $t->wire;
$heir->query("SET tanist.floor = '$floor'");
$heir->send_message('Q', Wire::cstr($ON_PRIMARY));
ok(waits_for('primary-behind'), 'the heir of the floor waits as well');
let_commit($pid);
is($heir->result->{rows}[0][0], 40, 'and sees it');

# ---- A replica that is promoted shows all that it has replayed ----

hang_commits();
$pid = hanging_commit(50);
is($w->value($READ), 50, 'a session reads it on the replica');
$c->kill9('pg1');
waitpid $pid, 0;
my $offset = $t->log_offset;
is(($t->cli('failover', '--to', 'pg2', '--accept-data-loss', '--yes'))[0], 0, 'a failover to that replica');
is($w->value($ON_PRIMARY), 50, 'it is not older as the primary');
is($w->value($READ), 50, 'nor is any other read');
$c->thaw('pg3');

$t->stop;
done_testing();
