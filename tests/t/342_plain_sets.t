# A plain SET needs no search of pg_settings, and mostly no primary. Its answers are those of a direct connection.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use PostgreSQL::Test::Utils qw(slurp_file);
use Routes qw(state_queries);
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

# The test loads auto_explain itself.
my $c = TanistCluster->new(replicas => 1, fresh => ['shared_preload_libraries']);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t AS SELECT 1 id;
CREATE ROLE strict LOGIN PASSWORD 'strict-secret';
CREATE ROLE late LOGIN PASSWORD 'late-secret';
GRANT ALL ON t TO app, strict;
ALTER ROLE strict SET default_transaction_isolation = serializable;
ALTER ROLE app SET log_statement = 'all';
ALTER ROLE app SET session_preload_libraries = auto_explain;
SQL
$c->wait_catchup;

# All sessions meet on one server connection of each node.
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool *' => { pool_size => 1 } });
$t->start;
$t->wait_current;

sub direct { return Wire->connect(port => $c->node('pg1')->port, user => 'app', database => 'app', password => 'app-secret') }

# Returns how many statements the primary has run for the code.
sub on_primary
{
    my ($code) = @_;
    my $log    = $c->node('pg1')->logfile;
    my $from   = -s $log;
    $code->();
    return scalar(() = slurp_file($log, $from) =~ /LOG: +(?:statement|execute [^:]*): .*(?:search_path|timezone|app[.]|FROM t\b)/g);
}

# Returns the messages that answer a text, or a reference to extended messages. Versions differ in where they report settings.
sub answer
{
    my ($w, $request) = @_;
    $w->send_raw(ref $request ? $$request . Wire::sync() : Wire::message('Q', Wire::cstr($request)));
    return [ map { join '', @$_ } grep { $_->[0] ne 'S' } $w->read_until('Z') ];
}

sub bound
{
    my ($sql, @values) = @_;
    return \(Wire::parse('', $sql) . Wire::bind('', '', @values) . Wire::describe('P', '') . Wire::execute(''));
}

subtest 'requests that begin with SET leave the primary alone' => sub {
    my $w = $t->wire;
    my @request = ('SET search_path = tenant1, public', q(SET timezone = 'GMT'), ('SELECT id FROM t') x 5);
    eventually_ok(sub { !on_primary(sub { $w->value($_) for @request }) }, 'two SETs and five reads');
    is($w->value(q(UPDATE t SET id = 1 RETURNING current_setting('search_path'))), 'tenant1, public', 'a write has the setting');
};

subtest 'no search' => sub {
    my $w      = $t->wire;
    my $before = state_queries($c);
    $w->value(q(SET client_min_messages = error; SET NAMES 'UTF8'; SET datestyle = 'ISO, YMD'; SET TIME ZONE 'GMT'; SET bytea_output = escape));
    $w->value('SET enable_seqscan = off');
    $w->extended('SELECT set_config($1, $2, false)', 'random_page_cost', '1.5');
    $w->extended('SELECT set_config($1, $2, true), set_config($3, $4, true)', 'role', 'app', 'request.path', '/');
    is(state_queries($c), $before, 'many names, rare names, and names in parameters');

    $w->value('BEGIN');
    $w->extended('SELECT set_config(p->>0, p->>1, true) FROM json_array_elements($1::json) p', '[["claims.id", "7"], ["enable_seqscan", "on"]]');
    is($w->value(q(SELECT current_setting('claims.id') FROM t)), 7, 'a local setting with a computed name');
    $w->value('COMMIT');
    is(state_queries($c), $before, 'needs no search either');
    is($w->value(q(SELECT concat(current_setting('claims.id', true), current_setting('enable_seqscan')))), 'off', 'and ends with its transaction');
};

subtest 'answers and values are those of a direct connection' => sub {
    my ($w, $other, $direct) = ($t->wire, $t->wire, direct());
    my $call   = q(SELECT set_config('app.user', $1, false));
    my $binary = Wire::message('B', "\0\0" . pack('nn nN/a* nn', 1, 1, 1, 'binary', 1, 1));
    my $state  = 'SELECT ' . join ' || ', map { "current_setting('$_') || '|'" }
        qw(app.user app.tenant work_mem datestyle search_path enable_sort log_statement role);
    $_->value(q(SET "app.user" = 'first'; SET app.tenant = 'first')) for $w, $other, $direct;
    my $untouched = $direct->value($state);
    my $n         = 0;
    for my $request (
        (map { "SELECT set_config('app.user', $_, false)" } q('a'), q('b'), q(''), q('it''s'), '7::text', '007::text', '7', 'NULL', q(E'\\x41')),
        (map { "SET app.tenant = $_" } q('a'), '12', '012', '-1', '1.50', 'Word', q('a', 'b'), 'DEFAULT'),
        q(SET app.user = 'reserved'), q(SET "app.user" TO 'c'), q(SET "APP.User" TO 'd';), q(SET LOCAL app.tenant = 'e'),
        q(SELECT set_config('app.user', 'f', false) AS x), q("select" set_config('app.user', 'g', false)),
        (map { bound($call, @$_) } ['h'], [''], [undef], ["\xff"], ["a\0b"], [], [ 'i', 'j' ]),
        bound(q(SET app.tenant = 'k')), \(Wire::parse('', $call) . $binary . Wire::describe('P', '') . Wire::execute('')),
        \(Wire::parse('', $call) . Wire::bind('', '', 'l') . Wire::execute('', 1)), \(Wire::parse('', $call) . Wire::bind('', '', 'm')),
        \(Wire::parse('', 'SET log_statement = none') . Wire::bind('', '')),
        'SET work_mem = 2048', q(SET work_mem = 'much'), 'SET work_mem = 1 2', 'SET datestyle = german', 'SET datestyle = ymd',
        q(SET search_path = 'user', Public), 'SET enable_sort = false; SET log_statement = none', 'SET enable_sort = 0',
        q(SET auto_explain.log_level = 'notice'), 'SET ROLE strict', 'SET ROLE app', 'SET ROLE NONE',
        q(BEGIN; SET app.tenant = 'n'; SAVEPOINT s; SET app.tenant = 'o'; ROLLBACK TO s; COMMIT))
    {
        my $name = ref $request ? 'extended messages ' . ++$n : $request;
        my @seen = map { [ answer($_, $request), answer($_, $request), $other->value($state), $_->value($state) ] } $w, $direct;
        $seen[1][2] = $untouched;
        is_deeply($seen[0], $seen[1], $name);
    }
    is($w->value('SHOW tanist.pin'), '', 'the session is not pinned');
    for my $sql ('SET work_mem = 3000', q(SET app.tenant = 'p')) {
        answer($w, bound($sql));
        is_deeply(answer($w, \(Wire::bind('', '') . Wire::execute(''))), [ '2', "CSET\0", 'ZI' ], "$sql stays the unnamed statement");
    }
};

subtest 'a reset of one setting' => sub {
    $c->sql('pg1', <<'SQL', 'app');
CREATE ROLE tuned LOGIN PASSWORD 'tuned-secret';
GRANT ALL ON t TO tuned;
ALTER ROLE tuned SET log_statement = 'all';
ALTER ROLE tuned SET default_transaction_isolation = 'repeatable read';
ALTER ROLE tuned SET app.region = 'north';
ALTER ROLE tuned IN DATABASE app SET datestyle = german;
SQL
    $c->wait_catchup;
    my @names = qw(default_transaction_isolation datestyle timezone work_mem enable_sort search_path);
    my @all   = (@names, qw(app.region app.tenant));
    my $shown = join q( || '|' || ), map { "current_setting('$_')" } @all;
    my $setup = q(SET default_transaction_isolation = 'read committed'; SET datestyle = sql; SET TIME ZONE 'Asia/Tokyo'; SET work_mem = 77;)
        . q(SET enable_sort = off; SET search_path = public; SET app.region = 'south'; SET app.tenant = 9);
    my @unsearched = ((map { ("SET $_ TO DEFAULT", bound("RESET $_")) } @names), 'SET TIME ZONE LOCAL', 'RESET work_mem; RESET "DateStyle"', 'RESET app.region');
    my @searched = ('RESET app.tenant', 'RESET work_mem; SET work_mem = 88', 'SET work_mem = 88; RESET work_mem', 'RESET work_mem; RESET log_statement',
        'RESET work_mem; RESET nothing', 'RESET jit jit', 'SET jit DEFAULT', 'RESET log_statement',
        'BEGIN; RESET work_mem; ROLLBACK', \(Wire::parse('', 'RESET work_mem') . Wire::bind('', '')),
        \(${ bound('RESET work_mem') } . ${ bound('SELECT 1 / 0') }), \(${ bound('RESET work_mem') } . Wire::flush() . ${ bound('SET enable_sort = on') }));

    for my $options ('', '-c work_mem=99 -c timezone=Europe/Oslo -c app.tenant=5', '-c sort_mem=99') {
        my %login = (user => 'tuned', database => 'app', password => 'tuned-secret', parameters => { options => $options });
        my ($w, $direct) = map { Wire->connect(%login, port => $_) } $t->port, $c->node('pg1')->port;
        my $other = Wire->connect(%login, port => $t->port, parameters => {});
        # The session writes on the connection that has run the reset, and again after another session has used that.
        my $state = sub {
            my ($s) = @_;
            my $write = "UPDATE t SET id = 1 RETURNING $shown";
            return [ @{ $s->{parameters} }{qw(DateStyle TimeZone)}, $s->value($write), $other->value('UPDATE t SET id = 1 RETURNING current_setting($$work_mem$$)'),
                $s->value($write), $s->value("SELECT $shown") ];
        };
        my $searches = 0;
        for my $request (@unsearched, @searched) {
            $_->value($setup) for $w, $direct;
            my $before = state_queries($c);
            my @seen   = map { [ answer($_, $request), answer($_, $request) ] } $w, $direct;
            $searches += state_queries($c) - $before if grep { $_ eq $request } @unsearched;
            is_deeply([ $seen[0], $state->($w) ], [ $seen[1], $state->($direct) ], (ref $request ? $$request =~ s/[^ -~]+/ /gr : $request) . ", options '$options'");
        }
        is($searches, 0, 'needs no search');
        $_->terminate for $w, $direct, $other;
    }

    my $w = $t->wire;
    $w->value($_) for 'SET work_mem = 77', 'SET work_mem TO DEFAULT';
    is(on_primary(sub { $w->value('SET search_path TO DEFAULT') }), 0, 'one that changes nothing needs no server');
    $c->sql('pg1', $_) for 'ALTER SYSTEM SET work_mem = 555', 'SELECT pg_reload_conf()';
    eventually_ok(sub { $w->value(q(UPDATE t SET id = 1 RETURNING current_setting('work_mem'))) eq '555kB' }, 'the setting follows a reload');
    $c->sql('pg1', $_) for 'ALTER SYSTEM RESET work_mem', 'SELECT pg_reload_conf()';
};

subtest 'a module checks its settings every time' => sub {
    my $w = $t->wire;
    $w->value(q(SET plpgsql.extra_errors = 'none')) for 1, 2;
    $w->value('DO $$ BEGIN END $$');
    is($w->query(q(SET plpgsql.extra_errors = 'some'))->{error}{C}, '22023', 'one that is loaded later');
    $c->sql('pg1', 'ALTER ROLE tanist SET session_preload_libraries = auto_explain');
    $c->wait_catchup;
    $w = Wire->connect(port => $t->port, user => 'tanist', database => 'app', password => 'tanist-secret');
    $w->value(q(SET auto_explain.log_level = 'log')) for 1, 2;
    is($w->query(q(SET auto_explain.log_level = 'loud'))->{error}{C}, '22023', 'one that is preloaded');
};

subtest 'a placeholder that becomes the setting of a module' => sub {
    my %login = (port => $t->port, user => 'late', database => 'app', password => 'late-secret');
    my $sql   = q(SET auto_explain.log_level = 'log');
    $t->wait_current;
    my $before = Wire->connect(%login);
    $before->value($sql) for 1, 2;
    Wire->connect(%login, user => 'tanist', password => 'tanist-secret')->value('ALTER ROLE late SET session_preload_libraries = auto_explain');
    my $w = Wire->connect(%login);
    is($w->query($sql)->{error}{C}, '42501', 'is checked at once');
};

subtest 'a setting of a module that was named, but not set' => sub {
    my $other = $t->wire;
    for my $request (
        [q(SELECT current_setting('auto_explain.log_level'), set_config('a.b', '1', false))],
        [q(SELECT current_setting('auto_explain.log_level'), set_config('a.b', '1', false); RESET jit)],
        [ q(SET a.b = '1'), 'BEGIN', q(SET auto_explain.log_level = 'log'), 'ROLLBACK' ])
    {
        my $w = $t->wire;
        $w->query($_) for @$request;
        $other->value('UPDATE t SET id = 1');
        is($w->query(q(UPDATE t SET id = current_setting('a.b')::int))->{error}{C}, undef, "is not restored after @$request");
    }
};

subtest 'the first SET of temp_buffers in a pool' => sub {
    my $table = 'CREATE TEMP TABLE scratch ON COMMIT DROP AS SELECT 1';
    my $pid   = 'UPDATE t SET id = 1 RETURNING pg_backend_pid()';
    my $set   = q(SELECT set_config('temp_' || 'buffers', '19MB', true));    # The pool learns nothing from this.
    for my $use ($table, "BEGIN; $table; ROLLBACK", "DO 'BEGIN $table; END'",
        "DO 'BEGIN $table; PERFORM 1 / 0; EXCEPTION WHEN division_by_zero THEN NULL; END'")
    {
        my ($w, $other) = ($t->wire, $t->wire);
        $w->value('CREATE TEMP TABLE unused () ON COMMIT DROP') if $use eq $table;
        $other->value($use);
        is($other->value('SHOW tanist.pin'), '', "no pin by $use");
        $w->value($_) for 'BEGIN', $pid;
        is($w->query($set)->{error}{C}, undef, 'a transaction of another session sets it');
        $w->value('ROLLBACK');
    }
    for my $use ("DO 'BEGIN END'", $table) {
        my @w = map { $t->wire } 1 .. 3;
        $_->value($use) for @w;
        my %pids = map { $_->value($use); $_->value($pid) => 1 } @w, @w;
        is(scalar keys %pids, 1, "sessions share a backend if all run $use");
    }
    my @w = map { $t->wire } 1, 2;
    is($w[$_]->query("BEGIN; SET LOCAL temp_buffers = 200$_; $table; COMMIT")->{error}{C}, undef, 'each keeps its own size') for 0, 1, 0, 1;
};

subtest 'temp_buffers after the temporary table of another session' => sub {
    my ($w, $other) = ($t->wire, $t->wire);
    my $table = 'CREATE TEMP TABLE scratch ON COMMIT DROP AS SELECT 1';
    my $show  = q(UPDATE t SET id = 1 RETURNING current_setting('temp_buffers'));
    $other->value($table);
    is($w->query(q(SET temp_buffers = '20MB'))->{error}{C}, undef, 'SET');
    $other->value($table);
    is($w->value($show), '20MB', 'the setting follows the session');
    $other->value($table);
    is($t->wire('app', parameters => { options => '-c temp_buffers=21MB' })->value($show), '21MB', 'a start-up parameter');
    $other->value('CREATE TEMP TABLE scratch AS SELECT 1');
    is($other->query(q(SET temp_buffers = '22MB'))->{error}{C}, '22023', 'its own table forbids it');
    $other->terminate;
    $w = $t->wire;
    is($w->query($_)->{error}{C}, undef, $_) for 'BEGIN', q(SET LOCAL temp_buffers = '23MB'), 'COMMIT';

    for my $holds ('BEGIN; UPDATE t SET id = 1', 'SELECT pg_advisory_lock(1)') {
        $t->wire->value($table);
        $w = $t->wire;
        $w->value($holds);
        is($w->query(q(SET temp_buffers = '24MB'))->{error}{C}, undef, "after $holds");
        $w->terminate;
    }
};

subtest 'requests that need no login of their own' => sub {
    my $pid = 'UPDATE t SET id = 1 RETURNING pg_backend_pid()';
    $t->wait_current;
    my @tenants = map { $t->wire('app', parameters => { options => "-c app.tenant=$_" }) } 1 .. 3;
    my %pids = map { $_->value($pid) => 1 } @tenants, @tenants;
    is(scalar keys %pids, 1, 'plain writes of several tenants');
    is($tenants[1]->value(q(SET app.tenant = 0; DO 'BEGIN RESET app.tenant; END'; SHOW app.tenant)), 2, 'a RESET still leads to the tenant');

    my $session = sub { my $w = $t->wire; my @values = map { $w->query($_) } @_; $w->terminate; return $values[-1] };
    $t->wait_current;
    my $last = $session->('CREATE TEMP TABLE bulk (a int)', 'INSERT INTO bulk VALUES (1)', $pid)->{rows}[0][0];
    is($session->($pid)->{rows}[0][0], $last, 'plain writes after the temporary table of another session');
    for my $size (30, 31) {
        my $r = $session->('CREATE TEMP TABLE bulk (a int)', "SET temp_buffers = '${size}MB'", q(INSERT INTO bulk VALUES (1) RETURNING current_setting('temp_buffers')));
        is($r->{rows}[0][0], "${size}MB", 'the next session may set temp_buffers before it uses its table');
    }
};

subtest 'a role whose default isolation a replica refuses' => sub {
    my $w = Wire->connect(port => $t->port, user => 'strict', database => 'app', password => 'strict-secret');
    $w->query($_) for q(SET work_mem = 'much'), 'SET work_mem = 2048', 'SET jit = off';
    is($w->value(q(UPDATE t SET id = 1 RETURNING current_setting('work_mem'))), '2MB', 'can write after a SET');
};

subtest 'a replica that lags' => sub {
    my $w = $t->wire;
    $c->sql('pg2', 'SELECT pg_wal_replay_pause()');
    $w->value($_) for 'UPDATE t SET id = 2', 'SET work_mem = 2048';
    is($w->value('SELECT id FROM t'), 2, 'a SET does not hide the write before it');
    $c->sql('pg1', 'CREATE ROLE recent ROLE app; CREATE TEXT SEARCH CONFIGURATION recent (COPY = simple)', 'app');
    is($w->query($_)->{error}, undef, $_) for 'SET default_text_search_config = recent', 'SET ROLE recent', 'SET work_mem = 4096';
    $c->sql('pg1', q(ALTER ROLE late SUPERUSER; CREATE ROLE newest LOGIN PASSWORD 'newest-secret'));
    my ($late, $newest) = map { Wire->connect(port => $t->port, user => $_, database => 'app', password => "$_-secret") } qw(late newest);
    is($late->query($_)->{error}{C}, undef, "with a new privilege: $_") for 'SET log_duration = off', 'SET work_mem = 4096';
    is($newest->query('SET work_mem = 4096')->{error}{C}, undef, 'as a new role');
    $c->sql('pg2', 'SELECT pg_wal_replay_resume()');
};

subtest 'no replica' => sub {
    $t->set('routing', when_no_replica => 'error');
    $t->reload;
    $c->stop('pg2', 'fast');
    my $w = $t->wire;
    poll_until(sub { $w->query('SELECT 1')->{error} });
    is($w->query('SET work_mem = 2048')->{error}, undef, 'a SET is not refused as reads are');
};

$t->stop;
done_testing();
