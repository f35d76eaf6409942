# With transaction_reads = replica, a transaction that has read a table on a replica and may still write holds that table as it would on one server.
use strict;
use warnings;
use feature 'state';
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1, conf => "deadlock_timeout = 50ms\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
GRANT CREATE ON SCHEMA public TO app;
GRANT CREATE ON DATABASE app TO app;
SET ROLE app;
CREATE TABLE altered (a int, b int);
CREATE TABLE dropped (a int, b int);
CREATE TABLE emptied (a int, b int);
CREATE TABLE locked (a int, b int);
CREATE TABLE kept (a int, b int);
CREATE TABLE other (a int);
CREATE VIEW of_emptied AS TABLE emptied;
CREATE TABLE parent (a int, b int) PARTITION BY LIST (a);
CREATE TABLE part PARTITION OF parent DEFAULT;
CREATE TABLE heir (a int, b int);
CREATE TABLE middle (a int, b int);
CREATE TABLE ancestor (a int, b int);
ALTER TABLE heir INHERIT middle;
ALTER TABLE middle INHERIT ancestor;
CREATE TABLE "odd$$'" (a int, b int);
CREATE SCHEMA one CREATE TABLE same (a int, b int);
CREATE SCHEMA two CREATE TABLE same (a int, b int);
CREATE FUNCTION counted() RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT count(*) FROM other); END';
CREATE FUNCTION counted_in_one() RETURNS bigint LANGUAGE plpgsql STABLE AS 'BEGIN RETURN (SELECT count(*) FROM one.same); END';
CREATE VIEW one.other AS TABLE public.other;
RESET ROLE;
CREATE TABLE partly (a int, secret int);
GRANT SELECT (a) ON partly TO app;
SQL
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => { routing => { transaction_reads => 'replica', table_lock_wait => '1h', max_lag => 'off', freshness_wait => '30s' } });
$t->start;
my $replica = $c->node('pg2')->port;

# A session on the primary that does not go through tanist.
sub direct_session
{
    my ($user) = @_;
    return Wire->connect(host => '127.0.0.1', port => $c->node('pg1')->port, database => 'app', user => $user, password => "$user-secret");
}

my $monitor = direct_session('app');

# A session whose open transaction has run the statements and read the relation on the replica. Each such transaction is of a
# new kind, or tanist would learn that they write.
sub reader_of
{
    my ($relation, @before) = @_;
    state $kind = 0;
    my $w = $t->wire;
    $c->wait_catchup;
    $kind++;
    poll_until(
        sub {
            $w->query($_) for 'ROLLBACK', 'BEGIN', @before;
            $w->value("SELECT here(), count(*) AS kind$kind FROM $relation") == $replica;
        }) or die "no read of $relation on the replica\n";
    return $w;
}

sub lock_is_awaited
{
    my ($what) = @_;
    return eventually_ok(sub { $monitor->value('SELECT count(*) FROM pg_locks WHERE NOT granted') }, $what);
}

sub insert_waits
{
    my ($what) = @_;
    return eventually_ok(sub { $monitor->value(q(SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query ~ '^INSERT')) }, $what);
}

sub change_is_held
{
    my ($what) = @_;
    return eventually_ok(sub { grep { $_->{waits_for} eq 'table-lock' } $t->console('SHOW CLIENTS') }, $what);
}

# The number of transactions that hold the relation on the primary, and are idle or in the given state.
sub holders_of
{
    my ($relation, $state) = @_;
    $state //= 'idle in transaction';
    return $monitor->value("SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE relation = '$relation'::regclass AND state = '$state'");
}

sub query_message { my ($sql) = @_; return Wire::message('Q', Wire::cstr($sql)) }
sub extended_messages { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') . Wire::sync() }
sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }

sub table_lock_wait
{
    my ($value) = @_;
    $t->set('routing', table_lock_wait => $value);
    $t->reload;
    return;
}

# What is read and written, the change, and what goes ahead of the change.
for my $case (
    [ 'altered',    query_message('ALTER TABLE altered DROP b') ],
    [ 'dropped',    extended_messages('DROP TABLE dropped'), 'BEGIN', 'INSERT INTO other VALUES (1)' ],
    [ 'of_emptied', extended_messages('TRUNCATE emptied') ],
    [ 'parent',     query_message('TRUNCATE part') ],
    [ q("odd$$'"),  query_message(q(TRUNCATE "odd$$'")) ],
    [ 'locked',     query_message('LOCK TABLE locked'), 'BEGIN' ])
{
    my ($relation, $change,  @before) = @$case;
    my ($reader,   $changer) = (reader_of($relation), $t->wire);
    $changer->value($_) for @before;
    $changer->send_raw($change);
    lock_is_awaited("$relation: the change waits on the primary");
    is(sqlstate($reader->query("INSERT INTO $relation (a, b) VALUES (1, 2)")), 'none', 'the transaction writes to the table as it has read it');
    $reader->value('COMMIT');
    is(sqlstate($changer->result), 'none', 'then the change is made');
    $changer->query('COMMIT');
    $_->terminate for $reader, $changer;
}

my $changer = $t->wire;

subtest 'lock_timeout and NOWAIT' => sub {
    my $reader = reader_of('kept', q(SET LOCAL work_mem = '7MB'));
    $reader->send_raw(Wire::parse('', 'SELECT 7') . Wire::sync());
    $reader->result;
    is(sqlstate($changer->query('BEGIN; LOCK kept NOWAIT')), '55P03', 'NOWAIT fails');
    $changer->value('ROLLBACK');
    $reader->send_raw(Wire::bind('', '') . Wire::execute('') . Wire::sync());
    is_deeply($reader->result->{rows}, [ [7] ], 'the reader was sent nothing, and has its unnamed statement');
    is($reader->value('SHOW work_mem'), '7MB', 'and its setting');
    $reader->terminate;

    $reader = reader_of('kept');
    is(sqlstate($changer->query(q(SET LOCAL lock_timeout = '10ms'; ALTER TABLE kept DROP b))), '55P03', 'lock_timeout ends the wait');
    $reader->terminate;
};

subtest 'what does not wait' => sub {
    my $reader = reader_of('same', 'SET LOCAL search_path = one, public');
    is(sqlstate($changer->query('ALTER TABLE other ADD b int')), 'none', 'a change of another table');
    is(sqlstate($changer->query('BEGIN; LOCK one.same IN EXCLUSIVE MODE; COMMIT')), 'none', 'a weaker lock');
    is(sqlstate($changer->query('TRUNCATE two.same')), 'none', 'a table of the same name in another schema');
    eventually_ok(sub { holders_of('one.same') == 1 }, 'though the reader has taken its lock for it');
    $reader->terminate;

    $reader = reader_of('kept');
    is(sqlstate($reader->query('ALTER TABLE kept ADD c int')), 'none', 'the reader itself');
    $reader->value('COMMIT');
    $reader = reader_of('kept');
    $reader->query('SELECT 1 / 0');
    is(sqlstate($changer->query('ALTER TABLE kept DROP c')), 'none', 'a change behind a transaction that has failed');
    $reader->terminate;
};

subtest 'a write takes the locks along' => sub {
    my $reader = reader_of('kept, partly', 'WITH missing AS (SELECT) TABLE missing');
    $reader->value('INSERT INTO other VALUES (2)');
    is(holders_of($_), 1, $_) for qw(kept partly);
    is($reader->value('SHOW lock_timeout'), '0', 'and leaves no setting');
    $reader->value('COMMIT');

    $reader = reader_of('partly');
    my $direct = direct_session('tanist');
    $c->pause_replay('pg2');
    $direct->value('BEGIN; LOCK partly');
    is(sqlstate($reader->query('INSERT INTO other VALUES (2)')), 'none', 'but does not wait for a table that is locked already');
    $reader->value('COMMIT');
    $direct->terminate;
    $c->resume_replay('pg2');
};

subtest 'a rollback to a savepoint releases what was read since' => sub {
    $t->wait_current;
    my $held = sub {
        my ($reader) = @_;
        $reader->value('INSERT INTO other VALUES (2)');
        my $tables = join ' ', grep { holders_of($_) } qw(kept partly one.same);
        $reader->value('ROLLBACK');
        return $tables;
    };
    my @before = ('TABLE kept', 'SAVEPOINT a', 'SELECT counted_in_one()', 'SAVEPOINT b');
    for my $case (
        [ 'kept one.same',        'ROLLBACK TO b' ],
        [ 'kept',                 'ROLLBACK TO a' ],
        [ 'kept partly one.same', 'RELEASE a' ],
        [ 'kept partly',          'ROLLBACK TO a', 'SELECT a FROM partly' ],
        [ 'kept',                 'ROLLBACK TO a; SAVEPOINT c', 'SELECT a FROM partly', 'ROLLBACK TO c' ],
        [ 'kept',                 'SELECT 1 / 0', 'ROLLBACK TO a' ])
    {
        my ($expected, @statements) = @$case;
        my $reader = reader_of('partly', @before);
        $reader->query($_) for @statements;
        is($held->($reader), $expected, join '; ', @statements);
    }

    my $reader = reader_of('partly', @before);
    $reader->send_raw(Wire::parse('', 'ROLLBACK TO a') . Wire::bind('', '') . Wire::execute('') . extended_messages('SELECT a FROM partly'));
    is(sqlstate($reader->result), 'none', 'a rollback and a read in one batch');
    like($held->($reader), qr/^(kept )?partly$/, 'keep the table of that read');
};

subtest 'deadlocks' => sub {
    my $reader = reader_of('kept');
    $changer->value('BEGIN; LOCK other IN EXCLUSIVE MODE');
    $reader->send_raw(query_message('INSERT INTO other VALUES (3)'));
    lock_is_awaited('the reader waits for a migration');
    $changer->send_raw(query_message('LOCK kept'));
    is_deeply([ sort map { sqlstate($_->result) } $reader, $changer ], [qw(40P01 none)], 'which then wants its table');
    $_->value('ROLLBACK') for $reader, $changer;

    my @readers = map { reader_of('kept') } 1, 2;
    $_->send_raw(query_message('LOCK kept')) for @readers;
    is_deeply([ sort map { sqlstate($_->result) } @readers ], [qw(40P01 none)], 'two readers lock their table');
    $_->value('ROLLBACK') for @readers;
};

subtest 'DDL from elsewhere has locked a parent, and goes on to its children' => sub {
    my $direct = direct_session('app');
    for my $parent (qw(parent ancestor)) {
        my $reader = reader_of("$parent, counted()");
        $direct->value("BEGIN; LOCK ONLY $parent");
        $reader->send_raw(query_message("INSERT INTO $parent VALUES (1, 2)"));
        insert_waits("the reader of $parent waits with its own statement");
        is(sqlstate($direct->query("LOCK $parent")), 'none', 'the DDL gets the children');
        $direct->query('ROLLBACK');
        is(sqlstate($reader->result), 'none', 'the reader goes on without a deadlock');
        is(holders_of('other'), 1, 'and holds the other table that it has read');
        $reader->value('ROLLBACK');
    }
};

# The transaction could avoid this deadlock only by giving up its other table, which DDL could then empty between two of its reads.
subtest 'DDL from elsewhere has locked one table, and goes on to another' => sub {
    my ($reader, $direct) = (reader_of('kept, other'), direct_session('app'));
    $direct->value('BEGIN; LOCK kept');
    $reader->send_raw(query_message('INSERT INTO kept VALUES (1, 2)'));
    insert_waits('the reader of both waits for the first');
    is(holders_of('other', 'active'), 1, 'and holds the second');
    $direct->send_raw(query_message('LOCK other'));
    is_deeply([ sort map { sqlstate($_->result) } $reader, $direct ], [qw(40P01 none)], 'PostgreSQL ends the deadlock');
    $_->value('ROLLBACK') for $reader, $direct;
};

subtest 'a reader whose own DDL is under way' => sub {
    my $reader = reader_of('kept', 'SET TRANSACTION READ ONLY');
    my $pid = $monitor->value(q(SELECT pid FROM pg_stat_activity WHERE state = 'idle in transaction' AND usename = 'app'));
    is(holders_of('kept'), 0, 'has no lock on the primary yet');
    TestEnv::suspend($pid);
    $reader->send_raw(query_message('LOCK kept'));
    change_is_held('waits for that lock');
    $changer->send_raw(query_message('BEGIN; LOCK kept'));
    eventually_ok(sub { 2 == grep { $_->{waits_for} eq 'table-lock' } $t->console('SHOW CLIENTS') }, 'and so does other DDL');
    kill 'CONT', $pid;
    is(sqlstate($reader->result), 'none', 'the reader, which holds the table, goes first');
    $reader->value('COMMIT');
    is(sqlstate($changer->result), 'none', 'then the other');
    $changer->value('COMMIT');
    $reader->terminate;
};

subtest 'a reader without a backend that is busy' => sub {
    my $busy_reader = sub {
        my $w = reader_of('kept');
        $w->send_raw(query_message('SELECT /* tanist: replica */ pg_sleep(600)'));
        poll_until(sub { $c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });
        return $w;
    };
    my $reader = $busy_reader->();
    $changer->send_raw(query_message('DROP TABLE kept'));
    change_is_held('a DROP TABLE waits in tanist');
    my $late = $t->wire;
    $late->value('BEGIN');
    isnt($late->value('SELECT here(), count(*) FROM kept'), $replica, 'a later transaction reads the table on the primary');
    $late->value('COMMIT');
    $changer->cancel;
    is(sqlstate($changer->result), '57014', 'it can be cancelled');
    is($monitor->value(q(SELECT to_regclass('kept'))), 'kept', 'then it has not run');
    $changer->send_raw(query_message('ALTER TABLE kept ADD d int'));
    $reader->close;
    is(sqlstate($changer->result), 'none', 'a reader that disconnects is not waited for');
    poll_until(sub { !$c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) });

    $reader = $busy_reader->();
    table_lock_wait('500ms');
    is(sqlstate($changer->query('ALTER TABLE kept ADD e int')), 'none', 'table_lock_wait ends the wait');
    table_lock_wait('1h');
    is(sqlstate($changer->query('ALTER TABLE kept ADD f int')), 'none', 'and the same transaction is not waited for again');
    $reader->close;
};

subtest 'a reader with a backend' => sub {
    $t->wait_current;
    my $reader = reader_of('counted()', 'SET TRANSACTION READ ONLY');
    $reader->send_raw(query_message('SELECT /* tanist: replica */ pg_sleep(600)'));
    $changer->send_raw(query_message('TRUNCATE other'));
    lock_is_awaited('locks the table of a function while its next read runs on the replica');
    $reader->close;
    is(sqlstate($changer->result), 'none', 'and the change follows its end');
};

subtest 'a function reads a table whose name is in two schemas' => sub {
    $t->wait_current;
    my $reader = reader_of('kept', 'SET TRANSACTION READ ONLY');
    $reader->value('SELECT counted_in_one()');
    $changer->value('BEGIN');
    is(sqlstate($changer->query('LOCK two.same NOWAIT')), 'none',  'the table of the other schema is not locked');
    is(sqlstate($changer->query('LOCK one.same NOWAIT')), '55P03', 'the table that was read is');
    $_->query('ROLLBACK') for $changer, $reader;
};

subtest 'the BEGIN of an idle reader waits for a connection' => sub {
    my $reader = reader_of('kept');
    $changer->value('BEGIN; INSERT INTO other VALUES (4)');
    $t->set('tanist', max_db_connections => 1)->set('pool *', query_wait_timeout => 0, query_wait_notify => '1ms');
    $t->reload;
    $t->console('RECONNECT');    # closes the idle connections
    $changer->send_raw(query_message('TRUNCATE kept'));
    poll_until(sub { grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') });
    is($reader->query('COMMIT')->{types}, 'CZ', 'its COMMIT is answered, and nothing else is sent');
    is(sqlstate($changer->result), 'none', 'then the change is made');
    $changer->value('COMMIT');
    $t->set('tanist', max_db_connections => undef)->set('pool *', map { $_ => undef } qw(query_wait_timeout query_wait_notify));
    $t->reload;
};

subtest 'the BEGIN of an idle reader fails' => sub {
    $c->sql('pg1', 'CREATE ROLE gone; GRANT gone TO app; GRANT SELECT ON kept TO gone', 'app');
    my $reader = reader_of('kept', 'SET LOCAL ROLE gone');
    $c->sql('pg1', 'REVOKE gone FROM app', 'app');
    is(sqlstate($changer->query('TRUNCATE kept')), 'none', 'the change is made');
    is(sqlstate($reader->query('SELECT 1 FROM kept')), '42501', 'the reader gets the error with its next statement');
    is_deeply($reader->query('ROLLBACK')->{tags}, ['ROLLBACK'], 'and only then');
    $reader->terminate;
};

subtest 'a role without PL/pgSQL' => sub {
    $c->sql('pg1', 'REVOKE USAGE ON LANGUAGE plpgsql FROM PUBLIC', 'app');
    my $reader = reader_of('kept');
    is(sqlstate($reader->query('INSERT INTO kept VALUES (4)')), 'none', 'its transaction goes on without the locks');
    $reader->value('COMMIT');
};

$_->terminate for $changer, $monitor;
$t->stop;
done_testing;
