# A new process takes over from the one that runs: nobody is refused, nobody loses a transaction, and one of the two decides.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use HTTP::Tiny;
use IPC::Run ();
use TestEnv qw(poll_until true_within);
use PostgreSQL::Test::Cluster;
use Test::More;
use Time::HiRes qw(time);

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $http = PostgreSQL::Test::Cluster::get_free_port();
# The old process must keep its clients until the test ends them.
my $t = Tanist->new(cluster => $c, settings => { tanist => { stop_timeout => '60s' }, http => { port => $http }, routing => { max_lag => 'off' } });

my $takeover_mark;

# Returns the pid of the old process, when that accepts no connection any more.
sub takeover
{
    $takeover_mark = $t->log_offset;
    my $pid = $t->takeover;
    $t->wait_for_event('takeover.leaving', $takeover_mark);
    return $pid;
}

# Returns the wait status of the old process, when the new one has noticed its end. Until then that refuses another takeover.
sub ended
{
    my ($pid) = @_;
    my $status = $t->ended($pid) // return 'it still runs';
    $t->wait_for_event(qr/^takeover\.(?:done|parted)$/, $takeover_mark);
    return $status;
}

is(($t->cli('serve', '--takeover'))[0], 3, 'there is nobody to take over from');
$t->start;

# A transaction that is open stays where it is, and is not hurried.
my $busy = $t->wire;
is($busy->query('BEGIN; INSERT INTO t VALUES (1)')->{status}, 'T', 'a transaction is open');
my $mark = $t->log_offset;
my $old = takeover();
isnt($old, $t->pid, 'another process serves');
ok($t->wait_for_event('takeover.leaving', $mark), 'the old one has given way');
is($t->safe_psql('app', 'SELECT 1'), '1', 'the port is open');
is(HTTP::Tiny->new->get("http://127.0.0.1:$http/readyz")->{status}, 200, 'HTTP, too');
my (undef, $out) = $t->cli('status');
like($out, qr/pg1\s+primary/, 'and the command line finds the new process');
my ($retired, $read) = map { $t->find_event($_, $mark) } qw(cluster.retired journal.read);
ok($retired && $read && $retired->{ts} le $read->{ts}, 'the old one stopped deciding before the new one read the journal');
my ($rc, undef, $err) = $t->cli('serve', '--takeover');
is($rc, 4, 'a third one is refused as long as the first has clients');
like($err, qr/still serves clients/, 'and told why');
is($busy->query('INSERT INTO t VALUES (2); COMMIT')->{tags}[1], 'COMMIT', 'the transaction ends well');
is(ended($old), 0, 'the old process ends when nobody is left');
is($busy->value('SELECT 7'), 7, 'and the session goes on in the new one');
is($t->safe_psql('app', 'SELECT sum(a) FROM t'), 3, 'all of it is there');

# What a session is goes along, and its client notices nothing.
my $s = $t->wire('app', parameters => { options => '-c my.var=x' });
$s->value(q(SET search_path = 'pg_catalog', 'Odd "One'; SET statement_timeout = 12345));
$s->query(q(SET tanist.consistency = 'global'));
$s->send_raw(Wire::parse('named', 'SELECT $1::int + 1') . Wire::parse('', 'SELECT 42') . Wire::sync());
$s->result;
$s->query('PREPARE made AS SELECT 43');
$s->query('LISTEN jobs');
$c->wait_catchup;
$c->pause_replay('pg2');
# At level session, only the floor that the session takes along keeps it from the replica.
my $wrote = $t->wire('app', parameters => { options => '-c tanist.consistency=session' });
$wrote->value('INSERT INTO t VALUES (5)');
my $before = $s->{backend_pid};
$old = takeover();
is(ended($old), 0, 'a process with an idle session ends soon');
my $count = 'SELECT count(*) FROM t WHERE a = 5';
poll_until(sub { $t->safe_psql('app', $count, options => '-c tanist.consistency=session') eq '0' });
is($t->safe_psql('app', $count), '1', 'at the default level, a new session sees what the old process has acknowledged');
is($wrote->value($count), '1', 'a session reads its own write, while new sessions read from a replica that lacks it');
$wrote->terminate;
$c->resume_replay('pg2');
my $r = $s->query('SHOW search_path');
is($r->{rows}[0][0], q(pg_catalog, "Odd ""One"), 'settings');
is($s->value('SHOW statement_timeout'), '12345ms', 'more of them');
is($s->value('SHOW my.var'), 'x', 'start-up parameters');
is($s->value('SHOW tanist.consistency'), 'global', 'those of tanist');
$s->value('RESET ALL');
is($s->value('SHOW my.var'), 'x', 'RESET leads to what it began with');
$s->send_raw(Wire::bind('', 'named', 6) . Wire::execute('') . Wire::sync());
is($s->result->{rows}[0][0], 7, 'a statement by Parse');
is($s->value('EXECUTE made'), 43, 'and one by PREPARE');
is(scalar @{ $s->query(q(NOTIFY jobs, 'now'))->{notifications} }, 1, 'it listens');
$s->send_message('Q', Wire::cstr('/* long */ INSERT INTO t SELECT 1 FROM (SELECT pg_sleep(600)) s'));
ok($c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE query LIKE '/* long */%' AND wait_event = 'PgSleep')), 'its query runs');
ok($s->cancel, 'the key of before');
is($s->result->{error}{C}, '57014', 'cancels it');
$s->terminate;

# Under load, whose sessions have settings of their own: not one transaction fails. TAKEOVERS=20 CLIENTS=50 for more.
my ($rounds, $clients) = ($ENV{TAKEOVERS} // 2, $ENV{CLIENTS} // 20);
my $script = $t->dir . '/script';
open my $f, '>', $script or die;
print $f <<'END';
SELECT set_config('my.who', :client_id::text, false);
BEGIN;
INSERT INTO t VALUES (0);
SELECT count(*) FROM t WHERE a = 1;
COMMIT;
SELECT current_setting('my.who') = :client_id::text AS same \gset
\if :same
SELECT 1;
\else
SELECT 1 / 0;
\endif
END
close $f or die;

sub pgbench
{
    my ($mode, $out, $err) = @_;
    local @ENV{qw(PGHOST PGPORT PGUSER PGPASSWORD PGSSLMODE)} = ($t->host, $t->port, 'app', 'app-secret', 'disable');
    my @command = ('pgbench', '-n', '-f', $script, '-M', $mode, '-c', $clients, '-T', $TestEnv::test_max, 'app');
    return IPC::Run::start(\@command, '<', \'', '>', $out, '2>', $err, IPC::Run::timeout(3 * $TestEnv::timeout + 3 * $rounds));
}

# Waits for more commits than there are clients, so some of them began after this call.
sub load_goes_on
{
    my $rows = 'FROM t WHERE a = 0';
    my $wanted = $c->sql('pg1', "SELECT count(*) $rows", 'app') + 2 * $clients;
    return true_within(sub { $c->sql('pg1', "SELECT count(*) $rows", 'app') >= $wanted });
}

for my $mode (qw(simple prepared)) {
    my ($out, $err) = ('', '');
    my $h = pgbench($mode, \$out, \$err);
    ok(load_goes_on(), "pgbench runs ($mode)");
    for my $round (1 .. $rounds) {
        is(ended(takeover()), 0, "takeover $round");
        ok(load_goes_on(), 'while it ran');
    }
    # pgbench takes this for the end of its time.
    $h->signal('ALRM');
    $h->finish;
    is($? >> 8, 0, 'no connection was lost') or diag($err);
    like($out, qr/number of failed transactions: 0 /, 'and no transaction failed') or diag("$out\n$err");
    note($out);
}

# What is bound to a server stays with the old process, and ends with it.
$t->set(tanist => stop_timeout => '1s');
$t->reload;
my $bound = $t->wire;
$bound->query('CREATE TEMP TABLE mine AS SELECT 8 AS a');
my $began = time;
$old = takeover();
my $last = $bound->read_message;
is(Wire::fields($last->[1])->{C}, '57P01', 'a session with a temporary table ends');
cmp_ok(time - $began, '>=', 1, 'when stop_timeout is over');
is(ended($old), 0, 'and so does the old process');

# One that fails before it is ready changes nothing.
$mark = $t->log_offset;
my $token = $t->dir . '/token';
open $f, '>', $token or die;
print $f "short\n";
close $f or die;
chmod 0600, $token;
my $pid = $t->pid;
$t->set(http => token_file => $token);
is($t->takeover(fail_ok => 1), 0, 'a new process that cannot start');
$t->set(http => token_file => undef);
is($t->pid, $pid, 'leaves the old one');
ok($t->wait_for_event('cluster.decides', $mark), 'which decides again');
is($t->safe_psql('app', 'SELECT 1'), '1', 'and serves');

# Whatever was paused would go on.
is(($t->cli('pause', 'app'))[0], 0, 'PAUSE');
($rc, undef, $err) = $t->cli('serve', '--takeover');
is($rc, 4, 'no takeover then');
like($err, qr/RESUME/, 'and told why');
$t->cli('resume', 'app');

# The new one is a manager with all rights: it promotes. The old one must be gone before, whoever is still there.
$t->set(tanist => stop_timeout => '600s');
$t->reload;
$bound = $t->wire;
$bound->query('CREATE TEMP TABLE mine AS SELECT 9 AS a');
$old = takeover();
is($bound->value('SELECT a FROM mine'), 9, 'a session with a temporary table goes on in the old process');
$t->wait_ready;
is(($t->cli('switchover', '--yes'))[0], 0, 'the new one changes the primary');
is(ended($old), 0, 'for which the old one has ended');
is(Wire::fields($bound->read_message->[1])->{C}, '57P01', 'and its client was told');
is($t->safe_psql('app', 'INSERT INTO t VALUES (4) RETURNING a'), 4, 'and writes go there');
done_testing();
