# Sessions take turns on a server connection without a reset while the WAL stream proves that their code sets nothing. Code that
# is changed directly on a node leaks nothing.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Current;
use TanistCluster;
use Tanist;
use Wire;
use PostgreSQL::Test::Utils qw(slurp_file);
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $SETS  = q(set_config('search_path', 'elsewhere', false));
my $UPDATES = q(UPDATE pg_settings SET setting = 'elsewhere' WHERE name = 'search_path');

sub thousand { return "DO \$\$ BEGIN FOR i IN 1 .. 1000 LOOP EXECUTE format('$_[0]', i); END LOOP; END \$\$" }

# Each has a database of its name: a statement, and the change that makes it set the search path. Some need more objects.
my %cases = (
    by_function => [ 'SELECT f(1, 1)',            "CREATE OR REPLACE FUNCTION f(int, int) RETURNS text STABLE LANGUAGE plpgsql AS \$\$ BEGIN RETURN $SETS; END \$\$" ],
    by_view     => [ 'SELECT * FROM v',           "CREATE OR REPLACE VIEW v AS SELECT $SETS AS a" ],
    by_trigger  => [ 'INSERT INTO t VALUES (1)',  'CREATE TRIGGER sets BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION loud_trigger()' ],
    by_policy   => [ 'SELECT count(*) FROM t',    "ALTER POLICY p ON t USING ($SETS <> '')" ],
    by_default  => [ 'INSERT INTO t VALUES (1)',  "ALTER TABLE t ALTER b SET DEFAULT $SETS" ],
    by_update   => [ 'SELECT f(1, 1)',            "CREATE OR REPLACE FUNCTION f(int, int) RETURNS text LANGUAGE plpgsql AS \$\$ BEGIN $UPDATES; RETURN ''; END \$\$" ],
    by_rule     => [ 'INSERT INTO t VALUES (1)',  "CREATE RULE sets AS ON INSERT TO t DO INSTEAD $UPDATES" ],
    by_child    => [ 'UPDATE parent SET a = a',   'ALTER TABLE child INHERIT parent', <<'SQL' ],
CREATE TABLE parent (a int);
CREATE TABLE sibling () INHERITS (parent);
CREATE TABLE child AS SELECT 1 AS a;
CREATE TRIGGER sets BEFORE UPDATE ON child FOR EACH ROW EXECUTE FUNCTION loud_trigger();
GRANT ALL ON parent TO app;
SQL
    by_security => [ 'SELECT count(*) FROM t', 'ALTER TABLE t ENABLE ROW LEVEL SECURITY',
        "ALTER TABLE t DISABLE ROW LEVEL SECURITY; ALTER POLICY p ON t USING ($SETS <> '');" . thousand('CREATE TYPE x%s AS ()') ],
    by_rename => [ 'SELECT * FROM v', 'ALTER VIEW v RENAME TO old; ALTER VIEW sets RENAME TO v',
        "CREATE VIEW sets AS SELECT $SETS AS a; GRANT ALL ON sets TO app;" . thousand('CREATE SEQUENCE x%s') ],
    by_schema   => [ 'SELECT 1',                  'ALTER SCHEMA spare RENAME TO renamed', 'CREATE SCHEMA spare' ],
    by_operator => [ 'SELECT 1 ### 1',            'DROP OPERATOR ### (int, int); CREATE OPERATOR ### (LEFTARG = int, RIGHTARG = int, FUNCTION = loud)' ]);
my $QUIET = q(CREATE OR REPLACE FUNCTION f(int, int) RETURNS text STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN 'quiet'; END $$);

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', q(CREATE ROLE second LOGIN PASSWORD 'second-secret'; CREATE ROLE tenant LOGIN PASSWORD 'tenant-secret'));
$c->sql('pg1', "CREATE DATABASE $_") for keys %cases;
$c->sql('pg1', <<"SQL", $_) for 'app', keys %cases;
$QUIET;
CREATE FUNCTION loud(int, int) RETURNS text LANGUAGE sql AS \$\$ SELECT $SETS \$\$;
CREATE FUNCTION loud_trigger() RETURNS trigger LANGUAGE plpgsql AS \$\$ BEGIN PERFORM $SETS; RETURN NEW; END \$\$;
CREATE OPERATOR ### (LEFTARG = int, RIGHTARG = int, FUNCTION = f);
CREATE VIEW v AS SELECT 'quiet'::text AS a;
CREATE TABLE t (a int, b text DEFAULT 'quiet');
INSERT INTO t VALUES (0);
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
CREATE POLICY p ON t USING (true);
CREATE TABLE place AS SELECT 'here'::text AS name;
CREATE SCHEMA elsewhere;
CREATE TABLE elsewhere.place AS SELECT 'elsewhere'::text AS name;
GRANT ALL ON v, t, place, elsewhere.place TO app;
GRANT USAGE ON SCHEMA elsewhere TO app;
SQL
$c->sql('pg1', $cases{$_}[2], $_) for grep { $cases{$_}[2] } keys %cases;
for my $node (qw(pg1 pg2)) {
    $c->sql($node, $_) for q(ALTER SYSTEM SET log_statement = 'all'), 'SELECT pg_reload_conf()';
}
$c->wait_catchup;

# Level eventual lets a replica that has not replayed new code serve reads.
my $t = Tanist->new(cluster => $c, settings => {
        tanist   => { workers          => 1 },
        'pool *' => { pool_size        => 1 },
        routing  => { read_write_split => 'off', consistency => 'eventual', max_lag => '1h' } });
$t->start;

sub must { my ($w, @sql) = @_; for (@sql) { my $r = $w->query($_); die "$_: $r->{error}{M}\n" if $r->{error} } return }

# How many resets the node has received while the code ran.
sub resets
{
    my ($node, $code) = @_;
    my $log  = $c->node($node)->logfile;
    my $from = -s $log;
    $code->();
    return scalar(() = slurp_file($log, $from) =~ /: RESET ALL/g);
}

my @many = map { $t->wire } 1 .. 3;

# Nothing in tanist waits for the stream or for a sample, so this test does.
sub await_proof
{
    $c->sql('pg1', 'SELECT pg_logical_emit_message(true, current_user, current_user)');
    my $lsn = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
    poll_until(sub { !Current::stream($t, $lsn) && Current::reaches(($t->console('SHOW LAG'))[0]{writer_lsn}, $lsn) }) or die "no proof comes\n";
    return;
}

sub take_turns
{
    must($_, 'SELECT b FROM t WHERE a = 0') for @many;
    for my $w (@many) {
        await_proof();
        must($w, 'BEGIN', 'UPDATE t SET a = a WHERE a = 0', 'SELECT b FROM t WHERE a = 0', 'INSERT INTO t VALUES (1, CURRENT_TIMESTAMP)', 'END');
    }
    await_proof();
    return;
}

subtest 'at the defaults' => sub {
    eventually_ok(sub { resets('pg1', \&take_turns) == 0 }, 'sessions take turns without a reset');
    my $loaded = () = $t->events('catalog.loaded');
    eventually_ok(sub { resets('pg1', \&take_turns) == 0 }, 'and go on so');
    is(scalar(() = $t->events('catalog.loaded')), $loaded, 'the catalog is not read again for that');

    must($many[0], 'SELECT loud(1, 1)');
    is(resets('pg1', sub { is($many[1]->value('SELECT name FROM place'), 'here', 'known code leaks nothing') }), 1, 'there is a reset behind it');
    must($many[0], 'RESET search_path');
};

subtest 'tenants' => sub {
    my @tenants = ('a', q(it's), '');
    my @w       = map { $t->wire('app', user => 'tenant') } @tenants;
    my $ask     = q(SELECT current_setting('my.tenant'));
    $w[$_]->extended(q(SELECT set_config('my.tenant', $1, false)), $tenants[$_]) for 0 .. $#w;
    eventually_ok(sub { resets('pg1', sub { await_proof(), must($_, $ask) for @w[ 0, 1, 0, 1 ] }) == 0 }, 'take turns without a reset');
    for my $sql ('SELECT 1', 'SELECT 1 / 0', 'BEGIN ISOLATION LEVEL SERIALIZABLE; ROLLBACK', 'DEALLOCATE ALL') {
        is_deeply([ map { $_->query($sql); $_->value($ask) } @w ], \@tenants, "each has its own value after $sql");
    }
    my @local   = map { $t->wire('app', user => 'tenant') } 1, 2;
    my @request = ('BEGIN', q(SET LOCAL my.tenant = 'b'), $ask, 'COMMIT');
    my $log     = $c->node('pg1')->logfile;
    my $no_setup = sub { my $from = -s $log; await_proof(), must($_, @request) for @local; slurp_file($log, $from) !~ /set_config[(][\$]1|: RESET ALL/ };
    eventually_ok($no_setup, 'local settings need no setup') if $c->sql('pg1', 'SHOW server_version_num') >= 150_000;
    must($local[0], @request);
    must($w[0], $ask);
    must($local[0], @request[ 0, 1 ]);
    is($local[0]->value("ROLLBACK; $ask"), '', 'and hide no value of another session');
    push @w, @local;

    must($w[0], q(SET my.extra = 'x'), $ask);
    is($w[1]->value(q(SELECT current_setting('my.extra', true))), undef, 'a further name does not pass');
    $_->terminate for @w;
};

subtest 'code comes and goes' => sub {
    my ($one, $other) = @many;
    $c->sql('pg1', 'CREATE TRIGGER sets BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION loud_trigger()', 'app');
    must($one, 'INSERT INTO t VALUES (1)');
    $c->sql('pg1', 'DROP TRIGGER sets ON t', 'app');
    $t->wait_current;
    is($other->value('SELECT name FROM place'), 'here', 'it leaks nothing');
    must($one, 'RESET search_path');
};

subtest 'server_reset_query_always = on' => sub {
    $t->set('pool *', server_reset_query_always => 'on');
    $t->reload;
    take_turns();
    is(resets('pg1', \&take_turns), 2 * @many, 'there is a reset at every change of session');
    $t->set('pool *', server_reset_query_always => undef);
    $t->reload;
};

subtest 'code is changed directly on the primary' => sub {
    for my $db (sort keys %cases) {
        my ($one, $other) = map { $t->wire($db) } 1, 2;
        my $reads = sub { must($_, 'SELECT name FROM place') for $one, $other, $one };
        eventually_ok(sub { resets('pg1', $reads) == 0 }, "$db: there are no resets before");
        $c->sql('pg1', $cases{$db}[1], $db);
        my @places = map { must($one, 'RESET search_path', $cases{$db}[0]); $other->value('SELECT name FROM place') } 1 .. 10;
        is(scalar(grep { $_ ne 'here' } @places), 0, "$db: nothing leaks");
        $_->terminate for $one, $other;
    }
};

subtest 'a replica still has code that the primary has lost' => sub {
    my ($one, $other) = @many;
    $c->sql('pg1', $cases{by_function}[1], 'app');
    $c->wait_catchup;
    $c->sql('pg2', 'SELECT pg_wal_replay_pause()');
    $c->sql('pg1', $QUIET, 'app');
    my $mark = $t->log_offset;
    poll_until(sub { take_turns(); grep { $_->{msg} =~ /database app:/ } $t->events('catalog.loaded', $mark) });
    eventually_ok(sub { resets('pg1', \&take_turns) == 0 }, 'the primary needs no resets');

    $t->set('routing', read_write_split => 'on');
    $t->reload;
    poll_until(sub { take_turns(); $one->value('SELECT public.f(1, 1)') eq 'elsewhere' });
    my @places = map { must($one, 'SELECT public.f(1, 1)'); $other->value('SELECT name FROM place') } 1 .. 10;
    is(scalar(grep { $_ ne 'here' } @places), 0, 'what it sets on the replica reaches no other session');

    $c->sql('pg2', 'SELECT pg_wal_replay_resume()');
    $c->wait_catchup;
    must($one, 'RESET search_path');
    my $reads = sub { await_proof(), must($_, 'SELECT b FROM t WHERE a = 0') for @many };
    eventually_ok(sub { $one->value('SELECT f(1, 1)') eq 'quiet' && resets('pg2', $reads) == 0 }, 'a replica that has caught up needs no resets');
};

$t->stop;
done_testing;
