# Planned work: a primary is restarted while everything is paused, and stays the primary.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils;
use File::Basename qw(dirname);
use IPC::Run ();
use Test::More;

my $c = TanistCluster->new(replicas => 2);
my $t = Tanist->new(cluster => $c, settings => { failover => { synchronous => 'off' } });
$t->start;
$t->safe_psql('app', 'CREATE TABLE t (a int)');

sub cluster { return ($t->console('SHOW CLUSTERS'))[0] }
sub writer { return cluster()->{writer} // '' }
sub serves { my ($name) = @_; return poll_until(sub { writer() eq $name }) }
sub ran { my ($mark) = @_; return scalar $t->events('failover.detected', $mark) }
sub verdict { my ($mark, $v) = @_; return $t->wait_for_event('decide.verdict', $mark, verdict => $v) }

# ---- A pause that does not come about is taken back ----

sub state { my ($key) = @_; my ($r) = grep { $_->{key} eq $key } $t->console('SHOW STATE'); return $r->{value} }
sub wait_state { my ($paused) = @_; return poll_until(sub { state('paused') eq $paused }) }
my $busy = $t->wire;
$busy->query('BEGIN; INSERT INTO t VALUES (0)');
my ($rc, $out, $err) = $t->cli('pause', '--timeout', 1);
is($rc, 5, 'pause beside a transaction that does not end: 5');
like($err, qr/nothing is paused/, 'and what is so now') or diag($err);
is(state('paused'), 'no', 'nothing is paused');
for my $signal (qw(INT KILL)) {
    my $pid = fork() // die;
    if ($pid == 0) {
        exec $TestEnv::binary, 'pause', '-c', $t->conf_file or POSIX::_exit(127);
    }
    ok(wait_state('yes'), "$signal: a pause waits");
    kill $signal, $pid;
    waitpid $pid, 0;
    is($? & 127, $signal eq 'INT' ? 2 : 9, "$signal ends it");
    next if $signal eq 'KILL';
    is(state('paused'), 'no', 'nothing is paused after Ctrl-C');
    is(($t->cli('status'))[0], 0, 'status: 0');
}
($rc, $out, $err) = $t->cli('status');
is($rc, 6, 'a pause that is left behind: status ends with 6');
like($out, qr/^paused: everything, since \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC$/m, 'and shows it');
is(($t->cli('resume'))[0], 0, 'resume');
is($busy->query('ROLLBACK')->{error}, undef, 'the transaction was not touched');
$busy->terminate;
is(($t->cli('pause', 'app'))[0], 0, 'pause of one database');
($rc, $out) = $t->cli('status');
is($rc, 6, 'status: 6');
like($out, qr/^paused: database app, since /m, 'with its name');
is(scalar $t->events('cluster.paused'), 3, 'that is no planned work on a node');
is(($t->cli('resume', 'app'))[0], 0, 'resume');
is(($t->cli('status'))[0], 0, 'status: 0');

# ---- Pause, restart, resume ----

my $mark = $t->log_offset;
is(($t->cli('pause'))[0], 0, 'pause');
ok($t->wait_for_event('cluster.paused', $mark), 'event cluster.paused');
my $waiting = $t->wire;
$waiting->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1)'));
$c->stop('pg2');
$c->start('pg2');
$c->stop('pg1');
ok(verdict($mark, 'down-planned'), 'the primary is away, for planned work');
$c->start('pg1');
is(($t->cli('resume'))[0], 0, 'resume');
ok($t->wait_for_event('cluster.resumed', $mark), 'event cluster.resumed');
ok(serves('pg1'), 'the restarted primary is the primary');
is($waiting->result->{error}, undef, 'a write that came meanwhile has waited');
$waiting->terminate;
is(ran($mark), 0, 'no failover was started');

# ---- Resumed a little too early ----

$mark = $t->log_offset;
is(($t->cli('pause'))[0], 0, 'pause');
$c->stop('pg1');
ok(verdict($mark, 'down-planned'), 'the primary is away');
is(($t->cli('resume'))[0], 0, 'resumed before it is back');
ok($t->wait_for_event('node.down', $mark, node => 'pg1'), 'it is still away');
$c->start('pg1');
ok(serves('pg1'), 'it gets the time to come back');
is(ran($mark), 0, 'no failover was started');

# ---- tanist is restarted meanwhile ----

$mark = $t->log_offset;
is(($t->cli('pause'))[0], 0, 'pause');
$c->stop('pg1');
$t->stop;
my $restarted = $t->log_offset;
$t->start(topology => 0);
ok(verdict($restarted, 'down-planned'), 'a new tanist knows of the work');
is(($t->cli('resume'))[0], 0, 'resume is no error');
$c->start('pg1');
ok(serves('pg1'), 'the primary stays');
is(($t->cli('resume'))[0], 4, 'nothing is left to resume');
is(ran($mark), 0, 'no failover was started');

# ---- Quorum mode ----

$t->set(failover => synchronous => 'quorum');
is(($t->reload)[0], 0, 'quorum mode');
eventually_ok(sub { cluster()->{failover_safe} eq 't' }, 'the quorum is in force');
$t->wait_ready;
$mark = $t->log_offset;
is(($t->cli('pause'))[0], 0, 'pause');
$c->stop('pg1');
ok(verdict($mark, 'down-planned'), 'the primary is away');
$c->start('pg1');
is(($t->cli('resume'))[0], 0, 'resume');
ok(serves('pg1'), 'the primary stays in quorum mode');
is($t->safe_psql('app', 'INSERT INTO t VALUES (2) RETURNING a'), '2', 'and takes writes');
is(ran($mark), 0, 'no failover was started');

# ---- It dies for good ----

eventually_ok(sub { cluster()->{failover_safe} eq 't' }, 'the quorum is in force again');
$mark = $t->log_offset;
is(($t->cli('pause'))[0], 0, 'pause');
$c->kill9('pg1');
ok(verdict($mark, 'down-planned'), 'the primary is away');
is(($t->cli('resume'))[0], 0, 'resume');
ok($t->wait_for_event('failover.done', $mark), 'a primary that does not come back is replaced');
isnt(writer(), 'pg1', 'by another node');
is($t->safe_psql('app', 'SELECT count(*) FROM t'), '2', 'that has everything');

# ---- pg_upgrade: the same data, another system identifier ----

$t->set(failover => synchronous => 'off');
is(($t->reload)[0], 0, 'quorum mode ends');
my $writer = writer();
my ($replica) = grep { $_ ne $writer && $c->running($_) } $c->names;
ok($c->poll_sql($writer, 'SHOW synchronous_standby_names', ''), 'its names are gone');
my $session = $t->wire;
is($session->query('INSERT INTO t VALUES (3)')->{error}, undef, 'a session writes');
is($session->value('SELECT count(*) FROM t'), '3', 'and reads');

$mark = $t->log_offset;
is(($t->cli('pause'))[0], 0, 'pause');
$c->stop($_) for $replica, $writer;
my $old = $c->node($writer);
my $new = PostgreSQL::Test::Cluster->new('upgraded', port => $old->port);
$new->init(extra => [ '-U', 'postgres', '-E', 'UTF8', '--locale=C' ]);
$new->append_conf('postgresql.conf', TanistCluster::_conf());
$new->append_conf('postgresql.conf', 'IntervalStyle = iso_8601');
TanistCluster::_write_hba($new);
my $dir = PostgreSQL::Test::Utils::tempdir();
my $bin = dirname((grep { -x } map { "$_/pg_upgrade" } split /:/, $ENV{PATH})[0]);
my ($text, $ended) = ('', 0);
$ended = IPC::Run::run(
    [ 'pg_upgrade', '-U', 'postgres', '-b', $bin, '-B', $bin, '-d', $old->data_dir, '-D', $new->data_dir, '-s', $old->host,
        '-p', $old->port, '-P', PostgreSQL::Test::Cluster::get_free_port() ],
    '>&', \$text, init => sub { chdir $dir });
ok($ended, 'pg_upgrade') or diag($text);
$new->start;
$c->start($replica);
is(($t->cli('resume'))[0], 0, 'resume');
my $advice = '';
eventually_ok(sub { $advice = cluster()->{advice} // ''; $advice =~ /tanist adopt $writer\b/ }, 'status names the way on') or diag($advice);
is(ran($mark), 0, 'the old replica was not promoted');
is(($t->cli('adopt', $writer))[0], 4, 'adopt asks first');
is(($t->cli('adopt', $replica, '--yes'))[0], 4, 'a node of the old cluster is refused');
($rc, $out, $err) = $t->cli('adopt', $writer, '--dry-run');
is($rc, 0, 'adopt --dry-run') or diag($err);
like($out, qr/^primary: $writer$/m, 'tells the primary');
like($out, qr/^$replica: does not belong to it/m, 'and who will not belong to it');
like($out, qr/^given up: every commit of the former cluster/m, 'warns of the loss');
is(writer(), '', 'and changes nothing');
($rc, $out, $err) = $t->cli('adopt', $writer, '--yes');
is($rc, 0, 'adopt') or diag($err);
ok($t->wait_for_event('cluster.adopted', $mark, node => $writer), 'event cluster.adopted');
ok(serves($writer), 'the upgraded primary serves');
is($t->wire->{parameters}{IntervalStyle}, 'iso_8601', 'a login is told nothing of the former cluster') for 1 .. 3;
is($session->query('INSERT INTO t VALUES (4)')->{error}, undef, 'the session of before writes');
is($session->value('SELECT count(*) FROM t'), '4', 'and reads');
eventually_ok(sub { grep { $_->{node} eq $replica && $_->{reason} =~ /another cluster/ } $t->console('SHOW NODES') }, 'the old replica serves nothing');
$t->restart(topology => 0);
ok(serves($writer), 'a restart of tanist remembers it');

$t->stop;
$new->stop;
done_testing();
