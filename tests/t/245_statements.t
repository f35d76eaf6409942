# Who uses what: SHOW STATEMENTS and STATS_USERS, and the log of slow statements. No value of a user is seen where nobody asked for it.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int, b text); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 2 }, 'pool app.*' => { log_slower_than => '300ms' } });
$t->start;
my $w = $t->wire('app');
eventually_ok(sub { $w->value('SELECT 1'); (grep { $_->{node} eq 'pg2' && $_->{reads} > 0 } $t->console('SHOW NODES')) }, 'reads go to the replica');

sub row { my ($text) = @_; my ($r) = grep { $_->{statement} eq $text } $t->console('SHOW STATEMENTS'); return $r // {} }

# ---- Counts ----

$w->query("INSERT INTO t VALUES ($_, 'secret$_')") for 1 .. 5;
$w->query("/* request $_ */ SELECT a FROM t WHERE a <= 3 -- $_") for 1 .. 4;
$w->extended('SELECT b FROM t WHERE a < $1', $_) for 1 .. 3;
$w->query("SELECT a FROM t WHERE a IN ($_)") for '1', '1, 2', '1, 2, 3';
$w->query('SELECT nothing FROM t');
my $r = row('INSERT INTO t VALUES (?)');
is("$r->{database} $r->{user} $r->{calls} $r->{rows} $r->{errors} $r->{primary}", 'app app 5 5 0 5', 'a statement that came with other values each time');
cmp_ok($r->{time_us}, '>=', $r->{longest_us}, 'its time');
cmp_ok($r->{longest_us}, '>', 0, 'and that of the longest');
$r = row('SELECT a FROM t WHERE a <= ?');
is("$r->{calls} $r->{rows}", '4 12', 'with comments');
$r = row('SELECT b FROM t WHERE a < $1');
is("$r->{calls} $r->{rows}", '3 3', 'with parameters');
$r = row('SELECT a FROM t WHERE a IN (?)');
is("$r->{calls} $r->{rows}", '3 6', 'with lists of any length');
is(row('SELECT nothing FROM t')->{errors}, 1, 'one that fails');
is((grep { /secret/ } map { $_->{statement} } $t->console('SHOW STATEMENTS')) + 0, 0, 'no values');
my @times = map { $_->{time_us} } $t->console('SHOW STATEMENTS');
is((grep { $times[$_] > $times[ $_ - 1 ] } 1 .. $#times) + 0, 0, 'those that took the most time come first');

my ($user) = grep { $_->{user} eq 'app' && $_->{database} eq 'app' } $t->console('SHOW STATS_USERS');
my ($all) = grep { $_->{database} eq 'app' } $t->console('SHOW STATS');
cmp_ok($user->{total_query_count}, '>=', 16, 'SHOW STATS_USERS: the queries of a user');
is($user->{total_query_count}, $all->{total_query_count}, 'all of its database');

# ---- Slow ones ----

my $mark = $t->log_offset;
$w->query("SELECT pg_sleep(0.35), 'secret'");
my $e = $t->wait_for_event('statement.slow', $mark);
is($e->{msg}, 'SELECT pg_sleep(?), ?', 'a slow statement is logged, without values') or diag(explain($e));
cmp_ok($e->{ms}, '>=', 350, 'how long it took');
is("$e->{user} $e->{database} $e->{rows}", 'app app 1', 'whose it was');
like($e->{node}, qr/^pg[12]$/, 'and where');
like($e->{reason}, qr/^\S+$/, 'and why there');
$mark = $t->log_offset;
$t->set('pool app.*', log_slower_than => '300ms', log_values => 'on');
is(($t->reload)[0], 0, 'log_values = on');
$t->console('SHOW POOLS');    # each worker answers this after it has taken the settings
$w->query("SELECT pg_sleep(0.35), 'secret'");
is($t->wait_for_event('statement.slow', $mark)->{msg}, "SELECT pg_sleep(0.35), 'secret'", 'with values');
$mark = $t->log_offset;
$w->extended('SELECT pg_sleep($1::float), $2::text, $3::text', 0.35, "it's", undef);
is($t->wait_for_event('statement.slow', $mark)->{msg}, q{SELECT pg_sleep($1::float), $2::text, $3::text -- $1 = '0.35', $2 = 'it''s', $3 = NULL}, 'and parameters');

# ---- The wait for a connection ----

$mark = $t->log_offset;
$t->console('PAUSE app');
$w->send_message('Q', Wire::cstr('SELECT max(a) FROM t'));
eventually_ok(sub { grep { $_->{maxwait} > 0 } $t->console('SHOW POOLS') }, 'a statement has waited for a second');
$t->console('RESUME app');
$w->result;
$r = row('SELECT max(a) FROM t');
ok($r->{wait_us} >= 1e6 && $r->{time_us} >= $r->{wait_us}, 'that is a part of its time') or diag(explain($r));
cmp_ok($t->wait_for_event('statement.slow', $mark)->{wait_ms}, '>=', 1000, 'and makes it a slow one');

done_testing();
