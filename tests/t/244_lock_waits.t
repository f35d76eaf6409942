# Server connections that wait for a lock, or whose client is idle, do not starve their pool.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use IO::Select;
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', 'CREATE TABLE t (a int); CREATE TABLE hot AS SELECT 0 AS a; GRANT ALL ON t, hot TO app', 'app');
my $t = Tanist->new(cluster => $c, settings => { 'pool *' => { pool_mode => 'transaction', pool_size => 4, query_wait_timeout => '60s' } });
$t->start;

sub send_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)) }
sub locked { return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND wait_event_type = 'Lock'") }

# A tool that holds its lock on one connection and works on another: 6 instances, 7 connections at once.
my ($first, @others) = map { $t->wire } 1 .. 6;
is($first->query('SELECT pg_advisory_lock(1)')->{tags}[0], 'SELECT 1', 'one instance has the lock');
send_query($_, 'SELECT pg_advisory_lock(1)') for @others;
eventually_ok(sub { locked() == 5 }, 'the others wait for it, more than pool_size has places for');
my $work = $t->wire;
is($work->query('INSERT INTO t VALUES (1)')->{tags}[0], 'INSERT 0 1', 'who has the lock can work on another connection');
ok(grep({ ($_->{event} // '') eq 'pool.stuck' } $t->events(undef, 0)), 'the log says why there are more server connections');
$first->query('SELECT pg_advisory_unlock(1)');
my %waits = map { fileno($_->{socket}) => $_ } @others;
while (%waits) {
    my ($next) = IO::Select->new(map { $_->{socket} } values %waits)->can_read($TestEnv::timeout) or last;
    my $w = delete $waits{ fileno $next };
    is($w->result->{tags}[0], 'SELECT 1', 'the next one has the lock');
    $w->query('SELECT pg_advisory_unlock(1)');
}
is(keys %waits, 0, 'one after the other');

# Only the pool's own connections count: here another session of the role works, and the role of the second pool is the monitor's.
for my $user (qw(other tanist)) {
    my $outside = Wire->connect(port => $c->node('pg1')->port, user => $user, password => "$user-secret", database => 'postgres');
    send_query($outside, 'SELECT pg_sleep(600)');
    my ($holder, @waiters) = map { $t->wire('postgres', user => $user) } 1 .. 6;
    $holder->value('SELECT pg_advisory_lock(2)');
    send_query($_, 'SELECT pg_advisory_xact_lock(2)') for @waiters;
    eventually_ok(sub { $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = '$user' AND wait_event_type = 'Lock'") == 5 },
        "$user: the pool grows although a session outside of it is busy");
    $holder->value('SELECT pg_advisory_unlock(2)');
    $_->result for @waiters;
    $outside->cancel;
    $_->terminate for $outside, $holder, @waiters;
}

# Long work is no lock: the pool keeps its size. The statements write, because single reads get extra room beside those that sleep.
$_->terminate for $work, $first, @others;
eventually_ok(sub { $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'") <= 4 }, 'the reserve is given back');
my @busy = map { $t->wire } 1 .. 6;
send_query($_, 'INSERT INTO t SELECT 1 FROM pg_sleep(2.5)') for @busy;
$_->result for @busy;
my ($d) = grep { $_->{name} eq 'app' } $t->console('SHOW DATABASES');
cmp_ok($c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'"), '<=', 4, 'clients that wait for work are no reason to grow');

sub connections { return $c->sql('pg1', "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app'") }

subtest 'reading transactions that are left open' => sub {
    my @readers = map { $t->wire } 1 .. 13;
    for my $w (@readers) {
        $w->value($_) for 'BEGIN', q(SELECT set_config('my.tenant', '1', true)), 'TABLE hot';
    }
    is($busy[0]->query('INSERT INTO t VALUES (2)')->{error}, undef, 'a write works beside three times pool_size of them');
    $_->value('COMMIT') for @readers;
    eventually_ok(sub { connections() <= 4 }, 'the pool shrinks when they end');
};

subtest 'idle sessions that are pinned' => sub {
    my @pinned = map { $t->wire } 0 .. 7;
    $pinned[$_]->value($_ % 2 ? 'CREATE TEMP TABLE staging (a int)' : "SELECT pg_advisory_lock($_)") for 0 .. 7;
    is($busy[0]->query('INSERT INTO t VALUES (2)')->{error}, undef, 'a write works beside twice pool_size of them');
    $_->terminate for @pinned;
    eventually_ok(sub { connections() <= 4 }, 'the pool shrinks when they leave');
};

# Each worker answers SHOW POOLS after it has taken the settings.
sub configure { my (@settings) = @_; $t->set(@settings)->reload; return $t->console('SHOW POOLS') }

subtest 'idle transactions that have written' => sub {
    $_->value('BEGIN; INSERT INTO t VALUES (4)') for @busy[ 0 .. 3 ];
    configure('pool *', reserve_pool_timeout => '1h', query_wait_timeout => '1s');
    is($busy[4]->query('TABLE hot')->{error}{C}, '53300', 'they count before reserve_pool_timeout');
    configure('pool *', reserve_pool_timeout => '200ms', query_wait_timeout => '60s');
    is($busy[4]->query('TABLE hot')->{error}, undef, 'and not after it');
    $_->value('COMMIT') for @busy[ 0 .. 3 ];
    eventually_ok(sub { connections() <= 4 }, 'the pool shrinks when they end');
    configure('pool *', reserve_pool_timeout => undef);
};

subtest 'a long queue for one table' => sub {
    my ($holder, @waiters) = map { $t->wire } 1 .. 13;
    $holder->value('BEGIN; LOCK hot');
    send_query($_, 'TABLE hot') for @waiters;
    eventually_ok(sub { $busy[0]->value('INSERT INTO t VALUES (3)'); locked() == 12 }, 'another table is written while all of them wait');
    $holder->value('COMMIT');
    $_->result for @waiters;
    eventually_ok(sub { connections() <= 4 }, 'the pool shrinks');
};

subtest 'a queue that moves' => sub {
    my @writers = map { $t->wire } 1 .. 30;
    send_query($_, 'BEGIN; UPDATE hot SET a = a + 1 RETURNING pg_backend_pid(), pg_sleep(0.05); COMMIT') for @writers;
    my %backends = map { $_->result->{rows}[0][0] => 1 } @writers;
    cmp_ok(scalar keys %backends, '<=', 4, 'a hot row does not inflate the pool');
};

for my $limit ([ 'pool *', reserve_pool_size => 1 ], [ 'tanist', max_db_connections => 5 ]) {
    my ($section, $name, $value) = @$limit;
    $t->set($section, $name => $value)->set('pool *', query_wait_timeout => '3s')->reload;
    $_->value('BEGIN; TABLE hot') for @busy[ 0 .. 4 ];
    is($busy[5]->query('TABLE hot')->{error}{C}, '53300', "$name bounds the growth");
    $_->value('COMMIT') for @busy[ 0 .. 4 ];
    $t->set($section, $name => undef);
}

subtest 'the pool leaves what another one needs' => sub {
    my @neighbours = map { $t->wire('app', user => 'other') } 1 .. 4;
    $_->value('SELECT 1') for @neighbours;
    $t->set('tanist', max_db_connections => 9);
    configure('pool *', query_wait_timeout => '60s');
    $_->value('BEGIN; TABLE hot') for @busy[ 0 .. 4 ];
    configure('pool *', query_wait_timeout => '1s');
    is($busy[5]->query('TABLE hot')->{error}{C}, '53300', 'it stops short of max_db_connections');
    configure('pool *', query_wait_timeout => '60s');
    is($_->query('BEGIN; SELECT txid_current()')->{error}, undef, 'the other pool gets its connection') for @neighbours;
    $_->terminate for @neighbours;
    is($busy[5]->query('TABLE hot')->{error}, undef, 'it grows when those clients have left');
    $_->value('COMMIT') for @busy[ 0 .. 4 ];
};

$t->stop;
done_testing();
