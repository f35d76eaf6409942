# What tanist cannot follow pins the session, and the pins of functions leave room for other clients.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use PlPerl;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

my $c         = TanistCluster->new(replicas => 1, conf => 'max_connections = 50');
my $no_plperl = PlPerl::missing($c);
$c->sql('pg1', <<'SQL', 'app');
CREATE ROLE boss SUPERUSER; CREATE ROLE scripted LOGIN PASSWORD 'scripted-secret'; CREATE ROLE stranger LOGIN PASSWORD 'stranger-secret';
GRANT boss TO app;
ALTER ROLE scripted SET search_path = pg_temp, public;
CREATE EXTENSION pgstattuple;
CREATE TABLE orders AS SELECT generate_series(1, 9) AS id; GRANT ALL ON orders TO PUBLIC;
CREATE FUNCTION load_mode(text) RETURNS text SECURITY DEFINER LANGUAGE sql AS $$SELECT set_config('session_replication_role', $1, false)$$;
CREATE FUNCTION runs(command text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE command; END';
CREATE FUNCTION joins(rest text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT 1'; EXECUTE 'SELECT ' || rest; END$$;
CREATE FUNCTION counts(OUT n bigint, t regclass, c text, "Most" int, int) LANGUAGE plpgsql
    AS $$BEGIN EXECUTE format('SELECT count(%I) FROM %s LIMIT %s', c, t, "Most" + $5) INTO n; END$$;
CREATE FUNCTION homemade(text) RETURNS text STRICT LANGUAGE c AS '$libdir/fuzzystrmatch', 'soundex';
CREATE TABLE sounds (sound text DEFAULT homemade('a')); GRANT ALL ON sounds TO PUBLIC;
SQL
PlPerl::create_remember($c, 'app') unless $no_plperl;
$c->wait_catchup;

# With one worker, sessions that take turns get the same server connection.
my $t = Tanist->new(cluster => $c, env => { TANIST_CURRENT_CATALOG => 1 }, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 5 } });
$t->start;
$t->wait_current;

sub pins { return join ' ', map { "$_->{pin}:$_->{pin_function}" } $t->console('SHOW PINS') }
sub sqlstate { my ($r) = @_; return $r->{error} ? $r->{error}{C} : 'none' }
sub login { my ($user) = @_; return $t->wire('app', user => $user, password => "$user-secret") }

sub leave
{
    my (@sessions) = @_;
    $_->terminate for @sessions;
    poll_until(sub { !grep { $_->{database} eq 'app' } $t->console('SHOW CLIENTS') }) or die "clients are left\n";
    return;
}

subtest 'search_path makes a table temporary' => sub {
    my $copy = 'CREATE TABLE orders AS TABLE public.orders';
    my %ways = (
        'SET'         => [ 'app',      q(SET search_path = 'pg_temp', public), $copy ],
        'SET LOCAL'   => [ 'app',      'BEGIN', q(SELECT set_config('search_path', 'pg_' || 'temp', true)), $copy, 'COMMIT' ],
        'ALTER ROLE'  => [ 'scripted', $copy ],
        'SELECT INTO' => [ 'scripted', 'SELECT * INTO orders FROM public.orders' ]);
    for my $way (sort keys %ways) {
        my ($user, @statements) = @{ $ways{$way} };
        my ($w, $other) = map { login($user) } 1, 2;
        $w->value($_) for @statements;
        $other->value('BEGIN; SELECT txid_current()');
        $w->value('DELETE FROM orders');
        is($other->value('SELECT count(*) FROM orders'), 9, "$way: the real table keeps its rows");
        $w->value('DROP TABLE pg_temp.orders');
        is(pins(), '', "$way: the pin ends with the table");
        leave($w, $other);
    }
};

subtest 'a setting that the role may not make' => sub {
    my %ways = (
        'a function'   => [ 'session_replication_role',  'replica', q(SELECT load_mode('replica')) ],
        'another role' => [ 'session_replication_role',  'replica', 'SET ROLE boss', 'SET session_replication_role = replica', 'RESET ROLE' ],
        'a module'     => [ 'plpgsql.variable_conflict', 'use_column', 'SET ROLE boss', 'DO $$BEGIN END$$', 'SET plpgsql.variable_conflict = use_column' ]);
    for my $way (sort keys %ways) {
        my ($name, $value, @statements) = @{ $ways{$way} };
        my ($w, $other) = ($t->wire, $t->wire);
        $w->value($_) for @statements, 'SET work_mem = 999', 'SELECT pg_advisory_unlock_all()';
        is(pins(), 'privileged-setting:', "$way: the session is pinned");
        isnt($other->value("BEGIN; SELECT current_setting('$name', true) FROM txid_current()") // '', $value, "$way: another lacks the setting");
        is($w->value("SHOW $name"), $value, "$way: the session has it");
        $w->value('RESET ALL');
        is(pins(), '', "$way: RESET ALL ends the pin");
        $t->console('RECONNECT');
        is(sqlstate($w->query('DELETE FROM sounds')), 'none', "$way: another backend takes the session");
        leave($w, $other);
    }
    my $w = login('tanist');
    $w->value('SET session_replication_role = replica');
    is(pins(), '', 'a superuser is not pinned');
    leave($w);
};

subtest 'functions' => sub {
    my %causes = (
        q(SELECT homemade('a'))             => 'homemade',
        q(SELECT runs('SELECT 1'))          => 'runs',
        q(SELECT joins('1'))                => 'joins',
        q(SELECT counts('orders', 'id', 1, 1)) => undef,
        'SELECT pg_backend_pid()'           => 'pg_backend_pid',
        'INSERT INTO sounds DEFAULT VALUES' => undef,
        q(SELECT pg_relpages('orders') WHERE false)                  => undef,
        'SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid()' => undef);
    for my $sql (sort keys %causes) {
        my $w = login('tanist');
        $w->value($sql);
        is(pins(), $causes{$sql} ? "function:$causes{$sql}" : '', $sql);
        leave($w);
    }
    my $err = ($t->cli('check', '--live', '--set', 'routing.stateless_functions=remember'))[2];
    is(join(' ', sort $err =~ /^warning: in database app, (\S+) pins/mg), 'public.homemade() public.joins() public.runs()', 'check --live lists them');
};

subtest 'code behind a computed name' => sub {
    my @reads  = (q(SELECT counts('heard', 'sound', 1, 1)), q(SELECT query_to_xml('TABLE he' || 'ard', false, false, '')));
    my $write  = q(SELECT empties('stamped'));
    my $causes = sub {
        $t->wait_current;
        return join ' ', map { my $w = login('tanist'); $w->value($_); my $pin = pins(); leave($w); $pin || 'none' } @reads, $write;
    };
    $c->sql('pg1', <<'SQL', 'app');
CREATE VIEW heard AS SELECT 'a'::text AS sound FROM pg_stat_activity a WHERE pid <> pg_backend_pid() OR pg_backend_pid() = a.pid;
CREATE TABLE stamped (pid int);
CREATE FUNCTION empties(t text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE format('DELETE FROM %I', t); END$$;
SQL
    is($causes->(), 'none none none', 'nothing pins while a view only compares the pid');
    $c->sql('pg1', 'ALTER TABLE stamped ALTER pid SET DEFAULT pg_backend_pid()', 'app');
    is($causes->(), 'none none function:pg_backend_pid', 'only a write reaches the code of a table');
    $c->sql('pg1', q(DROP TABLE stamped; CREATE TABLE stamped (); CREATE OR REPLACE VIEW heard AS SELECT homemade('a') AS sound), 'app');
    is($causes->(), join(' ', ('function:homemade') x 3), 'any command reaches that of a view');
    $c->sql('pg1', 'DROP VIEW heard', 'app');
    $t->wait_current;
};

subtest 'the state of an interpreter' => sub {
    plan skip_all => $no_plperl if $no_plperl;
    my ($ann, $bob) = ($t->wire, $t->wire);
    is(join(' ', map { $_->[0]->value("SELECT remember('$_->[1]')") } [ $ann, 'a' ], [ $bob, 'b' ], [ $ann, 'c' ]), 'a b ac', 'each session has its own');
    leave($ann, $bob);
    for my $mode (qw(session transaction)) {
        $t->set('pool *', pool_mode => $mode)->reload;
        for my $sql (q(SELECT remember('x')), q(BEGIN; SELECT remember('x'))) {
            my $w = $t->wire;
            is($w->value($sql), 'x', "$mode pooling: nothing is left for $sql");
            leave($w);
        }
    }
};

# Returns the sessions that have got a pin, and the error of the next one.
sub pin_all
{
    my @pinned;
    while (@pinned < 50) {
        my $w = $t->wire;
        my $error = $w->query(q(SELECT homemade('a')))->{error};
        return (\@pinned, $error) if $error;
        push @pinned, $w;
    }
    die "no call was refused\n";
}

subtest 'the room for pins' => sub {
    my ($pinned, $error) = pin_all();
    cmp_ok(scalar @$pinned, '>', 20, 'the pool grows for them');
    is($error->{C}, '53400', 'then a call fails');
    like($error->{H}, qr/"stateless_functions = homemade"/, 'and names the line');
    my @others = (map({ $t->wire } 1 .. 2), login('stranger'));
    is(sqlstate($_->query('BEGIN; DELETE FROM sounds WHERE false')), 'none', 'other clients get connections') for @others;
    is(sqlstate($pinned->[0]->query(q(SELECT runs('SELECT 1')))), 'none', 'a pinned session needs no further pin');

    my $w = $others[0];
    for my $protocol (qw(query extended)) {
        $w->value('SAVEPOINT s');
        is(sqlstate($w->$protocol(q(SELECT homemade('a')))), '53400', "$protocol: the call fails in a transaction");
        is(sqlstate($w->query('SELECT 1')), '25P02', "$protocol: which is aborted");
        is(sqlstate($w->query('ROLLBACK TO s')), 'none', "$protocol: and keeps its savepoint");
    }
    $w->value('COMMIT');
    $w->send_raw(join('', map { Wire::parse('', $_) . Wire::bind('', '') . Wire::execute('') } 'DELETE FROM orders', (q(SELECT homemade('a'))) x 2) . Wire::sync());
    my $r = $w->result;
    is("@{ $r->{tags} } " . sqlstate($r), 'DELETE 9 53400', 'a pipeline runs up to the call');
    is($w->value('SELECT count(*) FROM orders'), 9, 'and is rolled back');
    is($w->value('SHOW tanist.pin'), '', 'a refused session is not pinned');
    $_->value('COMMIT') for @others[ 1, 2 ];

    $t->set(routing => stateless_functions => 'homemade')->reload;
    eventually_ok(sub { sqlstate($w->query(q(SELECT homemade('a')))) eq 'none' }, 'a reload applies the line');
    is($w->value('SHOW tanist.pin'), '', 'and the call pins no longer');
    leave(@$pinned, @others);

    $t->set(routing => stateless_functions => undef)->set('pool *', pool_size => 4, reserve_pool_size => 0)->reload;
    $w = $t->wire;
    eventually_ok(sub { $w->value(q(SELECT homemade('a'))) && $w->value('SHOW tanist.pin') }, 'without the line it pins again');
    ($pinned) = pin_all();
    is(1 + @$pinned, 3, 'a quarter of a hard limit stays free');
    leave($w, @$pinned);
};

$t->stop;
done_testing();
