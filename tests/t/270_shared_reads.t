# Short reads of several clients go to a server in one send, and no client can tell.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Routes ();
use Wire;
use TestEnv qw(eventually_ok poll_until);
use List::Util qw(sum0 uniq);
use Test::More;

# The test compares times as text, and sets a replica's default isolation level.
my $c = TanistCluster->new(replicas => 1, fresh => [qw(DateStyle default_transaction_isolation)]);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE free AS SELECT generate_series(0, 99) AS n;
CREATE TABLE locked AS SELECT 1 AS n;
GRANT ALL ON free, locked TO app;
SQL
$c->wait_catchup;

# Only the clients of one worker share a connection.
# The scenes play on the replica, however late a busy machine makes it.
my %settings = (tanist => { workers => 1 }, routing => { freshness_wait => '10s' });
my $t;

sub counted { my ($what) = @_; return sum0 map { $_->{"total_shared_$what"} } $t->console('SHOW STATS') }
sub query { return Wire::message('Q', Wire::cstr($_[0])) }
sub run { my ($name, @values) = @_; return Wire::bind('', $name, @values) . Wire::describe('P', '') . Wire::execute('') . Wire::sync() }
sub extended { my ($sql, @values) = @_; return Wire::parse('', $sql) . run('', @values) }
sub outcome { my ($r) = @_; return $r->{error} ? $r->{error}{C} : join ',', map { @$_ } @{ $r->{rows} } }
sub outcomes { return [ map { outcome($_->result) } @_ ] }

# tanist finds all requests in one turn of its loop. The first runs alone and makes the pool busy; the others can share.
sub send_at_once
{
    my ($clients, $request, @order) = @_;
    TestEnv::suspend($t->pid);
    $clients->[$_]->send_raw($request->($_)) for @order ? @order : 0 .. $#$clients;
    kill 'CONT', $t->pid;
}

# Reads share only while the WAL stream vouches for the database's code. So a scene is played until the counter proves that it met
# sharing; each time it must end as expected.
sub shared_ok
{
    my ($counter, $scene, $expected, $name) = @_;
    my $got;
    poll_until(
        sub {
            my $before = counted($counter);
            $got = $scene->();
            return "@$got" ne "@$expected" || counted($counter) > $before;
        });
    return is_deeply($got, $expected, $name);
}

sub answers_ok
{
    my ($clients, $request, $expected, $name) = @_;
    return shared_ok('reads', sub { send_at_once($clients, $request); outcomes(@$clients) }, $expected, $name);
}

my $by_value = sub { query("SELECT n FROM free WHERE n = $_[0]") };

subtest 'at defaults a kind of statement shares once it has a history' => sub {
    $t = Tanist->new(cluster => $c, settings => \%settings);
    $t->start;
    my @w = map { $t->wire } 0 .. 7;
    for (1 .. 20) {
        send_at_once(\@w, $by_value);
        outcomes(@w);
    }
    is(counted('reads'), 0, '160 calls are too few');
    # A stall of the machine can leave a debt of thousands of calls.
    my $many_rounds = sub { [ uniq map { send_at_once(\@w, $by_value); "@{ outcomes(@w) }" } 1 .. 50 ] };
    shared_ok('reads', $many_rounds, ["@{[ 0 .. 7 ]}"], 'later the reads share, and each client gets its own row');

    $t->set('pool *', share_reads => 'off')->reload;
    my $before = counted('reads');
    send_at_once(\@w, $by_value);
    is_deeply([ @{ outcomes(@w) }, counted('reads') ], [ 0 .. 7, $before ], 'share_reads = off ends it');
    $t->stop;
};

$t = Tanist->new(cluster => $c, settings => \%settings, env => { TANIST_SHARE_AT_ONCE => 1 });
$t->start;
my @w = map { $t->wire } 0 .. 7;

subtest 'SHOW READS counts each shared read once' => sub {
    my $total = sub { ($t->console('SHOW READS'))[0]{total_reads} };
    my $scene = sub { my $before = $total->(); send_at_once(\@w, $by_value); outcomes(@w); [ $total->() - $before ] };
    shared_ok('reads', $scene, [8], 'eight clients');
};

subtest 'simple, extended and prepared reads' => sub {
    answers_ok(\@w, $by_value, [ 0 .. 7 ], 'Query');
    answers_ok(\@w, sub { extended("SELECT \$1::int + $_[0]", 10) }, [ 10 .. 17 ], 'the unnamed statement');
    is_deeply([ map { $_->send_raw(run('', 20)); outcome($_->result) } @w ], [ 20 .. 27 ], 'each session keeps its own unnamed statement');
    answers_ok(\@w, $by_value, [ 0 .. 7 ], 'Query again');
    is_deeply([ map { $_->send_raw(run('', 20)); outcome($_->result) } @w ], [ ('26000') x 8 ], 'a Query has dropped the unnamed statement');

    for my $i (0 .. $#w) {
        $w[$i]->send_raw(Wire::parse('mine', 'SELECT $1::int + ' . ($i % 2) * 100) . Wire::sync());
        $w[$i]->result;
    }
    answers_ok(\@w, sub { run('mine', $_[0]) }, [ map { $_ + $_ % 2 * 100 } 0 .. 7 ], 'one name means what each session has prepared');
    shared_ok('reads', sub { send_at_once(\@w, sub { run('mine', (1) x ($_[0] == 4 ? 2 : 1)) }); [ map { $_->result->{error}{M} // () } @w ] },
        ['bind message supplies 2 parameters, but prepared statement "mine" requires 1'], "an error has the client's name of the statement");
    answers_ok(\@w, sub { $_[0] % 3 == 0 ? query('SELECT 1') : $_[0] % 3 == 1 ? extended('SELECT 2') : run('mine', 3) },
        [ 1, 2, 3, 1, 2, 103, 1, 2 ], 'the three forms in one send');
};

subtest 'only sessions with equal settings share' => sub {
    $w[$_]->query("SET TimeZone = '" . ($_ % 2 ? 'Asia/Tokyo' : 'UTC') . "'") for 0 .. $#w;
    answers_ok(\@w, sub { query("SELECT '2020-01-01 00:00+00'::timestamptz") },
        [ ('2020-01-01 00:00:00+00', '2020-01-01 09:00:00+09') x 4 ], 'each answer is in the time zone of its session');
    $_->query('RESET TimeZone') for @w;
};

subtest 'reads under a rule do not share, which would evade its cap' => sub {
    my @capped = map { $t->wire('app', parameters => { application_name => 'capped' }) } 0 .. 7;
    answers_ok(\@capped, $by_value, [ 0 .. 7 ], 'without the rule they share');
    $t->set('rule capped', application_name => 'capped', max_in_flight => 2, max_in_flight_wait => '1min')->reload;
    my $before = counted('reads');
    my @answers = uniq map { send_at_once(\@capped, $by_value); "@{ outcomes(@capped) }" } 1 .. 5;
    is_deeply([ @answers, counted('reads') ], [ "@{[ 0 .. 7 ]}", $before ], 'with it each runs alone');
    answers_ok(\@w, $by_value, [ 0 .. 7 ], 'reads that no rule matches still share');
    $_->terminate for @capped;
    $t->drop_section('rule capped')->reload;
};

subtest 'an error or a large answer concerns one client' => sub {
    my @expected = (0 .. 7);
    $expected[3] = '22012';
    answers_ok(\@w, sub { query("SELECT $_[0] + 0 / ($_[0] - 3)") }, \@expected, 'an error in a Query');
    answers_ok(\@w, sub { extended('SELECT $1::int + 0 / ($1::int - 3)', $_[0]) }, \@expected, 'an error in the extended protocol');
    shared_ok('reads',
        sub { send_at_once(\@w, sub { query("SELECT repeat('x', " . ($_[0] == 3 ? 1_000_000 : 1) . ')') }); [ map { length } @{ outcomes(@w) } ] },
        [ 1, 1, 1, 1_000_000, 1, 1, 1, 1 ], 'a large answer');

    # No socket buffers 32 MB.
    shared_ok(
        'repeats',
        sub {
            send_at_once(\@w, sub { $_[0] == 2 ? query("SELECT repeat('x', 1000000) FROM free WHERE n < 32") : $by_value->(@_) });
            [ @{ outcomes(@w[ 0, 1, 3 .. 7 ]) }, scalar @{ $w[2]->result->{rows} } ];
        },
        [ 0, 1, 3 .. 7, 32 ],
        'a client that does not read holds up nobody');
};

# A replica hears of a lock with the next commit.
sub flush_wal { return $c->sql('pg1', "SELECT pg_logical_emit_message(true, 'flush', '')") }

# Client 2 reads a table that is locked. The others must have their answers before $then ends its wait.
sub blocked_ok
{
    my ($clients, $then, $expected, $name, @order) = @_;
    my $holder = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret', database => 'app');
    my $waiting = "FROM pg_stat_activity WHERE usename = 'app' AND wait_event_type = 'Lock'";
    shared_ok(
        'repeats',
        sub {
            # Without this, a read that has waited for some time moves to the primary.
            $_->value("SET tanist.route = 'replica'") for @$clients;
            # A pool shares no reads for a while after one was abandoned without its proof.
            my $before = counted('reads');
            poll_until(sub { send_at_once($clients, $by_value); outcomes(@$clients); counted('reads') > $before });
            $holder->query('BEGIN; LOCK locked');
            flush_wal();
            $c->poll_sql('pg2', "SELECT count(*) = 1 FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND locktype = 'relation'");
            send_at_once($clients, sub { $_[0] == 2 ? query('SELECT n FROM locked') : $by_value->(@_) }, @order);
            my @got = @{ outcomes(@$clients[ 0, 1, 3 .. 7 ]) };
            push @got, $then->($holder, $waiting);
            $_->value('RESET tanist.route') for @$clients;
            $holder->query('ROLLBACK');
            flush_wal();
            $c->poll_sql('pg2', "SELECT count(*) = 0 FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND locktype = 'relation'");
            return \@got;
        },
        [ 0, 1, 3 .. 7, @$expected ],
        $name);
}

subtest 'a read that waits for a lock holds up nobody' => sub {
    # A follower runs twice if the reads ahead of it are slow. So a transaction keeps the pool busy, and client 2 sends first.
    my $busy = $t->wire;
    $busy->query($_) for 'BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY', 'SELECT 1';
    blocked_ok(
        \@w,
        sub {
            my ($holder, $waiting) = @_;
            $c->poll_sql('pg2', "SELECT count(*) > 0 $waiting");
            my $copies = $c->sql('pg2', "SELECT count(*) $waiting");
            $holder->query('COMMIT');
            return ($copies, outcome($w[2]->result));
        },
        [ 1, 1 ],
        'it runs once, and is answered when the lock is released',
        2, 0, 1, 3 .. 7);
    $busy->terminate;
    blocked_ok(\@w, sub { $c->poll_sql('pg2', "SELECT count(*) > 0 $_[1]"); $w[2]->cancel; outcome($w[2]->result) },
        ['57014'], 'its cancel request hits no other client');
    blocked_ok(
        \@w,
        sub {
            $c->poll_sql('pg2', "SELECT count(*) > 0 $_[1]");
            $w[2]->reset;
            $w[2] = $t->wire;
            return $c->poll_sql('pg2', "SELECT count(*) = 0 $_[1]") && ();
        },
        [],
        'its client disconnects, and the read is cancelled');

    my @timed = map { $t->wire } 0 .. 7;
    $_->query("SET lock_timeout = '300ms'") for @timed;
    blocked_ok(\@timed, sub { outcome($timed[2]->result) }, ['55P03'], 'its lock_timeout hits no other client');
    $_->terminate for @timed;

    $t->set('pool *', query_timeout => '3s')->reload;
    blocked_ok(\@w, sub { outcome($w[2]->result) }, ['57014'], "tanist's query_timeout hits no other client");
    $t->set('pool *', query_timeout => undef)->reload;
};

sub replica_isolation
{
    my ($level) = @_;
    $c->node('pg2')->append_conf('postgresql.auto.conf', "default_transaction_isolation = '$level'");
    $c->node('pg2')->reload;
    return $c->poll_sql('pg2', 'SHOW default_transaction_isolation', $level);
}

subtest 'the statement ahead of a shared send fails' => sub {
    answers_ok(\@w, $by_value, [ 0 .. 7 ], 'reads share');
    TestEnv::suspend($t->pid);
    replica_isolation('serializable');
    send_at_once(\@w, $by_value);
    is_deeply(outcomes(@w), [ 0 .. 7 ], 'every read is answered after the replica has begun to refuse all queries');

    # The pool would avoid the replica for a minute.
    $t->stop;
    replica_isolation('read committed');
    $t->start;
    @w = map { $t->wire } 0 .. 7;
    eventually_ok(sub { Routes::new_sessions_read_on_replicas($t, 'app') }, 'the replica serves reads again');
};

subtest 'a node is lost while reads share a connection' => sub {
    poll_until(
        sub {
            my $before = counted('reads');
            $c->freeze('pg2');
            send_at_once(\@w, $by_value);
            return 1 if counted('reads') > $before;
            $c->thaw('pg2');
            outcomes(@w);
            return 0;
        });
    $c->kill9('pg2');
    $c->thaw('pg2');
    is_deeply(outcomes(@w), [ 0 .. 7 ], 'every read is answered');
    answers_ok(\@w, $by_value, [ 0 .. 7 ], 'reads share on the primary, too');
};

$t->stop;
done_testing();
