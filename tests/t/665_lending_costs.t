# A read that one server answers within its limits is answered, and lending it costs the servers no more than running it.
# The servers' logs count the runs.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "max_locks_per_transaction = 1024\nlog_statement = all\n");
$c->sql('pg1', <<'SQL', 'app');
SET ROLE app;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE FUNCTION takes(seconds float) RETURNS boolean STABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(seconds); RETURN true; END';
CREATE TABLE lines AS SELECT n AS id, repeat('x', 100) AS text FROM generate_series(1, 2000) n;
CREATE TABLE users (id int);
CREATE INDEX by_id ON users (id);
CREATE TABLE events (year int) PARTITION BY LIST (year);
CREATE TABLE events_25 PARTITION OF events FOR VALUES IN (25);
CREATE TABLE events_26 PARTITION OF events FOR VALUES IN (26);
CREATE FUNCTION empty_25() RETURNS void LANGUAGE plpgsql AS 'BEGIN TRUNCATE events_25; END';
CREATE TABLE orders (tenant int) PARTITION BY LIST (tenant);
SELECT format('CREATE TABLE orders_%s PARTITION OF orders FOR VALUES IN (%1$s)', n) FROM generate_series(1, 400) n \gexec
SQL
# With one worker, a statement has one history.
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, routing => { max_lag => 'off', freshness_wait => '30s' } });
$t->start;
$t->wait_current;
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);

sub run { my ($w, @texts) = @_; $w->value($_) for @texts; return $w }
sub query { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }
sub fetch { my ($sql, $limit) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('', $limit) . Wire::sync() }
sub ask { my ($w, $request) = @_; $w->send_raw($request); return $w->result }
sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }
sub sleepers { my ($node, $n) = @_; return $c->poll_sql($node, "SELECT count(*) = $n FROM pg_stat_activity WHERE wait_event = 'PgSleep'") }
sub configure { my (@setting) = @_; $t->set(@setting)->reload; $t->console('SHOW POOLS'); return }

# Returns how many statements with this text the node gets while the function runs.
sub runs
{
    my ($node, $text, $code) = @_;
    my $from = -s $c->node($node)->logfile;
    $code->();
    return scalar grep { /LOG: +(statement|execute <unnamed>):.*\Q$text/ } split /\n/, slurp_file($c->node($node)->logfile, $from);
}

# Repeats the transaction until the replica answers its read, whose first column is here().
sub until_lent
{
    my ($w, $request, @begin) = @_;
    poll_until(sub { ask(run($w, 'ROLLBACK', @begin), $request)->{rows}[0][0] == $replica }) or die "the read is not lent\n";
    return run($w, 'ROLLBACK');
}

sub lines { my ($name, $seconds, $n) = @_; return "SELECT here() AS $name, text FROM lines WHERE (SELECT takes('$seconds')) AND id <= $n" }
sub report { my ($seconds) = @_; return "SELECT here(), takes($seconds), count(*) FROM events WHERE year = 26" }

subtest 'a discarded run does not count against statement_timeout' => sub {
    my $seconds = 3 * $TestEnv::slow;
    my @reads   = (
        [ 'a large answer',          'BEGIN',           query(lines('large', 0.02, 1)),     query(lines('large', $seconds, 2000)) ],
        [ 'a row limit',             'BEGIN READ ONLY', fetch(lines('fetched', 0, 1), 100), fetch(lines('fetched', $seconds, 2000), 100) ],
        [ 'an error of the replica', 'BEGIN READ ONLY', query(lines('plain', 0, 1)),        query("SELECT here(), 1 / (here() - $replica) FROM lines WHERE (SELECT takes('$seconds')) LIMIT 1") ]);
    my @sessions = map { until_lent(run($t->wire, 'SET statement_timeout = ' . 5000 * $TestEnv::slow), $_->[2], $_->[1]) } @reads;
    my @results;
    my $on_replica = runs('pg2', "takes('$seconds')", sub {
        for my $i (0 .. $#reads) {
            run($sessions[$i], $reads[$i][1])->send_raw($reads[$i][3]);
            # An ordinary transaction does not wait for a connection to the replica, so it must get the idle one.
            sleepers('pg2', 1) if $i == 0;
        }
        @results = map { $_->result } @sessions;
    });
    is($on_replica, scalar @reads, 'each read has run on the replica');
    is(sqlstate($results[$_]) . ' ' . ($results[$_]{rows}[0][0] // ''), "none $primary", "and the primary answers it after $reads[$_][0]") for 0 .. $#reads;

    my $w = run($sessions[1], 'ROLLBACK');
    is(runs('pg2', 'AS fetched', sub { ask(run($w, 'ROLLBACK', 'BEGIN READ ONLY'), fetch(lines('fetched', 0.1, 2000), 100)) for 1 .. 15 }),
        0, 'the next such exports run only on the primary');
    until_lent($w, $reads[1][2], 'BEGIN READ ONLY');
    pass('the statement is lent again when its answers fit');

    until_lent($w, fetch(lines('one_row', 0.1, 1), 1), 'BEGIN');
    pass('a slow read whose only row meets its limit is no export');

    run($w, 'BEGIN READ ONLY', 'SET LOCAL statement_timeout = 500');
    is(sqlstate($w->query("SELECT 1 / (here() - $replica) FROM lines WHERE (SELECT takes(CASE here() WHEN $primary THEN 600 ELSE 0 END))")),
        '57014', 'the second run has the limit');
    $_->terminate for @sessions;
};

subtest 'DDL waits only for running reads that may reach its tables' => sub {
    configure(routing => table_lock_wait => '1h');
    my ($reader, $ddl) = (until_lent($t->wire, query(report(0)), 'BEGIN READ ONLY'), $t->wire);
    run($reader, 'BEGIN READ ONLY')->send_raw(query(report(600)));
    sleepers('pg2', 1);
    run($ddl, 'BEGIN');
    is(sqlstate($ddl->query($_)), 'none', $_) for 'ALTER TABLE users ADD a int', 'TRUNCATE users', 'DROP INDEX by_id', 'LOCK users';
    run($ddl, 'ROLLBACK');
    for my $sql ('TRUNCATE events_26', 'SELECT empty_25()', 'DO $$BEGIN DROP TABLE events_25; END$$', 'TRUNCATE users CASCADE') {
        $ddl->send_raw(query($sql));
        eventually_ok(sub { grep { $_->{waits_for} eq 'table-lock' } $t->console('SHOW CLIENTS') }, "$sql waits");
        $ddl->cancel;
        is(sqlstate($ddl->result), '57014', 'until it is cancelled');
    }

    configure(routing => table_lock_wait => undef);
    is(sqlstate($ddl->query('TRUNCATE events_25')), 'none', 'a partition that the read has not reached is emptied');
    $reader->cancel;
    is(sqlstate($reader->result), '57014', 'while the read goes on');
    $_->terminate for $reader, $ddl;
};

sub not_lent
{
    my ($name) = @_;
    return join ' ', map { $_->{not_lent} // '' } grep { $_->{statement} =~ /\b$name\b/ } $t->console('SHOW STATEMENTS');
}

subtest 'a cheap read of many partitions' => sub {
    $t->wait_current;
    my $w = $t->wire;
    for my $case ([ 'BEGIN', 'ordinary' ], [ 'BEGIN READ ONLY', 'reading' ]) {
        my ($begin, $name) = @$case;
        my $read = "SELECT here() AS $name, count(*) FROM orders WHERE (SELECT takes(0.002))";
        my $transaction = sub { run($w, $begin, 'SAVEPOINT a', $read, 'RELEASE a', 'COMMIT') };
        eventually_ok(sub { $transaction->(); not_lent($name) eq 'many-locks' }, "$begin: the console says why it is not lent");
        is(runs('pg1', 'table_to_xmlschema', sub { $transaction->() for 1 .. 20 }), 0, 'the primary takes no locks for loans');
        until_lent($w, query("SELECT here() AS slow_$name, count(*) FROM orders WHERE (SELECT takes(0.3))"), $begin) for 1, 2;
        pass('a slow read of them is lent');
    }
    is(run($w, 'COMMIT')->value('SELECT here() AS reading, count(*) FROM orders WHERE (SELECT takes(0.002))'), $replica, 'and so is the cheap one outside of a transaction');
    $w->terminate;
};

subtest 'a point read beside many locks on the replica' => sub {
    my %read = (partition => 'SELECT here() AS point, count(*) FROM orders WHERE tenant = 3', plain => 'SELECT here() FROM lines WHERE id = 3');
    my $w    = until_lent($t->wire, query($read{partition}), 'BEGIN READ ONLY');
    my $lent = sub { my ($kind) = @_; scalar grep { run($w, 'ROLLBACK', 'BEGIN READ ONLY')->value($read{$kind}) == $replica } 1 .. 30 };
    is($lent->('partition'), 30, 'a read of one partition is lent without them');
    my $holder = Wire->connect(port => $replica, database => 'app', user => 'app', password => 'app-secret');
    $holder->value('SELECT count(pg_advisory_lock(n)) FROM generate_series(1, 60000) n');
    is(runs('pg2', 'pg_lock_status', sub { $lent->('partition') }), 1, 'with them, the replica goes through its locks only once');
    is(not_lent('point'), 'many-locks', 'the console says why');
    is($lent->('plain'), 30, 'a read of a plain table is still lent');
    $holder->terminate;
    eventually_ok(sub { $lent->('partition') == 30 }, 'and so is the other one some time after the locks have gone');
    $w->terminate;
};

# Half a second after its BEGIN, every READ ONLY transaction leaves its place. So a write that finds both still younger has not waited for that.
subtest 'a write on a second connection beside idle READ ONLY transactions' => sub {
    configure('pool *', pool_size => 2);
    my ($writer, @readers) = map { $t->wire } 0 .. 2;
    my $young = q(SELECT count(*) FROM pg_stat_activity WHERE state ~ '^idle in' AND xact_start > clock_timestamp() - interval '0.4 s');
    eventually_ok(sub {
        run($_, 'ROLLBACK') for @readers;
        run($_, 'BEGIN READ ONLY') for @readers;
        $writer->value("INSERT INTO users VALUES (1) RETURNING ($young)") == 2;
    }, 'gets a connection when the queue stands still');
    $_->terminate for $writer, @readers;
};

$t->stop;
done_testing;
