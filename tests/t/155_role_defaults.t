# A transaction has the default isolation and the time limits that PostgreSQL gives its role, also
# while it has no backend.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

my $LEVEL = 'default_transaction_isolation';
my $c     = TanistCluster->new(replicas => 1, fresh => [$LEVEL]);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
GRANT ALL ON t TO PUBLIC;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE ROLE strict LOGIN PASSWORD 'strict-secret';
CREATE ROLE report LOGIN PASSWORD 'report-secret';
CREATE ROLE shop LOGIN PASSWORD 'shop-secret';
CREATE SCHEMA own AUTHORIZATION shop;
CREATE TABLE own.items AS SELECT 'own' AS name;
CREATE TABLE public.items AS SELECT 'public' AS name;
GRANT SELECT ON own.items, public.items TO shop;
CREATE ROLE hasty LOGIN PASSWORD 'hasty-secret';
ALTER ROLE hasty SET idle_in_transaction_session_timeout = '1s';
SQL
$c->wait_catchup;

# With one connection for each node, only one of the workers logs in to it.
my $t = Tanist->new(cluster => $c, settings => {
        tanist   => { workers           => 4 },
        'pool *' => { pool_size         => 1 },
        routing  => { transaction_reads => 'replica', max_lag => 'off' },
    });
$t->start;
$t->wait_current;

sub sessions { my ($user) = @_; return map { $t->wire('app', user => $user) } 1 .. 8 }

sub execution { my ($name, $sql) = @_; return Wire::parse($name, $sql) . Wire::bind('', $name) . Wire::execute('') }

sub insert_row
{
    $c->sql('pg1', 'INSERT INTO t VALUES (1)', 'app');
    $c->wait_catchup;
    return;
}

# Returns how many of the sessions see a commit that comes after their transaction's first read.
sub see_later_commits
{
    my ($begin, @sessions) = @_;
    my $n = 0;
    for my $w (@sessions) {
        $w->value($begin);
        my $before = $w->value('SELECT count(*) FROM t');
        insert_row();
        $n += $w->value('SELECT count(*) FROM t') - $before;
        $w->value('COMMIT');
    }
    return $n;
}

sub lend_reads
{
    my (@sessions) = @_;
    my $n = 0;
    for my $w (@sessions) {
        $w->value('BEGIN');
        $n++ if $w->value('SELECT here()') == $c->node('pg2')->port;
        $w->value('COMMIT');
    }
    return $n == @sessions;
}

# Changes the server's default, and returns a session that was connected before.
sub reload_with
{
    my ($level) = @_;
    my $w       = $t->wire('app', user => 'other');
    my $from    = $t->log_offset;
    $c->sql('pg1', "ALTER SYSTEM SET $LEVEL = '$level'");
    $c->node('pg1')->reload;
    $t->wait_for_event('roles.changed', $from, user => 'other');
    return $w;
}

my @plain = sessions('app');
eventually_ok(sub { lend_reads(@plain) }, 'READ COMMITTED transactions read from the replica on each worker');

subtest 'a new default of a role' => sub {
    $c->sql('pg1', "ALTER ROLE strict SET $LEVEL = serializable");
    is(see_later_commits('BEGIN', sessions('strict')), 0, 'its transactions keep their snapshot');
    eventually_ok(sub { lend_reads(@plain) }, 'other roles still read from the replica');

    my @strict = sessions('strict');
    $c->sql('pg1', 'ALTER ROLE strict RESET ALL');
    eventually_ok(sub { lend_reads(sessions('strict')) }, 'so do new sessions of that role after RESET');
    is(see_later_commits('BEGIN', @strict), 0, 'its open sessions keep their level');
};

subtest 'a default that the replica has not replayed' => sub {
    $c->pause_replay('pg2');
    $c->sql('pg1', "ALTER ROLE report SET $LEVEL = 'repeatable read'");
    my $w = $t->wire('app', user => 'report');
    $w->value('SET tanist.consistency = eventual');
    my ($begin, $read) = ('BEGIN READ ONLY', 'SELECT here(), count(*) FROM t');

    my @cases = (
        [ 'BEGIN alone',                    execution('',  $begin) ],
        [ 'BEGIN with a read',              execution('',  $begin) . execution('', $read) ],
        [ 'a new named BEGIN, with a read', execution('b', $begin) . execution('', $read) ]);
    my $confined = $t->wire('app', user => 'report');
    $confined->value($_) for 'SET tanist.consistency = eventual', 'SET tanist.route = replica', $begin;
    is($confined->value('SHOW transaction_isolation'), 'repeatable read', 'a session with route = replica gets the level there');
    $confined->value('COMMIT');
    is($w->value($read), $c->node('pg1')->port, 'others read on the primary');
    for my $case (@cases) {
        my ($name, $messages) = @$case;
        $w->send_raw($messages . Wire::sync());
        1 while $w->read_message->[0] ne 'Z';
        my $before = $w->query($read)->{rows};
        $c->resume_replay('pg2');
        insert_row();
        is_deeply($w->query($read)->{rows}, $before, "$name keeps its snapshot");
        $w->value('COMMIT');
    }
    eventually_ok(sub { $w->value($_) for 'ROLLBACK', $begin; $w->value($read) == $c->node('pg2')->port }, 'after the replay they use the replica');
    $w->terminate;
};

subtest 'a new pool logs in to the replica before that has replayed a default' => sub {
    $c->pause_replay('pg2');
    $c->sql('pg1', 'ALTER ROLE shop SET search_path = own, public');
    my $w = $t->wire('app', user => 'shop');
    $w->value("SET tanist.$_") for 'consistency = eventual', 'route = replica';
    is($w->value('SELECT here()'), $c->node('pg2')->port, 'the pool has its connection to the replica');
    $c->resume_replay('pg2');
    $t->wait_current;
    my $expected = $c->node('pg2')->port . ' own';
    eventually_ok(sub { $t->wire('app', user => 'shop')->value(q(SELECT here() || ' ' || name FROM items)) eq $expected },
        'after the replay, new sessions read the new schema there', 20);
};

subtest 'the time limit of a role' => sub {
    my @idle = sessions('hasty');
    $_->value('BEGIN') for @idle;
    like($_->read_message->[1], qr/\0C25P03/, 'ends an idle transaction') for @idle;
};

for my $hidden (0, 1) {
    subtest 'a new default of the server' . ($hidden ? ', which the monitoring role overrides' : '') => sub {
        $c->sql('pg1', "ALTER ROLE tanist SET $LEVEL = 'read committed'") if $hidden;
        $t->stop;
        $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1, log_level => 'debug' }, routing => { transaction_reads => 'replica' } });
        $t->start;
        $t->wait_current;
        my $begin = $hidden ? 'BEGIN' : 'BEGIN READ ONLY';
        is(see_later_commits($begin, reload_with('repeatable read')), 0, 'a connected session keeps its snapshot');
        my $w = reload_with('read committed');
        is(see_later_commits($begin, $w), 1, 'after the next reload it sees later commits');
        eventually_ok(sub { lend_reads($w) }, 'and reads from the replica again');
    };
}

$t->stop;
done_testing();
