# An object affects only the statements that can reach it. The objects here are of the kinds that extensions have; 207_postgis.t has
# the real ones.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use Routes qw(role_of state_queries);
use Test::More;

my $c = TanistCluster->new(replicas => 1, log_statement => 'all');
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE doc (id int, t text, j jsonb, tags text[]);

-- A type whose index support function is left VOLATILE, with operators that built-in types have as well.
CREATE TYPE shape;
CREATE FUNCTION shape_in(cstring) RETURNS shape LANGUAGE internal IMMUTABLE STRICT AS 'box_in';
CREATE FUNCTION shape_out(shape) RETURNS cstring LANGUAGE internal IMMUTABLE STRICT AS 'box_out';
CREATE TYPE shape (input = shape_in, output = shape_out, internallength = 32, alignment = double);
CREATE FUNCTION meets(shape, shape) RETURNS bool LANGUAGE internal IMMUTABLE STRICT AS 'box_overlap';
CREATE OPERATOR && (leftarg = shape, rightarg = shape, function = meets);
CREATE OPERATOR ~~ (leftarg = shape, rightarg = shape, function = meets);
CREATE OPERATOR ~ (leftarg = shape, rightarg = shape, function = meets);
CREATE OPERATOR @ (leftarg = shape, rightarg = shape, function = meets);
CREATE FUNCTION shape_consistent(internal, shape, int2, oid, internal) RETURNS bool LANGUAGE internal AS 'gist_box_consistent';
CREATE OPERATOR CLASS shape_ops FOR TYPE shape USING gist AS OPERATOR 3 &&,
  FUNCTION 1 shape_consistent(internal, shape, int2, oid, internal);
CREATE TABLE place AS SELECT '(0,0),(1,1)'::shape AS s;

-- A type with a cast to it that changes the session.
CREATE FUNCTION mark() RETURNS int LANGUAGE plpgsql AS $$ BEGIN SET work_mem = '7MB'; RETURN 1; END $$;
CREATE TYPE outline AS (id int);
CREATE FUNCTION shape(outline) RETURNS shape LANGUAGE plpgsql STABLE AS $$ BEGIN PERFORM mark(); RETURN '(0,0),(1,1)'; END $$;
CREATE CAST (outline AS shape) WITH FUNCTION shape(outline) AS IMPLICIT;
CREATE TABLE drawing AS SELECT ROW(1)::outline AS o;
CREATE FUNCTION first_drawing() RETURNS bool LANGUAGE sql STABLE AS 'SELECT meets(o, o) FROM drawing';
CREATE FUNCTION first_place() RETURNS bool LANGUAGE sql STABLE AS 'SELECT meets(s::shape, s) FROM place';

-- An operator that does.
CREATE FUNCTION marks(int, int) RETURNS bool LANGUAGE sql AS 'SELECT mark() = 1';
CREATE OPERATOR ==> (leftarg = int, rightarg = int, function = marks);

-- A trigger that does, and the ways to it.
CREATE FUNCTION on_write() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM mark(); RETURN NULL; END $$;
CREATE TABLE account (id int PRIMARY KEY);
CREATE TABLE "audit log" (id int REFERENCES account ON DELETE CASCADE);
INSERT INTO account VALUES (1); INSERT INTO "audit log" VALUES (1);
CREATE TRIGGER a AFTER INSERT OR DELETE ON "audit log" FOR EACH ROW EXECUTE FUNCTION on_write();
CREATE VIEW entries AS SELECT * FROM "audit log";
CREATE FUNCTION add_entry() RETURNS void LANGUAGE sql AS 'INSERT INTO "audit log" VALUES (NULL)';
CREATE FUNCTION count_entries() RETURNS int8 LANGUAGE sql STABLE AS 'SELECT count(*) FROM "audit log"';
CREATE TABLE ruled (id int);
CREATE RULE r AS ON INSERT TO ruled DO ALSO INSERT INTO entries VALUES (NULL);
CREATE FUNCTION forward() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO ruled VALUES (1); RETURN NULL; END $$;
CREATE TABLE parted (id int) PARTITION BY LIST (id);
CREATE TABLE part PARTITION OF parted DEFAULT;
CREATE TRIGGER f AFTER INSERT ON part FOR EACH ROW EXECUTE FUNCTION forward();
CREATE TABLE deferred (id int);
CREATE CONSTRAINT TRIGGER d AFTER INSERT ON deferred INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION on_write();
CREATE TABLE defaulted (id int DEFAULT mark());
GRANT ALL ON ALL TABLES IN SCHEMA public TO app;
SQL
my $outline = $c->sql('pg1', q(SELECT 'outline'::regtype::oid), 'app');
$c->wait_catchup;

# One server connection on each node, so every session meets what another one has left.
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        'pool *' => { pool_size => 1, server_reset_query_always => 'off' },
        routing  => { max_lag => 'off', max_lag_bytes => 0, freshness_wait => '10s' },
    });
$t->start;
$t->wait_current;

my @reads = (
    'SELECT * FROM doc',
    (map { "SELECT id FROM doc WHERE $_" } q(t LIKE 'a%'), q(t ~ 'a'), q(j @> '{}'), q(tags && '{a}')),
    q(SELECT s FROM place WHERE s && '(0,0),(2,2)'::shape), 'SELECT meets(s, s) FROM place', 'SELECT first_place()',
    'SELECT * FROM entries', 'SELECT count_entries()');
push @reads, q{SELECT * FROM JSON_TABLE('[{"a": [1]}]', '$[*]' COLUMNS (n FOR ORDINALITY, NESTED '$.a[*]' COLUMNS (a int PATH '$')))}
    if $c->version >= 17;
my $w = $t->wire;
for my $sql (@reads) {
    my $before = state_queries($c);
    is(role_of($w, $sql), 'replica', "on a replica: $sql");
    is(state_queries($c), $before, 'and no query of the session follows');
}
for my $sql ('INSERT INTO doc VALUES (1)', 'BEGIN; UPDATE place SET s = s; COMMIT') {
    my $before = state_queries($c);
    is(role_of($w, $sql), 'primary', $sql);
    is(state_queries($c), $before, 'no query of the session follows a write that reaches no trigger');
}
is(role_of($w, $_), 'primary', "on the primary: $_") for 'SELECT meets(o, o) FROM drawing', 'SELECT 1 ==> 1';
$w->terminate;

# What does reach the object is noticed: the setting stays with its session, on both nodes, and with no other.
sub keeps_setting
{
    my ($name, $run) = @_;
    my ($own, $other) = ($t->wire, $t->wire);
    my $r = $run->($own);
    is($r->{error}, undef, $name);
    my @got = map { $_->value('SHOW work_mem'), $_->value(q(/* tanist: replica */ SELECT current_setting('work_mem'))) } $other, $own;
    is("@got", '4MB 4MB 7MB 7MB', 'the setting is the session\'s own');
    $_->terminate for $own, $other;
    return;
}
for my $sql (
    'SELECT meets(o, o) FROM drawing', 'SELECT first_drawing()', 'SELECT ROW(1)::outline::shape', 'UPDATE doc SET t = t WHERE id ==> 1',
    'INSERT INTO "audit log" VALUES (NULL)', 'INSERT INTO entries VALUES (NULL)', 'SELECT add_entry()', 'DELETE FROM account',
    'INSERT INTO ruled VALUES (1)', 'INSERT INTO parted VALUES (1)', 'INSERT INTO defaulted DEFAULT VALUES',
    'DO $$ BEGIN INSERT INTO ruled VALUES (1); END $$')
{
    keeps_setting($sql, sub { $_[0]->query($sql) });
}
keeps_setting('a deferred trigger', sub { $_[0]->query('BEGIN'); $_[0]->query('INSERT INTO deferred VALUES (1)'); $_[0]->query('COMMIT') });
keeps_setting(
    'a parameter of the type',
    sub {
        $_[0]->send_raw(Wire::parse('', 'SELECT $1::shape', $outline) . Wire::bind('', '', '(1)') . Wire::execute('') . Wire::sync());
        $_[0]->result;
    });

$t->stop;
done_testing();
