# The scripts of the cut tests (Cuts.pm).
#
# A string is a Query, whose statements are separated by "; ". A list is a pipeline of the extended protocol with its Sync.
# The table `written` is empty at first, and refuses equal negative numbers at COMMIT. Nobody writes to the other tables. Options:
#
#   reads     The script commits no write, so no outcome can be unknown.
#   may_end   Its session has state that cannot move to another server, so it may be disconnected.
#   gated     Its read with the column `total` is costly enough to be lent behind the gate.
#   clients   That many sessions send each request at the same moment.
#   listens   A session that says that it listens must get a notification afterwards, or be closed for a gap.
package CutScripts;

use strict;
use warnings;
use Wire;

our $schema = <<'SQL';
CREATE ROLE tenant;
CREATE TABLE fixed AS SELECT generate_series(1, 3) AS a;
CREATE TABLE costly AS SELECT generate_series(1, 100000) AS a;
CREATE TABLE secrets AS VALUES ('a'), ('b');
ALTER TABLE secrets ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON secrets TO tenant USING (column1 = current_setting('app.tenant', true));
GRANT SELECT ON fixed, secrets TO PUBLIC;
SQL

# Each script ends with this request, and the next client begins with it.
our $state = q(SELECT current_user, current_setting('work_mem'), current_setting('TimeZone'), (SELECT count(*) FROM secrets));

my $read = 'SELECT a FROM fixed WHERE a = 1';
my $modes = q(SELECT current_setting('transaction_isolation'));
my $tenant = q(SELECT set_config('role', 'tenant', true), set_config('app.tenant', 'a', true));
my $zone = q(TimeZone = 'Asia/Tokyo');

sub insert { my ($n) = @_; return "INSERT INTO written VALUES ($n)" }
sub flushed { my ($sql) = @_; return { sql => $sql, flush => 1 } }
sub prepare { my ($name, $sql) = @_; return { prepares => [ $name, $sql ], last => '1' } }
sub run { my ($name, $sql) = @_; return { sql => $sql, bytes => Wire::bind('', $name) . Wire::execute('') } }
sub open_portal { my ($sql) = @_; return { sql => $sql, bytes => Wire::parse('', $sql) . Wire::bind('p', '') . Wire::execute('p', 1) } }
sub fetch { return { sql => 'FETCH', bytes => Wire::execute('p', 1) } }
sub extended { my (@sql) = @_; return map { [$_] } @sql }

my @scripts = (
    [ 'a read', { reads => 1 }, $read, [$read] ],
    [ 'a write', {}, insert(1), [ insert(2) ], insert(3) . ' RETURNING a' ],
    [ 'a commit', {}, 'BEGIN', insert(1), insert(2), 'COMMIT' ],
    [ 'an extended commit', {}, extended('BEGIN', insert(1), 'COMMIT') ],
    [ 'a rollback', { reads => 1 }, 'BEGIN', insert(1), 'ROLLBACK', extended('BEGIN', insert(2), 'ROLLBACK') ],
    [ 'a failed transaction', { reads => 1 }, 'BEGIN', insert(1), 'SELECT 1 / 0', $read, 'COMMIT', extended('BEGIN', 'SELECT 1 / 0', 'COMMIT') ],
    [ 'a failed write', {}, insert('1 / 0'), [ insert('1 / 0') ] ],
    [ 'READ ONLY', { reads => 1 }, 'BEGIN READ ONLY', $read, insert(1), 'ROLLBACK' ],
    [ 'extended READ ONLY', { reads => 1 }, [ 'BEGIN READ ONLY', $read ], [$read], ['COMMIT'] ],
    [ 'a snapshot', { reads => 1 }, 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', $read, $modes, 'COMMIT AND CHAIN', $read, $modes, 'COMMIT' ],
    [ 'SERIALIZABLE', {}, 'BEGIN', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE', $modes, insert(1), 'COMMIT' ],
    [ 'a gated read', { gated => 1 }, 'BEGIN', 'SELECT sum(a) AS total FROM costly', insert(1), 'COMMIT' ],
    [ 'an error of the gate', { gated => 1, reads => 1 }, 'BEGIN', 'SET LOCAL ROLE tenant', 'SELECT max(a) AS total FROM costly', 'ROLLBACK' ],
    [ 'a session on the replica', { reads => 1 }, 'SET tanist.route = replica', 'BEGIN READ ONLY', $read, 'ROLLBACK AND CHAIN', $read, "ROLLBACK; $read" ],
    [ 'a COMMIT that fails', {}, 'BEGIN', insert(-1), insert(-1), 'COMMIT', [ insert(-2), insert(-2) ] ],
    [ 'ROLLBACK AND CHAIN', { reads => 1 }, 'BEGIN', insert(1), 'ROLLBACK AND CHAIN', insert(2), ['ROLLBACK AND CHAIN'], insert(3), 'ROLLBACK' ],
    [ 'COMMIT AND CHAIN', {}, 'BEGIN ISOLATION LEVEL SERIALIZABLE', insert(1), 'COMMIT AND CHAIN', insert(2), 'ROLLBACK AND CHAIN', $modes, 'ROLLBACK' ],
    [ 'ROLLBACK and more', {}, 'BEGIN', insert(1), 'ROLLBACK; BEGIN', insert(2), 'ROLLBACK; ' . insert(3) ],
    [ 'ROLLBACK and a read', { reads => 1 }, 'BEGIN', insert(1), "ROLLBACK; $read", 'BEGIN', insert(2), [ 'ROLLBACK', 'BEGIN', insert(3) ], 'ROLLBACK' ],
    [ 'COMMIT and more', {}, 'BEGIN', insert(1), 'COMMIT; BEGIN', insert(2), 'ROLLBACK' ],
    [ 'READ ONLY and more', {}, 'BEGIN READ ONLY', $read, 'COMMIT; ' . insert(1) ],
    [ 'a chain with savepoints', { reads => 1 }, 'BEGIN ISOLATION LEVEL SERIALIZABLE; SAVEPOINT s', insert(1), "ROLLBACK AND CHAIN; $modes", 'ROLLBACK' ],
    [ 'a block in one Query', {}, 'BEGIN; ' . insert(1) . '; COMMIT', 'ROLLBACK', 'BEGIN; ' . insert(2), 'ROLLBACK' ],
    [ 'savepoints', {}, 'BEGIN', insert(1), 'SAVEPOINT s', insert(2), 'ROLLBACK TO SAVEPOINT s', insert(3), 'COMMIT' ],
    [ 'an error in a savepoint', {}, extended('BEGIN', insert(1), 'SAVEPOINT s', 'SELECT 1 / 0', 'ROLLBACK TO s', insert(2), 'COMMIT') ],
    [ 'savepoints in READ ONLY', { reads => 1 }, 'BEGIN READ ONLY', 'SAVEPOINT s', $read, 'ROLLBACK TO s; RELEASE s', $read, 'COMMIT' ],
    [ 'SET', {}, "SET $zone", [q(SET work_mem = '7MB')], $read, insert(1), 'RESET work_mem' ],
    [ 'SET in a transaction', {}, 'BEGIN', "SET $zone", insert(1), 'COMMIT' ],
    [ 'SET and ROLLBACK', { reads => 1 }, 'BEGIN', "SET $zone", insert(1), 'ROLLBACK' ],
    [ 'SET and a chain', { may_end => 1 }, 'BEGIN', "SET $zone", 'COMMIT AND CHAIN', insert(1), 'ROLLBACK' ],
    [ 'SET LOCAL', {}, 'BEGIN', "SET LOCAL $zone", insert(1), 'COMMIT' ],
    [ 'SET LOCAL in READ ONLY', { reads => 1 }, 'BEGIN READ ONLY', "SET LOCAL $zone", q(SELECT current_setting('TimeZone') FROM fixed WHERE a = 1), 'COMMIT' ],
    [ 'a local role', {}, 'BEGIN', $tenant, 'TABLE secrets', insert(1), 'COMMIT' ],
    [ 'a local role in READ ONLY', { reads => 1 }, extended('BEGIN READ ONLY', $tenant, 'TABLE secrets', 'COMMIT') ],
    [ 'a role of the session', {}, 'SET ROLE tenant', q(SET app.tenant = 'b'), 'TABLE secrets', 'BEGIN', 'TABLE secrets', 'COMMIT' ],
    [ 'prepared statements', {}, [ prepare('r', $read), prepare('w', insert(1)) ], [ run('r', $read) ], 'BEGIN', [ run('w', 'INSERT') ], 'COMMIT' ],
    [ 'a Parse in a transaction', {}, 'BEGIN', [ prepare('w', insert(1)), run('w', 'INSERT') ], 'ROLLBACK', [ run('w', 'INSERT') ] ],
    [ 'a prepared COMMIT', {}, 'BEGIN', insert(1), [ prepare('e', 'COMMIT'), run('e', 'COMMIT') ], 'ROLLBACK', [ run('e', 'COMMIT') ] ],
    [ 'a prepared ROLLBACK', { reads => 1 }, 'BEGIN', insert(1), [ prepare('e', 'ROLLBACK'), run('e', 'ROLLBACK') ], 'BEGIN', insert(2), [ run('e', 'ROLLBACK') ] ],
    [ 'a seed', { may_end => 1 }, 'BEGIN', 'SELECT setseed(0)', insert(1), 'ROLLBACK', 'SELECT first = random() FROM (SELECT random() AS first, setseed(0) OFFSET 0) again' ],
    [ 'PREPARE', { may_end => 1 }, "PREPARE p AS $read", 'EXECUTE p', 'BEGIN', "PREPARE q AS $read", insert(1), 'ROLLBACK', 'EXECUTE q' ],
    [ 'a pipeline', {}, [ $read, insert(1), insert(2) ], [ 'BEGIN', insert(3), 'COMMIT' ], 'ROLLBACK' ],
    [ 'a Parse behind a read', { reads => 1 }, [ $read, prepare('r', $read) ], [ run('r', $read) ] ],
    [ 'a pipeline with Flush', {}, [ flushed($read), flushed(insert(1)), insert(2) ] ],
    [ 'a flushed COMMIT', {}, 'BEGIN', insert(1), [ flushed('COMMIT'), insert(2) ], 'BEGIN', insert(3), [ flushed('ROLLBACK'), insert(4) ] ],
    [ 'a cursor', { reads => 1 }, 'BEGIN READ ONLY', 'DECLARE c CURSOR FOR TABLE fixed', 'FETCH c', $read, 'FETCH c', 'COMMIT' ],
    [ 'a portal', { reads => 1 }, 'BEGIN READ ONLY', [ open_portal('TABLE fixed') ], [ fetch() ], 'COMMIT' ],
    [ 'WITH HOLD', { may_end => 1 }, 'DECLARE c CURSOR WITH HOLD FOR TABLE fixed', 'FETCH c', 'CLOSE c' ],
    [ 'a temporary table', { may_end => 1 }, 'BEGIN', 'CREATE TEMP TABLE scratch (a int)', 'COMMIT', 'TABLE scratch' ],
    [ 'an advisory lock', { may_end => 1 }, 'SELECT pg_advisory_lock(1)', insert(1), 'SELECT pg_advisory_unlock(1)' ],
    [ 'COPY', {}, 'COPY written FROM STDIN' ],
    [ 'COPY in a transaction', {}, 'BEGIN', 'COPY written FROM STDIN', 'COMMIT' ],
    [ 'COPY TO', { reads => 1 }, 'COPY fixed TO STDOUT', 'BEGIN READ ONLY', 'COPY fixed TO STDOUT', 'COMMIT' ],
    [ 'shared reads', { reads => 1, clients => 3 }, $read, [$read] ],
    [ 'LISTEN', { may_end => 1, listens => 1 }, 'LISTEN written', 'BEGIN', insert(1), 'COMMIT', 'SELECT count(*) FROM pg_listening_channels()' ],
    [ 'LISTEN in a transaction', { may_end => 1, listens => 1 }, 'BEGIN', 'LISTEN written', 'COMMIT', 'SELECT count(*) FROM pg_listening_channels()' ],
);

sub names { return map { $_->[0] } @scripts }

sub _step
{
    my ($step, $table) = @_;
    return $step =~ s/\bwritten\b/$table/gr if !ref $step;
    return { %$step, bytes => Wire::parse(map { _step($_, $table) } @{ $step->{prepares} }) } if $step->{prepares};
    return { %$step, sql => _step($step->{sql}, $table) };
}

sub request
{
    my ($request, $table) = @_;
    return { simple => !ref $request, steps => [ map { _step($_, $table) } ref $request ? @$request : split /; /, $request ] };
}

# Returns the options and requests of a script, with another name for the table `written`.
sub get
{
    my ($name, $table) = @_;
    my ($script) = grep { $_->[0] eq $name } @scripts or die "there is no script '$name'\n";
    my (undef, $options, @requests) = @$script;
    return { %$options, name => $name, requests => [ map { request($_, $table) } @requests, $state ] };
}

1;
