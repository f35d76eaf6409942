# synchronous_commit below `on` in quorum mode: counted and told (mark), or refused, however it is lowered.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 2);
$c->sql('pg1', 'CREATE TABLE kv (k serial, v text); GRANT ALL ON kv, kv_k_seq TO app', 'app');
$c->sql('pg1', q(CREATE FUNCTION lower_it() RETURNS int LANGUAGE plpgsql AS $$ BEGIN PERFORM set_config('synchronous_commit', 'off', false); RETURN 1; END $$), 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c,
    settings => { failover => { mode => 'automatic', synchronous => 'quorum', quorum => 1 }, 'pool *' => { pool_size => 4 } });
$t->start;

sub cluster { my ($row) = $t->console('SHOW CLUSTERS'); return $row }
sub safe { return cluster()->{failover_safe} eq 't' }
sub counted { my $n = 0; $n += $_->{total_weak_commits} for grep { $_->{database} eq 'app' } $t->console('SHOW STATS'); return $n }
sub refused { my $n = 0; $n += $_->{total_weak_refused} for grep { $_->{database} eq 'app' } $t->console('SHOW STATS'); return $n }
my @log;
sub does { my ($w, @sql) = @_; @log = map { my $r = $w->query($_); $r->{error} ? $r->{error}{C} : 'ok' } @sql; return join ' ', @log }

eventually_ok(\&safe, 'a failover is without loss') or diag(explain(cluster()));
my $insert = q(INSERT INTO kv (v) VALUES ('x'));

# ---- mark ----
my $w = $t->wire;
ok($t->wait_for_event('catalog.loaded'), 'the catalog is loaded');
my $mark = $t->log_offset;
my $n = counted();
sub counts { my ($want, $what) = @_; my $now = counted(); is($now - $n, $want, $what); $n = $now }

does($w, $insert, 'BEGIN', $insert, 'COMMIT', 'SELECT 1');
counts(0, 'usual commits are not counted');
does($w, 'BEGIN', 'SET LOCAL synchronous_commit = off', $insert, 'COMMIT', $insert);
counts(1, 'SET LOCAL counts once, for its transaction');
is(safe(), '', 'and a failover is not safe now');
like(cluster()->{safe_because}, qr/synchronous_commit below on/, 'with the reason');
cmp_ok(cluster()->{weak_commits}, '>', 0, 'and the number');
ok($t->find_event('commit.weak', $mark), 'an event tells of the first');
ok($t->wait_for_event('quorum.unsafe', $mark, because => 'weak'), 'and another one that a failover is not safe');
does($w, 'SET synchronous_commit = local', $insert, $insert, 'SELECT 1');
counts(2, 'SET counts until it is set again');
does($w, 'BEGIN', 'SET LOCAL synchronous_commit = on', $insert, 'COMMIT');
counts(0, 'but not what raises it');
does($w, 'RESET synchronous_commit', $insert);
counts(0, 'nor after a RESET');
does($w, "BEGIN; SET LOCAL synchronous_commit TO remote_write; $insert; COMMIT");
counts(1, 'several statements in one Query');
does($w, "SELECT set_config('synchronous_commit', 'off', true) FROM (SELECT 1) t; $insert");
counts(1, 'set_config');
does($w, 'BEGIN', 'SET LOCAL synchronous_commit = off', $insert, 'ROLLBACK');
counts(0, 'a rollback does not count');
does($w, 'SELECT lower_it()', $insert, 'RESET synchronous_commit');
counts(2, 'a function that sets it for the session is seen at the end of its transaction');
my $low = $t->wire(undef, parameters => { options => '-c synchronous_commit=off' });
does($low, $insert);
counts(1, 'a start-up option');
does($low, 'SELECT 1', 'SELECT count(*) FROM kv');
counts(0, 'reads do not count');
my $r = $w->extended('SET synchronous_commit = off');
$r = $w->extended($insert);
counts(1, 'by the extended protocol');
does($w, 'RESET ALL');

# ---- defaults ----
$c->sql('pg1', 'ALTER ROLE app SET synchronous_commit = off');
eventually_ok(sub { my $m = $t->wire; my $r = counted(); does($m, $insert); $m->close; counted() > $r }, 'a default of the role is noticed');
$n = counted();
does($w, 'BEGIN', 'SET LOCAL synchronous_commit = on', $insert, 'COMMIT');
counts(0, 'raising it counts');
$c->sql('pg1', 'ALTER ROLE app RESET synchronous_commit');
eventually_ok(sub { my $m = $t->wire; my $r = counted(); does($m, $insert); my $v = $m->value('SHOW synchronous_commit'); $m->close; $v eq 'on' && counted() == $r },
    'and gone, and no server has it any more');
eventually_ok(\&safe, 'some time later the quorum has it all: safe again') or diag(explain(cluster()));
is(cluster()->{weak_commits}, 0, 'nothing is left');

# ---- refuse ----
$t->set(failover => weak_commits => 'refuse');
my ($rc, undef, $err) = $t->reload;
is($rc, 0, 'reload') or diag($err);
($n, my $no) = (counted(), refused());
$w = $t->wire;
eventually_ok(sub { does($w, 'SET synchronous_commit = on', 'SET synchronous_commit = off') eq 'ok 55000' }, 'SET is refused');
is(does($w, $insert, 'SHOW synchronous_commit'), 'ok ok', 'and has changed nothing');
for my $sql ("SELECT set_config('synchronous_commit', 'local', false)", "BEGIN; SET LOCAL synchronous_commit = off; $insert; COMMIT",
    q(DO $$ BEGIN SET LOCAL synchronous_commit = off; END $$), 'ALTER ROLE app SET synchronous_commit = off',
    q(CREATE FUNCTION f() RETURNS int LANGUAGE sql SET synchronous_commit = off AS 'SELECT 1')) {
    is(does($w, $sql, $insert), '55000 ok', "refused: $sql");
}
is(does($w, 'BEGIN', $insert, 'SET LOCAL synchronous_commit = off', $insert, 'COMMIT', $insert), 'ok ok 55000 25P02 ok ok',
    'within a transaction: it has failed until its end');
is(does($w, 'BEGIN', 'SET LOCAL synchronous_commit = off', 'COMMIT', $insert), 'ok 55000 ok ok', 'as its first statement');
my $before = $w->value('SELECT count(*) FROM kv');
does($w, 'BEGIN', $insert, 'SET LOCAL synchronous_commit = off', 'COMMIT');
is($w->value('SELECT count(*) FROM kv'), $before, 'and is rolled back');
$r = $w->extended('SET synchronous_commit = off');
is($r->{error}{C}, '55000', 'by the extended protocol');
is(does($w, 'BEGIN', $insert), 'ok ok', 'a transaction');
$r = $w->extended('SET LOCAL synchronous_commit = off');
is($r->{error}{C}, '55000', 'within it, by the extended protocol');
is($r->{status}, 'E', 'it has failed') or diag(explain($r));
is(does($w, 'ROLLBACK', $insert), 'ok ok', 'and ends as usual');

# A session that begins with less reads, and is told how to go on.
$low = $t->wire(undef, parameters => { options => '-c synchronous_commit=off' });
is(does($low, 'SELECT 1', $insert, 'BEGIN', $insert, 'ROLLBACK', 'SET synchronous_commit = on', $insert, 'BEGIN', $insert, 'COMMIT'),
    'ok 55000 ok 55000 ok ok ok ok ok ok', 'writes of a session that begins with less are refused');
is(does($w, 'SELECT lower_it()', $insert, 'RESET synchronous_commit', $insert), 'ok 55000 ok ok', 'a function that lowers it: the writes after it');
# A bound session in a transaction cannot go on elsewhere.
my $bound = $t->wire;
is(does($bound, 'CREATE TEMP TABLE mine (a int)', 'SET synchronous_commit = off', 'INSERT INTO mine VALUES (1)', 'SELECT count(*) FROM mine'), 'ok 55000 ok ok',
    'a session with a temporary table keeps it');
counts(1, 'none of these but lower_it() itself was acknowledged below on');
cmp_ok(refused() - $no, '>', 10, 'and they are counted');

# ---- allow ----
$t->set(failover => weak_commits => 'allow');
($rc, undef, $err) = $t->reload;
is($rc, 0, 'reload') or diag($err);
eventually_ok(sub { does($w, 'SET synchronous_commit = off', $insert) eq 'ok ok' }, 'allow: nothing is refused');
$t->stop;
done_testing();
