# Sequences that the differential tester has found (tests/diff): through the port every message is what it is directly.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Compare;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

$ENV{TANIST_CHECK_LABELS} = 1;    # a server that keeps what is not told of it ends tanist
my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (id int PRIMARY KEY, v text); GRANT ALL ON t TO app;
CREATE ROLE helper; GRANT helper TO app; CREATE SCHEMA closed; CREATE TABLE closed.t (id int); GRANT USAGE ON SCHEMA closed TO app;
SQL
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1 }, routing => { max_lag => 'off' } });
$t->start;

# Both sides begin with these start-up parameters.
sub compare
{
    my (%with) = @_;
    return Compare->new(
        before => sub { $c->sql('pg1', 'TRUNCATE t', 'app') },
        port   => sub { $t->wire('app', parameters => \%with) },
        direct => sub {
            Wire->connect(port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret', parameters => \%with);
        });
}
my $plain = compare();

# Another session uses the server, and leaves it with its own settings.
my $other = $t->wire('app', parameters => { application_name => 'other', DateStyle => 'German', TimeZone => 'Asia/Tokyo' });
$other->value("SET tanist.consistency = 'eventual'");    # or a late replica sends it to the primary, whose only server may be pinned
sub disturb { return sub { $other->value('SELECT 1') } }

# What a client is told of its settings.
my $reports = sub { my ($w) = @_; return map { "$_=$w->{parameters}{$_}" } grep { $_ ne 'in_hot_standby' } sort keys %{ $w->{parameters} } };
my %start = (DateStyle => 'German', TimeZone => 'Asia/Tokyo', application_name => 'start', options => '-c work_mem=5MB');
{
    disturb()->();    # the server that tries the parameters has them already
    my @w = ($t->wire('app', parameters => \%start),
        Wire->connect(port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret', parameters => \%start));
    is_deeply([ $reports->($w[0]) ], [ $reports->($w[1]) ], 'a login is told its settings, whatever its server had before');
    $_->terminate for @w;
}
my $started = compare(%start);
{
    my $partly = compare(DateStyle => 'SQL');
    $other->query('SET DateStyle = YMD');
    $partly->same('of a DateStyle, what is not given is not what another session has', Q('SHOW DateStyle'));
    $other->query('RESET DateStyle');
}
$started->same('DISCARD ALL leads to the start-up parameters, and nothing is told that was known', Q('SELECT 1'), disturb(), Q('DISCARD ALL'), Q('SHOW work_mem'), Q('SHOW DateStyle'));
$started->same('DISCARD ALL tells what it has changed', Q('SET TimeZone = UTC'), disturb(), Q(q(SET client_encoding = 'LATIN1')), disturb(), Q('DISCARD ALL'));
$plain->same('settings are told in the order of their names',
    Q(q(SET TIME ZONE 'Europe/Berlin')), disturb(), Q(q(SET client_encoding = 'LATIN1')), disturb(), Q('RESET ALL'));
$plain->same('what was told within a transaction is taken back at its end',
    Q('BEGIN'), Q(q(SELECT set_config('application_name', 'x', true))), Q('COMMIT; RESET ALL'), disturb(), Q('SHOW application_name'));
$plain->same('a role tells what follows from it', Q('SET SESSION AUTHORIZATION DEFAULT'), disturb(), Q('SET ROLE app'), disturb(), Q('RESET ROLE'));

# A value is spelled in the session's client_encoding, whatever the server has at that moment.
my @umlaut = (Q(q(SET client_encoding = 'LATIN1')), Q("SET my.var = '\xe4\xf6'"));
$plain->same('a value in another encoding', @umlaut, disturb(), Q(q(SELECT current_setting('my.var'), length(current_setting('my.var')))));
$plain->same('and a role', @umlaut, Q('SET ROLE helper'), disturb(), Q(q(SELECT current_setting('my.var'), current_user)), Q('RESET ROLE'), disturb(),
    Q(q(SET client_encoding = 'UTF8')), disturb(), Q(q(SELECT current_setting('my.var'))));

$plain->same('and another encoding behind it', @umlaut, Q(q(SET client_encoding = 'UTF8')), disturb(), Q(q(SELECT current_setting('my.var'))), Q('SET ROLE helper'),
    disturb(), Q(q(SELECT current_setting('my.var'))));

# Names of statements.
$plain->same('a Parse behind an error leaves nothing, closed and made again or not',
    P('bad', 'SELECT nonsense') . C('S', 'one') . P('one', 'SELECT 1') . C('S', 'one') . P('one', 'SELECT 2') . S(), B('', 'one') . E('') . S());
$plain->same('DISCARD ALL drops names though an error follows in its batch',
    P('one', 'SELECT 1') . S(), P('', 'DISCARD ALL') . B('', '') . E('') . E('') . S(), B('', 'one') . E('') . S(), P('one', 'SELECT 2') . B('', 'one') . E('') . S());
$plain->same('DEALLOCATE ALL, too', P('one', 'SELECT 1') . S(), Q('DEALLOCATE ALL; SELECT 1/0'), B('', 'one') . E('') . S(), P('one', 'SELECT 3') . B('', 'one') . E('') . S());
$plain->same('in a transaction that is rolled back, too',
    P('one', 'SELECT 1') . S(), Q('BEGIN; DEALLOCATE ALL; ROLLBACK'), B('', 'one') . E('') . S());


# RESET within a transaction leads to the start-up parameters, for as long as it would without tanist.
my @look = (Q('SHOW application_name'), Q('SHOW DateStyle'), Q('SHOW work_mem'), Q('SHOW TimeZone'));
for my $reset ('RESET application_name', 'RESET ALL', 'SET application_name TO DEFAULT', 'SET SESSION DateStyle = DEFAULT', q(SELECT set_config('work_mem', NULL, true) IS NULL),
    'SET LOCAL application_name TO DEFAULT', 'SET TIME ZONE LOCAL')
{
    $started->same("$reset in a transaction", Q('BEGIN'), Q($reset), @look, Q('COMMIT'), disturb(), @look);
    my @change = (Q(q(SET application_name = 'changed')), Q(q(SET DateStyle = 'SQL, DMY')), Q(q(SET work_mem = '7MB')), disturb());
    $started->same("$reset takes back a change, ROLLBACK gives it again", @change, Q('BEGIN'), Q($reset), @look, Q('ROLLBACK'), disturb(), @look);
    $started->same("$reset in a savepoint", @change, Q('BEGIN'), Q('SAVEPOINT a'), Q($reset), @look, Q(q(SET application_name = 'x')),
        Q('ROLLBACK TO a'), @look, Q($reset), Q('RELEASE a'), Q('COMMIT'), disturb(), @look);
    $started->same("$reset by the extended protocol", @change, P('', 'BEGIN') . B('', '') . E('') . S(), P('', $reset) . B('', '') . E('') . S(), @look, Q('COMMIT'), disturb(), @look);
    $started->same("$reset outside of a transaction", @change, Q($reset), @look, disturb(), @look);
}
my $helped = compare(options => '-c role=helper');
$helped->same('a role of the start-up parameters', Q('SELECT current_user'), Q('SET ROLE NONE'), disturb(), Q('SELECT current_user'), Q('RESET ROLE'), Q('SELECT current_user'));
$helped->same('RESET ROLE in a transaction', Q('BEGIN'), Q('RESET ROLE'), Q('SELECT current_user'), Q('COMMIT'), disturb(), Q('SELECT current_user'));
$helped->same('and a look at everything', Q('SET ROLE NONE'), disturb(), Q('DO $$ BEGIN END $$'), disturb(), Q('SELECT current_user'));
$helped->same('DISCARD ALL and it', Q('SET ROLE NONE'), disturb(), Q('DISCARD ALL'), Q('SELECT current_user'), disturb(), Q('SELECT current_user'));
$helped->same('a RESET that fails', Q('SET ROLE NONE'), Q('BEGIN; SAVEPOINT a'), P('', 'DISCARD ALL') . B('', '') . E('') . S(), Q('ROLLBACK TO a'), Q('SELECT current_user'), Q('ROLLBACK'), Q('SELECT current_user'));
# SQL executes by name what came by Parse, and that may change the session.
$plain->same("EXECUTE of a Parse: $_->[0]", Q(q(SET work_mem = '65kB')), P('one', $_->[0]) . S(), Q('EXECUTE one'), disturb(), Q($_->[1]))
    for [ q(SET TimeZone = 'America/New_York'), 'SHOW TimeZone' ], [ 'RESET ALL', 'SHOW work_mem' ], [ 'PREPARE two AS SELECT 2', 'EXECUTE two' ], [ 'DEALLOCATE ALL', 'EXECUTE one' ],
    [ 'LISTEN a', 'NOTIFY a' ], [ 'CREATE TEMP TABLE own (a int)', 'SELECT * FROM own' ];
# New code, before tanist has read the catalog again.
$c->sql('pg1', 'GRANT CREATE ON SCHEMA public TO app', 'app');
my $loud = sub { "CREATE FUNCTION $_[0] LANGUAGE plpgsql AS 'BEGIN PERFORM set_config(''work_mem'', ''71kB'', false); RETURN $_[1]; END'" };
$plain->same("what calls new code: $_->[0]", Q($loud->('fresh(int) RETURNS int', 1)), Q($loud->('fresh() RETURNS trigger', 'NEW')), Q('CREATE TABLE own (a int)'), Q($_->[0]), Q($_->[1]), disturb(), Q('SHOW work_mem'),
    Q('DROP DOMAIN IF EXISTS d'), Q('DROP TABLE own CASCADE'), Q('DROP FUNCTION fresh(int) CASCADE'), Q('DROP FUNCTION fresh() CASCADE'))
    for [ 'CREATE VIEW v AS SELECT fresh(1)', 'SELECT * FROM v' ], [ 'CREATE TRIGGER x BEFORE INSERT ON own FOR EACH ROW EXECUTE FUNCTION fresh()', 'INSERT INTO own VALUES (1)' ],
    [ 'ALTER TABLE own ADD b int DEFAULT fresh(1)', 'INSERT INTO own VALUES (1)' ], [ 'CREATE OPERATOR ~~~~ (PROCEDURE = fresh, RIGHTARG = int)', 'SELECT ~~~~ 1' ],
    [ 'CREATE DOMAIN d AS int CHECK (value > fresh(1))', 'SELECT 5::d' ];
# More than tanist looks at.
my $long = '/*' . 'x' x 1_200_000 . '*/';
$plain->same('a long text changes a setting', Q("SELECT 1; $long SET work_mem = '66kB'"), disturb(), Q('SHOW work_mem'));
$plain->same('by the extended protocol', P('', "$long SET work_mem = '67kB'") . B('', '') . E('') . S(), disturb(), Q('SHOW work_mem'));
$helped->same('it resets the role', Q('SET ROLE NONE'), Q("$long RESET ROLE"), disturb(), Q('SELECT current_user'));
$plain->same('in a transaction that has failed', Q('BEGIN'), Q('SELECT 1/0'), Q("ROLLBACK; $long SET work_mem = '68kB'"), disturb(), Q('SHOW work_mem'));
$plain->same('a function call, too', F(2078, 'work_mem', '69kB', 'f'), disturb(), Q('SHOW work_mem'), F(2880, 15), disturb(), Q('SELECT pg_advisory_unlock(15)'));
$plain->same('warnings of a Parse whose name a DO might have taken', Q('SET standard_conforming_strings = off'),
    P('', 'DO $$ BEGIN PERFORM set_config(\'work_mem\', \'70kB\', false); END $$') . B('', '') . E('') . P('one', q(SELECT 'a\b')) . B('', 'one') . E('') . S());
$plain->same('UPDATE pg_settings', Q(q(UPDATE pg_settings SET setting = '98' WHERE name = 'work_mem')), disturb(), Q('SHOW work_mem'));

$plain->same('a transaction that has failed goes on from its savepoint, in a text that uses names behind it',
    Q('PREPARE two AS SELECT 2'), Q('BEGIN'), Q(q(INSERT INTO t VALUES (5, 'x'))), Q('SAVEPOINT a'), Q('SELECT 1/0'), Q('ROLLBACK TO a; COMMIT; DEALLOCATE ALL'),
    Q('SELECT * FROM t'));
$plain->same('or from a text that fails before it ends the transaction', Q('PREPARE two AS SELECT 2'), Q('BEGIN'), Q('SAVEPOINT a'), Q('SELECT 1/0'),
    Q('START TRANSACTION; ROLLBACK; DO $$ BEGIN END $$'), Q('ROLLBACK TO a'), Q('EXECUTE two'), Q('COMMIT'));

# A second Parse of a name is refused for that reason, whatever the session may do by now.
$plain->same('a name is taken, in a failed transaction, too',
    P('one', 'SELECT * FROM closed.t') . S(), disturb(), Q('BEGIN'), Q('SELECT 1'), P('one', 'SELECT 2') . S(), P('one', 'SELECT 3') . S(), P('one', 'ROLLBACK') . S(), Q('ROLLBACK'));
$plain->same('and for another role', P('one', 'SELECT * FROM closed.t') . S(), Q('SET ROLE helper'), sub { $other->query('DISCARD ALL') },
    P('one', 'SELECT 2') . S(), P('two', 'SELECT 1; SELECT 2') . P('one', 'SELECT 2') . S(), P('one', 'SELECT 1; SELECT 2') . S());

$plain->same('a name is gone behind DISCARD ALL, in the same batch',
    P('one', 'SELECT 1') . S(), disturb(), P('', 'DISCARD ALL') . B('', '') . E('') . B('', 'one') . E('') . S(),
    P('one', 'SELECT 1') . S(), P('', 'DEALLOCATE ALL') . B('', '') . E('') . P('one', 'SELECT 2') . B('', 'one') . E('') . S(), disturb(), B('', 'one') . E('') . S());
$plain->same('CloseComplete in front of a notice of the next request', P('one', 'SELECT 1') . S(), Q('SET standard_conforming_strings = off'),
    C('S', 'one') . P('one', q(SELECT 'a\\b')) . B('', 'one') . E('') . S());
$plain->same('CloseComplete at a Flush, behind what tanist asks the server itself', Q("SET work_mem = '3MB'"), disturb(), [ C('S', 'none') . H(), '3' ], S());

# A replica has answered a read because of a Flush: BEGIN behind it goes to the primary, with all that follows.
$plain->same('BEGIN behind a read and a Flush',
    [ P('', 'SELECT 1') . B('', '') . D('P', '') . E('') . H(), 'C' ],
    P('', 'START TRANSACTION READ WRITE') . B('', '') . D('P', '') . E('') . S(), Q(q(INSERT INTO t VALUES (1, 'x'))), Q('ROLLBACK AND CHAIN'), Q(q(INSERT INTO t VALUES (2, 'y'))), Q('COMMIT'));

$plain->same('COMMIT and a write there', [ P('', 'SELECT 1') . B('', '') . D('P', '') . E('') . H(), 'C' ],
    P('', 'COMMIT') . B('', '') . E('') . P('', q(INSERT INTO t VALUES (1, 'x'))) . B('', '') . E('') . S());

$plain->same('a read that runs again on the primary finds the unnamed statement that it began with',
    P('one', 'SELECT 1') . S(), P('', 'SELECT 7') . S(), D('S', '') . B('', '') . E('') . P('', 'SELECT 8, 9') . D('S', '') . P('one', 'SELECT 2') . S(),
    B('', '') . E('') . S());

$plain->same('CloseComplete behind a write outside of a transaction', P('', q(INSERT INTO t VALUES ($1, 'x') RETURNING id), 23) . B('', '', '5') . D('P', '') . E('') . C('S', 'none') . S(),
    P('', q(INSERT INTO t VALUES ($1, 'x')), 23) . B('', '', '6') . E('') . C('P', 'none') . C('S', 'none') . S() . P('', 'SELECT 1') . B('', '') . E('') . S());
$plain->same('a warning of the end of a transaction that failed', Q('PREPARE p AS SELECT 1'), disturb(), Q('BEGIN'), P('one', 'SELECT * FROM generate_series(1, 9)') . S(),
    B('po', 'one') . E('po', 2) . S(), P('', 'SELECT 1/0') . B('', '') . E('') . S(), Q('ROLLBACK; EXECUTE p'));
$plain->same('DISCARD of something else leaves the sequences', Q('BEGIN'), Q('CREATE TEMP SEQUENCE q'), Q(q(SELECT nextval('q'))), Q('COMMIT'), Q('DISCARD PLANS'), disturb(), Q('SELECT lastval()'),
    Q('DISCARD SEQUENCES'), disturb(), Q('SELECT lastval()'), Q('DISCARD ALL'));
$plain->same('EXPLAIN of a write, and a write behind a comment', Q('EXPLAIN (costs off) INSERT INTO t VALUES (1)'), Q('/* one */ INSERT INTO t VALUES (1)'),
    Q('WITH w AS (SELECT 2) INSERT INTO t SELECT * FROM w'), Q('EXPLAIN (analyze, buffers off, costs off, timing off, summary off) DELETE FROM t'));

$t->wait_current;
$plain->same('the notices of parser and planner', Q('DELETE FROM t AS ' . 'x' x 70 . ' WHERE false'),
    Q(q(DELETE FROM t WHERE to_tsvector('english', t::text) @@ to_tsquery('english', 'the'))));

my %audits = (by_body => [ 'NULL', 'current_query()' ], by_default => [ 'current_query()', 'DEFAULT' ]);
for my $database (sort keys %audits) {
    my ($default, $value) = @{ $audits{$database} };
    $c->sql('pg1', "CREATE DATABASE $database");
    $c->sql('pg1', <<"SQL", $database);
CREATE TABLE orders (a int); CREATE TABLE audit (query text DEFAULT $default); GRANT ALL ON orders, audit TO app;
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES ($value); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER audit AFTER INSERT ON orders INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit();
SQL
    my $writer = $t->wire($database);
    $writer->value('TABLE orders');
    $t->wait_current($database);
    $writer->value('INSERT INTO orders VALUES (1)');
    is($writer->value('TABLE audit'), 'INSERT INTO orders VALUES (1)', "$database: a deferred trigger has current_query()");
    $writer->terminate;
}

# As soon as the catalog is known to have such a rule, a Query that writes is sent as it is. A reading that is under way may lack it:
# the function tells which one has it.
sub knows_function { return ($t->cli('explain', '-d', 'app', 'SELECT behind_the_rule()'))[1] =~ /^class\s+read/m }
$c->sql('pg1', 'CREATE TABLE ruled (id int); CREATE RULE tells AS ON INSERT TO ruled DO ALSO SELECT NEW.id AS told; GRANT ALL ON ruled TO app', 'app');
$c->sql('pg1', 'CREATE FUNCTION behind_the_rule() RETURNS int IMMUTABLE LANGUAGE sql AS $$SELECT 1$$', 'app');
eventually_ok(sub { knows_function() && $other->query('INSERT INTO ruled VALUES (1)')->{types} =~ /T/ }, 'a rule returns rows');
$plain->same('what a rule returns', Q('INSERT INTO ruled VALUES (7)'));

$other->terminate;
$t->stop;
done_testing;
