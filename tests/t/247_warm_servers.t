# pool_size is a limit, not an aim: a pool opens what waiting clients need, uses the warm connections, and lets the others age out.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use List::Util qw(sum0);
use Test::More;

my $SIZE = 12;
my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
my $t = Tanist->new(
    cluster  => $c,
    settings => { tanist => { workers => 1 }, 'pool *' => { pool_mode => 'transaction', pool_size => $SIZE, reserve_pool_size => 0 } });
$t->start;

sub send_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)) }
sub backends { my ($where) = @_; return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND $where") }
sub pools { my ($column) = @_; return sum0 map { $_->{$column} } grep { $_->{database} eq 'app' } $t->console('SHOW POOLS') }

my @w = map { $t->wire } 1 .. $SIZE;
# After a new catalog each session prefers its own backend, which needs no reset for it.
$t->wait_for_event('catalog.loaded');
$_->value('SELECT 1') for @w, @w;
is(backends('true'), 1, 'clients that take turns use one backend');

# ---- logins are paced, and held connections block nobody ----

$w[0]->query('BEGIN; LOCK t');
my ($postmaster) = PostgreSQL::Test::Utils::slurp_file($c->node('pg1')->data_dir . '/postmaster.pid') =~ /(\d+)/;
kill STOP => $postmaster;
send_query($_, 'SELECT count(*) FROM t') for @w[ 1 .. $#w ];
my $logins = eval { poll_until(sub { pools('cl_waiting') == $SIZE - 1 && pools('sv_login') }) };
kill CONT => $postmaster;
ok($logins && $logins <= $SIZE / 2, 'not every waiting client starts a login') or diag("logins: $logins $@");
eventually_ok(sub { backends(q(wait_event_type = 'Lock')) == $SIZE - 1 }, 'while all connections are held, the pool grows to pool_size');
$w[0]->query('COMMIT');
is(scalar(grep { @{ $_->result->{rows} } == 1 } @w[ 1 .. $#w ]), $SIZE - 1, 'and everybody is served');

# ---- the surplus ages out ----

$t->set('pool *' => server_idle_timeout => '2s');
$t->reload;
# A session that has written prefers the backend that has its currval().
(shift @w)->terminate;
eventually_ok(sub { $_->value('SELECT 1') for @w; return backends('true') == 1 }, 'after the burst the same readers keep one backend');

# ---- cleaning ----

# Outside of a transaction the block could commit, and would run to its end.
my $left = $t->wire;
$left->query('BEGIN');
send_query($left, 'DO $$ BEGIN BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN query_canceled THEN NULL; END; PERFORM pg_sleep(600); END $$');
poll_until(sub { backends(q(wait_event = 'PgSleep')) == 1 });
$left->close;
eventually_ok(sub { backends(q(state = 'active')) == 0 }, 'what a client has left running is cancelled until it ends');

$_->terminate for @w;
$t->stop;
done_testing();
