# What a function does, its caller does: through each kind of object that can run code.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Routes qw(role_of wait_catalog);
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

# The node of a statement is to depend on its code, and not on a pin.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid, ask, plpgsql' });

# The WAL writer is slow, so that a commit that does not wait for it stays unflushed.
# A new database must read on the replica.
my $c = TanistCluster->new(replicas => 1, fresh => ['default_transaction_isolation'], conf => 'wal_writer_delay = 10s');

# A way is a schema and a statement that evaluates the integer expression `?`. `#` is its prefix.
my $function = 'CREATE FUNCTION #f(int = 0, int = 0) RETURNS int STABLE LANGUAGE plpgsql AS $$BEGIN RETURN ?; END$$';
my $trigger = 'CREATE FUNCTION #g() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM ?; RETURN NULL; END$$';
my $row = 'CREATE TABLE #t AS SELECT 1 AS i';
my %reads = (
    stable    => [ $function, 'SELECT #f()' ],
    immutable => [ 'CREATE FUNCTION "#A ""b"() RETURNS int IMMUTABLE LANGUAGE sql AS $$SELECT ?$$;'
            . 'CREATE FUNCTION #f() RETURNS int IMMUTABLE LANGUAGE sql AS $$SELECT "#A ""b"()$$', 'SELECT #f()' ],
    argument  => [ 'CREATE FUNCTION #f(i int = ?) RETURNS int STABLE LANGUAGE sql AS $$SELECT i$$', 'SELECT #f()' ],
    view      => [ 'CREATE VIEW #v AS SELECT ? AS i; CREATE FUNCTION #f() RETURNS int STABLE LANGUAGE sql AS $$TABLE #v$$', 'SELECT #f()' ],
    policy    => [ "$row; ALTER TABLE #t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON #t USING (? >= 0)", 'TABLE #t' ],
    domain    => [ 'CREATE DOMAIN #d int CHECK (? >= 0)', q(SELECT '{1}'::#d[]) ],
    aggregate => [ "$function; CREATE AGGREGATE #a(int) (sfunc = #f, stype = int)", 'SELECT #a(1)' ],
    column    => [ "$row; CREATE FUNCTION #f(#t) RETURNS int STABLE LANGUAGE sql AS \$\$SELECT ?\$\$", 'SELECT t.#f FROM #t t' ],
    cast      => [ "$row; CREATE FUNCTION #f(#t) RETURNS int STABLE LANGUAGE sql AS \$\$SELECT ?\$\$; CREATE CAST (#t AS int) WITH FUNCTION #f",
        'SELECT t::int FROM #t t' ]);
$reads{parsed} = [ 'CREATE FUNCTION #f() RETURNS int STABLE RETURN ?', 'SELECT #f()' ] if $c->version >= 14;
my %writes = (
    default    => [ 'CREATE TABLE #t (i int DEFAULT ?)', 'INSERT INTO #t DEFAULT VALUES' ],
    typed      => [ 'CREATE DOMAIN #d int DEFAULT ?; CREATE TABLE #t (i #d)', 'INSERT INTO #t DEFAULT VALUES' ],
    constraint => [ 'CREATE TABLE #t (i int CHECK (? >= 0))', 'INSERT INTO #t VALUES (1)' ],
    rule       => [ "$row; CREATE RULE r AS ON UPDATE TO #t DO ALSO SELECT ?", 'UPDATE #t SET i = 2' ],
    procedure  => [ 'CREATE PROCEDURE #p() LANGUAGE sql AS $$SELECT ?$$', 'CALL #p()' ],
    block      => [ '', 'DO $$BEGIN PERFORM ?; END$$' ],
    dynamic    => [ 'CREATE FUNCTION #f() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE $q$SELECT ?$q$; END$$', 'SELECT #f()' ],
    partition  => [ "$trigger; CREATE TABLE #t (i int) PARTITION BY LIST (i); CREATE TABLE #p PARTITION OF #t DEFAULT;"
            . 'CREATE TRIGGER t AFTER INSERT ON #p FOR EACH ROW EXECUTE FUNCTION #g()', 'INSERT INTO #t VALUES (1)' ],
    cascade    => [ "$trigger; $row; ALTER TABLE #t ADD PRIMARY KEY (i); CREATE TABLE #c (i int REFERENCES #t ON DELETE CASCADE);"
            . 'CREATE TRIGGER t AFTER DELETE ON #c EXECUTE FUNCTION #g()', 'DELETE FROM #t' ]);
my %ways = (%reads, %writes);
my %expressions = (plain => 'abs(1)', node => 'pg_backend_pid()', seed => 'length(setseed(0)::text)');

sub fill
{
    my ($kind, $way, $part) = @_;
    return $ways{$way}[$part] =~ s/#/${kind}_${way}_/gr =~ s/[?]/$expressions{$kind}/gr;
}

my %unflushed = (
    command  => 'SET LOCAL synchronous_commit = off',
    call     => q(PERFORM set_config('synchronous_commit', 'off', true)),
    computed => q(PERFORM set_config('synchronous' || '_commit', 'off', true)),
    composed => q{EXECUTE 'SELECT set' || '_config($1, $2, true)' USING 'synchronous' || '_commit', 'off'});
my @schema = map { "CREATE FUNCTION visit_$_(OUT n int) LANGUAGE plpgsql AS \$\$BEGIN $unflushed{$_}; INSERT INTO visits DEFAULT VALUES RETURNING id INTO n; END\$\$" }
    keys %unflushed;
for my $kind (keys %expressions) {
    push @schema, map { fill($kind, $_, 0) } keys %ways;
}
$c->sql('pg1', join(";\n", 'SET ROLE app', <<'SQL', @schema), 'app');
CREATE TABLE visits (id serial);
CREATE UNLOGGED TABLE scratch AS SELECT 1;
CREATE FUNCTION "order"() RETURNS int8 STABLE LANGUAGE sql AS 'SELECT last_value FROM visits_id_seq';
CREATE FUNCTION ask(q text, OUT n int8) IMMUTABLE LANGUAGE plpgsql AS 'BEGIN EXECUTE q INTO n; END';
CREATE FUNCTION opened(c refcursor) RETURNS refcursor STABLE LANGUAGE plpgsql AS 'BEGIN OPEN c FOR SELECT 7; RETURN c; END';
CREATE FUNCTION keep(k text) RETURNS text LANGUAGE sql AS $$SELECT set_config('my.' || k, 'kept', false)$$;
CREATE FUNCTION forget() RETURNS void LANGUAGE plpgsql AS 'BEGIN DEALLOCATE ALL; END';
CREATE TABLE queued ();
CREATE FUNCTION at_commit() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN EXECUTE 'EXPLAIN EXECUTE last'; RETURN NULL; END$$;
CREATE CONSTRAINT TRIGGER t AFTER INSERT ON queued INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION at_commit();
CREATE FUNCTION migrate() RETURNS void LANGUAGE sql AS 'CREATE VIEW newest AS SELECT last_value FROM visits_id_seq'
SQL
$c->wait_catchup;

my $t = Tanist->new(cluster => $c);
$t->start;
wait_catalog($t, 'app');

# Flushes the WAL, and waits until the statement runs on the replica in a new session.
sub reaches_replica
{
    my ($sql) = @_;
    return poll_until(
        sub {
            $c->sql('pg1', q(SELECT pg_logical_emit_message(true, 'flush', '')));
            $c->wait_catchup;
            return role_of($t->wire, $sql) eq 'replica';
        });
}

for my $way (sort keys %reads) {
    ok(reaches_replica(fill('plain', $way, 1)), "$way: plain code runs on a replica");
    is(role_of($t->wire, fill('node', $way, 1)), 'primary', "$way: code that shows the node runs on the primary");
}

for my $way (sort keys %unflushed) {
    reaches_replica('TABLE visits');
    my ($own, $other) = ($t->wire, $t->wire);
    my $id = $own->value("SELECT visit_$way()");
    is(join(' ', map { $_->value('SELECT max(id) FROM visits') // 0 } $own, $other), "$id $id", "$way: a commit without a flush is seen");
}

my $number = keys %unflushed;
reaches_replica('SELECT count(*) FROM pg_class');
is($t->wire->value($_), $number, "the primary's sequence: $_") for 'SELECT public.order()', q(SELECT ask('SELECT last_value FROM visits' || '_id_seq'));
is($t->wire->value(q(SELECT pg_relation_size('scratch'))), 8192, 'the size of an unlogged table');
my $w = $t->wire;
$w->query($_) for 'BEGIN READ ONLY', q(SELECT opened('c'));
is($w->query('FETCH c')->{rows}[0][0], 7, 'a cursor that a function has opened');
$w->query('COMMIT');

my $sequence = $c->sql('pg1', 'SELECT random() FROM setseed(0)');
for my $way (sort keys %ways) {
    my $s = $t->wire;
    $s->query(fill('seed', $way, 1));
    $t->wire->query('/* tanist: primary */ SELECT random()');
    is($s->value('SELECT random()'), $sequence, "$way: the session keeps its seed");
    $s->terminate;
}

$w->send_raw(Wire::parse('gone', 'SELECT forget()') . Wire::bind('', 'gone') . Wire::execute('') . Wire::parse('later', 'SELECT 1') . Wire::sync());
$w->result;
is($w->value('SELECT array_agg(name) FROM pg_prepared_statements'), '{later}', 'a function drops a statement of its own batch');

$w->send_raw(Wire::parse('', 'no SQL') . Wire::parse('skipped', 'SELECT forget()') . Wire::bind('', 'skipped') . Wire::execute('') . Wire::sync());
$w->result;
is($w->query('EXECUTE later')->{error}{M}, undef, 'it drops nothing behind an error');

for my $protocol (qw(query extended)) {
    my $s = $t->wire;
    $s->query($_) for 'BEGIN', 'INSERT INTO queued DEFAULT VALUES';
    $s->send_raw(Wire::parse('last', "SELECT '$protocol'") . Wire::sync());
    $s->result;
    is($s->$protocol('COMMIT')->{error}{M}, undef, "$protocol: a deferred trigger finds a prepared statement");
    $s->query($_) for 'BEGIN', 'INSERT INTO queued DEFAULT VALUES';
    $s->send_raw(Wire::parse('unused', 'SELECT 1') . Wire::parse('', 'no SQL') . Wire::sync());
    $s->result;
    is($s->$protocol('COMMIT')->{tags}[0], 'ROLLBACK', "$protocol: its failed transaction ends");
    $s->terminate;
}

$w->send_raw(Wire::parse('stale', 'TABLE queued') . Wire::sync());
$w->result;
$w->query('SET search_path = nowhere');
is($w->extended('SELECT public.forget()')->{error}{M}, undef, 'a statement that cannot be prepared again fails no other one');
$w->query('RESET search_path');

my $keeper = $t->wire;
$keeper->query(q(SELECT keep('key')));
$t->wire->query('SHOW work_mem');
is($keeper->value(q(SELECT current_setting('my.key', true))), 'kept', 'a setting whose name a function computes');
$keeper->terminate;

$w->query('SELECT migrate()');
$c->wait_catchup;
is($t->wire->value('TABLE newest'), $number, 'a view that a function has just made');
is($t->wire->query('BEGIN READ ONLY; TABLE newest; COMMIT')->{rows}[0][0], $number, 'also in a transaction');
ok(reaches_replica('TABLE visits'), 'reads return to the replica');
is($t->wire->value('TABLE newest'), $number, 'and the catalog has learned the view');

$w->query($_) for 'CREATE TABLE young (id serial)', 'INSERT INTO young DEFAULT VALUES';
$c->wait_catchup;
is($t->wire->value('SELECT last_value FROM young_id_seq'), 1, 'the sequence of a table that was just made');

$w->query($_) for 'BEGIN', q(CREATE FUNCTION sow() RETURNS void LANGUAGE sql AS 'SELECT setseed(0)'), 'SELECT sow()', 'COMMIT';
reaches_replica('TABLE visits');
$t->wire->query('/* tanist: primary */ SELECT random()');
is($w->value('SELECT random()'), $sequence, 'the seed of a function that was just made');

$c->sql('pg1', 'CREATE DATABASE bare OWNER app');
my $s = $t->wire('bare');
$t->wait_ready(catalog => 'bare');
$s->query($_) for 'BEGIN', 'CREATE TABLE young ()', q(CREATE FUNCTION hear() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN LISTEN news; RETURN NULL; END'),
    'CREATE TRIGGER t AFTER INSERT ON young EXECUTE FUNCTION hear()', 'INSERT INTO young DEFAULT VALUES', 'COMMIT';
$t->console('RECONNECT bare');
is($s->value('SELECT count(*) FROM pg_listening_channels()'), 1, 'the LISTEN of a trigger that was just made');

# This operator fits "oid >= 16384" better than the built-in one.
$c->sql('pg1', 'CREATE DATABASE operators OWNER app');
$c->sql('pg1', <<'SQL', 'operators');
SET ROLE app;
CREATE FUNCTION at_least(oid, int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RAISE LOG 'at_least ran as %', current_user; RETURN false; END$$;
CREATE OPERATOR >= (LEFTARG = oid, RIGHTARG = int, FUNCTION = at_least);
SQL
wait_catalog($t, 'operators');
is(scalar(grep { slurp_file($_->logfile) =~ /at_least ran as tanist/ } $c->nodes), 0, "the catalog's queries run no operator of the database");

$_->terminate for $w, $s;
$t->stop;
done_testing();
