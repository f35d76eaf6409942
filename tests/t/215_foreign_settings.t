# What one session sets reaches no other one, by whatever code it was set: names that are put together, too many names, texts
# that nobody looks into, and functions that were changed past tanist a moment ago.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Compare;
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 0);
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION remember(n text, v text) RETURNS void LANGUAGE plpgsql AS $$ BEGIN PERFORM set_config('my.' || n, v, false); END $$;
CREATE FUNCTION recall(n text) RETURNS text LANGUAGE plpgsql AS $$ BEGIN RETURN current_setting('my.' || n, true); END $$;
CREATE FUNCTION greet() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE FUNCTION wave() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE TABLE place AS SELECT 'here'::text AS name;
CREATE SCHEMA elsewhere;
CREATE TABLE elsewhere.place AS SELECT 'elsewhere'::text AS name;
CREATE FUNCTION leave() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
CREATE TABLE rented AS SELECT id::text FROM generate_series(1, 9) id; ALTER TABLE rented ENABLE ROW LEVEL SECURITY;
CREATE POLICY p ON rented USING (id = recall('tenant'));
GRANT ALL ON rented, place, elsewhere.place TO app; GRANT USAGE ON SCHEMA elsewhere TO app;
SQL
# The WAL stream would tell tanist of the changed functions.
my $t = Tanist->new(cluster => $c, settings => { routing => { wal_stream => 'off' }, tanist => { workers => 1 }, 'pool *' => { pool_size => 1 } });
my $mark = $t->log_offset;
$t->start;
$t->wire->query('SELECT greet(), wave()');
$t->wait_for_event('catalog.loaded', $mark);

sub text { my ($r) = @_; return $r->{error} ? $r->{error}{M} : join(',', map { $_ // '' } @{ $r->{rows}[0] // [] }) }

# Once the catalog is read again, no server keeps what such code has left in it; nor does who changes the catalog take it along.
{
    my ($one, $maker, $other) = map { $t->wire } 1 .. 3;
    $c->sql('pg1', $_, 'app') for 'GRANT CREATE ON SCHEMA public TO app',
        q(CREATE OR REPLACE FUNCTION leave() RETURNS int LANGUAGE plpgsql AS $$ BEGIN SET work_mem = '77kB'; RETURN 1; END $$);
    $one->query('SELECT leave()');
    $mark = $t->log_offset;
    $maker->query('CREATE FUNCTION news() RETURNS int LANGUAGE sql AS $$ SELECT 2 $$');
    $t->wait_for_event('catalog.loaded', $mark);
    isnt(text($_->query('SHOW work_mem')), '77kB', 'nor does a setting of PostgreSQL stay for others') for $maker, $other;
    $_->terminate for $one, $maker, $other;
}

$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION noted() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM set_config('my.' || NEW.who, '3', false); RETURN NEW; END $$;
CREATE TABLE visits (who text); CREATE TRIGGER visitor BEFORE INSERT ON visits FOR EACH ROW EXECUTE FUNCTION noted();
GRANT ALL ON visits TO app;
SQL

# The bytes set my.tenant to 3. Whoever uses the server next finds nothing, in whatever way it asks.
# A session that is pinned by this leaves first, since the pool has one connection.
my %ask = (
    'by a function'          => sub { text($_[0]->query(q(SELECT recall('tenant')))) },
    'by a policy'            => sub { text($_[0]->query(q(SELECT string_agg(id, ' ') FROM rented))) },
    'later in a transaction' => sub {
        my ($w) = @_;
        $w->query($_) for 'BEGIN', 'SELECT 1';
        my $found = text($w->query(q(SELECT recall('tenant'))));
        $w->query('ROLLBACK');
        return $found;
    });

sub hidden
{
    my ($what, @set) = @_;
    my ($one, $other) = ($t->wire, $t->wire);
    for my $ask (sort keys %ask) {
        my @errors = grep { $_ } map { $one->send_raw($_); $one->result->{error} } @set;
        is(join(' ', map { $_->{M} } @errors), '', "$what: set");
        $one->terminate if $one->value('SHOW tanist.pin');
        is($ask{$ask}->($other), '', "$what: another session that asks $ask finds nothing");
        $one = $t->wire if !$one->{socket};
    }
    $_->terminate for $one, $other;
}
my $long = '/*' . 'x' x 1_200_000 . '*/';
hidden('a function puts the name together', Q(q(SELECT remember('tenant', '3'))));
hidden('DO', Q(q(DO $$ BEGIN PERFORM set_config('my.' || 'tenant', '3', false); END $$)));
hidden('a query puts the name together', Q(q(SELECT set_config('my.' || 'tenant', '3', false))));
hidden('by the extended protocol', P('', 'SELECT set_config($1 || $2, $3, false)') . B('', '', 'my.ten', 'ant', '3') . E('') . S());
hidden('a trigger', Q(q(INSERT INTO visits VALUES ('tenant'))));
hidden('a long text', Q("$long SELECT set_config('my.' || 'tenant', '3', false)"));
hidden('EXECUTE', Q(q(PREPARE p AS SELECT remember($1, $2))), Q(q(EXECUTE p('tenant', '3'))), Q('DEALLOCATE p'));
hidden('a function call', F($c->sql('pg1', q(SELECT 'remember'::regproc::oid), 'app'), 'tenant', '3'));

# Nobody has told tanist yet what the function does now.
$c->sql('pg1', q(CREATE OR REPLACE FUNCTION greet() RETURNS int LANGUAGE plpgsql AS $$ BEGIN PERFORM remember('tenant', '3'); RETURN 1; END $$), 'app');
hidden('a function that was changed past tanist', Q('SELECT greet()'));

# One of PostgreSQL's own settings, which every statement obeys.
$t->set('pool *', server_reset_query_always => 'on');
is(($t->reload)[0], 0, 'server_reset_query_always');
$c->sql('pg1', q(CREATE OR REPLACE FUNCTION wave() RETURNS int LANGUAGE plpgsql AS $$ BEGIN SET search_path = elsewhere; RETURN 2; END $$), 'app');
{
    my ($one, $other) = ($t->wire, $t->wire);
    is($one->value('SELECT wave()'), '2', 'a function that was changed past tanist sets the search path');
    is($other->value('SELECT name FROM place'), 'here', 'another session has its own');
    $_->terminate for $one, $other;
}
$t->set('pool *', server_reset_query_always => undef);
$t->reload;

# More names than anybody remembers.
{
    my ($one, $other) = ($t->wire, $t->wire);
    my @names = map { sprintf 'a_rather_long_name_of_a_setting_%03d', $_ } 1 .. 250;
    $one->query(join ';', map { "SELECT set_config('my.$_', 'x', false)" } @names[ $_ * 50 .. $_ * 50 + 49 ]) for 0 .. 4;
    $one->terminate;
    is(text($other->query("SELECT count(*) FROM unnest('{" . join(',', @names) . "}'::text[]) n WHERE recall(n) <> ''")), '0', 'of 250 names another session finds none');
    $other->terminate;
}
$t->stop;
done_testing;
