# A session gets no sequence number, plan or statement name of another one or of tanist, and loses no custom setting.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Compare;
use Wire;
use PostgreSQL::Test::Utils qw(slurp_file);
use Test::More;

# Sessions that ask for their backend, or pass a command, are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid, plpgsql' });

my $c = TanistCluster->new(replicas => 1);
my @databases = qw(bound computed constant dedicated flushed late_reset numbers first_simple first_bound first_block first_nextval unasked cached_simple cached_extended cached_failed cached_function cached_dynamic cached_stale);
$c->sql('pg1', "CREATE DATABASE $_") for @databases;
$c->sql('pg1', 'CREATE SEQUENCE q CACHE ' . (/cached/ ? 100 : 1) . '; CREATE TABLE t (a int); GRANT ALL ON q, t TO app', $_) for @databases;
$c->sql('pg1', <<'SQL', $_) for qw(cached_function cached_dynamic);
CREATE FUNCTION last_id() RETURNS bigint STABLE LANGUAGE sql AS 'SELECT lastval()';
CREATE FUNCTION composed(OUT n bigint) LANGUAGE plpgsql AS $$ BEGIN EXECUTE 'SELECT last' || 'val()' INTO n; END $$;
SQL
$c->sql('pg1', q(ALTER DATABASE late_reset SET default_transaction_isolation = 'read committed'));
$c->sql('pg1', <<'SQL', 'dedicated');
ALTER DATABASE dedicated SET default_transaction_isolation = 'read committed';
CREATE FUNCTION logs_out() RETURNS void LANGUAGE plpgsql AS $$ BEGIN SET my.plain = ''; RESET ROLE; END $$;
CREATE FUNCTION empties() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RESET ALL; SET my.plain = ''; SET ROLE NONE; END $$;
CREATE FUNCTION resets() RETURNS void LANGUAGE plpgsql AS 'BEGIN RESET ALL; END';
SQL
$c->sql('pg1', <<'SQL', 'app');
CREATE FUNCTION tenant() RETURNS int IMMUTABLE LANGUAGE sql AS $$ SELECT current_setting('my.tenant')::int $$;
CREATE TABLE rented AS SELECT generate_series(1, 9) AS id; GRANT ALL ON rented TO app;
ALTER TABLE rented ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON rented USING (id = tenant());
CREATE FUNCTION rented_id() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT id FROM rented); END';
CREATE TABLE t (a int); CREATE UNLOGGED TABLE staging (a int); CREATE TABLE keywords (update int);
CREATE ROLE clerk; GRANT clerk TO app;
CREATE SCHEMA closed; CREATE TABLE closed.t AS SELECT 1 AS a; GRANT USAGE ON SCHEMA closed TO app;
CREATE FUNCTION peek() RETURNS int STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT a FROM closed.t); END';
CREATE FUNCTION moment() RETURNS text STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN extract(epoch FROM '01/02/2020'::timestamptz); END $$;
CREATE FUNCTION escaped() RETURNS int STABLE LANGUAGE plpgsql AS $$ BEGIN RETURN length('a\tb'); END $$;
CREATE FUNCTION runs(command text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE command; END';
CREATE PROCEDURE commits() LANGUAGE plpgsql AS 'BEGIN COMMIT; END';
GRANT ALL ON t, staging, keywords, closed.t TO PUBLIC;
GRANT CREATE ON SCHEMA public TO app;
ALTER DATABASE app SET my.preset = 'default';
SQL
$c->wait_catchup;

# With one worker, sessions that take turns get the same server connection.
my $t = Tanist->new(cluster => $c, settings => { tanist => { workers => 1 }, 'pool dedicated.*' => { backend_pid => 'server', pool_size => 2 } });
$t->start;
my %startup;
my $cmp = Compare->new(port => sub { $t->wire('app', parameters => \%startup) },
    direct => sub { Wire->connect(port => $c->node('pg1')->port, database => 'app', user => 'app', password => 'app-secret', parameters => \%startup) });

sub run { my ($sql, @values) = @_; return P('', $sql) . B('', '', @values) . E('') }
sub outcome { my ($r) = @_; return $r->{error} ? $r->{error}{C} : $r->{rows}[0][0] }
sub send_all { my ($w, @batches) = @_; return (map { $w->send_raw($_); outcome($w->result) } @batches)[-1] }
sub pair { my ($database) = @_; return map { $t->wire($database) } 1, 2 }

my $other = $t->wire;
sub other { my @batches = @_; return sub { send_all($other, @batches) } }
my $NEXT = q(SELECT nextval('q'));

subtest 'the first lastval() of a pool' => sub {
    my ($one, $two) = pair('numbers');
    $two->value($NEXT);
    is(send_all($one, map { Q($_) } 'BEGIN', 'DELETE FROM t', 'SELECT lastval()'), '55000', 'a transaction that has written gets no foreign number');
    $one->query('ROLLBACK');
    $two->value($NEXT);
    is(send_all($one, Q($NEXT), Q('SELECT lastval()')), 3, 'a session gets its own');

    my %asks = (cached_simple => Q('SELECT lastval()'), cached_extended => run('SELECT lastval()') . S(),
        cached_function => Q('SELECT last_id()'), cached_dynamic => Q('SELECT composed()'));
    for my $database (sort keys %asks) {
        ($one, $two) = pair($database);
        $one->value('DELETE FROM t');
        is(join(' ', map { $_->value($NEXT) } $two, $one, $two, $one, $two), '1 101 102 103 104', "$database: only a session's first draw fills a new cache");
        is(send_all($one, Q('BEGIN'), Q('DELETE FROM t'), $asks{$database}), '55000', "$database: no foreign number");
        $one->query('ROLLBACK');

        # Only a call that tanist can read makes the pool's writers keep their numbers.
        next if $database eq 'cached_dynamic';
        $two->value($NEXT);
        my $own = $one->value($NEXT);
        is(send_all($one, $asks{$database}), $own, "$database: later calls get the own number");
    }
    ($one, $two) = pair('cached_failed');
    $two->value($NEXT);
    send_all($one, Q('BEGIN'), Q('SELECT 1/0'));
    is(send_all($one, Q('ROLLBACK; SELECT lastval()')), '25P02', 'a text that leaves a failed transaction is refused');
    is(send_all($one, Q('ROLLBACK'), Q('SELECT lastval()')), '55000', 'and the session goes on');

    ($one, $two, my $three) = (pair('cached_stale'), pair('cached_stale'));
    for my $occupant ($two, $three) {
        $one->value($NEXT);
        send_all($occupant, Q('BEGIN'), Q('SELECT 1'));
    }
    $two->query('COMMIT');
    is(send_all($one, Q('SELECT lastval()')), '55000', 'an earlier connection does not give an earlier number');
    $three->query('COMMIT');
};

subtest 'others write before the first lastval() of a pool' => sub {
    my $insert = "INSERT INTO t $NEXT";
    my %draws = (first_simple => [ Q($insert) ], first_nextval => [ Q($NEXT) ], first_block => [ map { Q($_) } 'BEGIN', $insert, 'TABLE t', 'COMMIT' ],
        first_bound => [ P('s', $insert) . S(), B('', 's') . E('') . S(), Q('DEALLOCATE s') ]);
    for my $database (sort keys %draws) {
        my ($deleter, @sessions) = map { $t->wire($database) } 0 .. 10;
        for my $session (@sessions) {
            send_all($session, @{ $draws{$database} });
            $deleter->query('DELETE FROM t');
        }
        is(join(' ', map { send_all($_, Q('SELECT lastval()')) } @sessions), join(' ', 1 .. 10), "$database: each session gets its number");
        $_->terminate for $deleter, @sessions;
        $t->console("RECONNECT $database");
    }

    my @sessions = map { $t->wire('unasked') } 1 .. 10;
    $sessions[0]->query($insert) for 1 .. 10;
    $_->query($insert) for @sessions;
    $_->query("$insert RETURNING a") for @sessions;
    is(scalar(grep { $_->{database} eq 'unasked' && $_->{node} eq 'pg1' } $t->console('SHOW SERVERS')),
        1, 'writers that do not ask share one connection');
};

subtest 'plans' => sub {
    my $call = Q('SELECT moment(), peek()');
    my $own  = send_all($other, $call);
    for my $set (q(TIME ZONE 'Asia/Tokyo'), q(DateStyle = 'ISO, DMY'), 'ROLE clerk') {
        my %ways = (
            session  => [ Q("SET $set"), other($call), $call ],
            local    => [ Q('BEGIN'), Q('DELETE FROM t'), Q("SET LOCAL $set"), $call, Q('COMMIT') ],
            pipeline => [ Q('BEGIN'), Q('DELETE FROM t'), run("SET LOCAL $set") . run('SELECT moment(), peek()') . S(), Q('COMMIT') ],
            text     => [ Q("BEGIN; SET LOCAL $set; SELECT moment(), peek()"), Q('COMMIT') ]);
        for my $way (sort keys %ways) {
            $cmp->same("$set, $way: a function is planned under the session's settings", @{ $ways{$way} });
            is(send_all($other, $call), $own, "$set, $way: and under the next session's");
        }
    }
    $cmp->same('no snapshot is taken early', Q('BEGIN'), Q('LOCK t'), Q('SET LOCAL ROLE clerk'), Q('SHOW role'), Q('LOCK t'),
        Q('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE'), Q('COMMIT'));
    $cmp->same('a body is read under the own standard_conforming_strings', Q('SET escape_string_warning = off; SET standard_conforming_strings = off'),
        other(Q('SELECT escaped()')), Q('SELECT escaped()'));
    is($other->value('SELECT escaped()'), 4, 'also by the next session');

    my @now = (P('s', q(SELECT 'now'::timestamptz)) . S(), B('', 's') . E('') . S());
    my ($one, $two) = pair('app');
    isnt(send_all($one, @now), send_all($two, @now), q(sessions do not share a statement with 'now'));

    # PostgreSQL 19 refuses to turn standard_conforming_strings off.
    for my $case ([ q(client_encoding = LATIN1), "\xc3\xa4" ], $c->version < 19 ? [ 'standard_conforming_strings = off', 'a\tb' ] : ()) {
        my ($set, $text) = @$case;
        my $w = $t->wire('app', parameters => { client_encoding => 'UTF8' });
        send_all($w, P('s', "SELECT length('$text')") . S(), Q("PREPARE p AS SELECT length('$text')"), Q("SET $set"));
        $t->console('RECONNECT');
        is(send_all($w, $_), '0A000', "$set: a statement is refused rather than read differently") for B('', 's') . E('') . S(), Q('EXECUTE p');
    }
};

subtest 'an IMMUTABLE function that reads a setting' => sub {
    my $parse = P('s', 'SELECT id FROM rented') . S();
    my @reads = (B('', 's') . E('') . S(), Q('EXECUTE p'), Q('SELECT rented_id()'));
    my @prepare = ($parse, Q('PREPARE p AS SELECT id FROM rented'));
    $cmp->same("tenant $_", Q("SET my.tenant = $_"), @prepare, @reads) for 1, 2;
    $cmp->same("tenant $_, local", @prepare, Q('BEGIN'), Q("SET LOCAL my.tenant = $_"), @reads, Q('COMMIT')) for 3, 4;
    $cmp->same('a new Parse gets a new plan', map { (Q("SET my.tenant = $_"), $parse, $reads[0], C('S', 's') . S()) } 5, 6);
    $cmp->same("$_ between two tenants", Q('SET my.tenant = 7'), $reads[2], Q($_), Q('SET my.tenant = 8'), $reads[2]) for 'DISCARD PLANS', 'DISCARD ALL';
};

subtest 'sessions with equal settings and no sequences need no DISCARD' => sub {
    my @sessions = pair('app');
    my $turns = sub { send_all($_, Q('BEGIN'), Q('UPDATE t SET a = 1'), run('SELECT moment()') . S(), Q('COMMIT'), Q('DELETE FROM t')) for @sessions };
    $c->sql('pg1', $_) for q(ALTER SYSTEM SET log_statement = 'all'), 'SELECT pg_reload_conf()';
    $turns->();
    my $from = -s $c->node('pg1')->logfile;
    $turns->() for 1 .. 5;
    my $log = slurp_file($c->node('pg1')->logfile, $from);
    like($log, qr/UPDATE t/, 'statements are logged');
    unlike($log, qr/DISCARD (PLANS|SEQUENCES)/, 'but no DISCARD');
};

subtest 'a bound write gets its DISCARD without a further transaction' => sub {
    my ($one, $two) = pair('bound');
    my $insert = run(q(INSERT INTO t VALUES (nextval('q')) RETURNING a)) . S();
    send_all($two, $insert);

    # A change of session needs a reset until the database's code is verified.
    my $log = TestEnv::poll_until(
        sub {
            my $from = -s $c->node('pg1')->logfile;
            send_all($_, $insert) for $one, $two;
            my $text = slurp_file($c->node('pg1')->logfile, $from);
            return $text !~ /RESET/ && $text =~ /DISCARD SEQUENCES/ && $text !~ /DISCARD PLANS/ && $text;
        });
    unlike($log, qr/<unnamed>: (?:BEGIN|COMMIT|DISCARD)/, 'the DISCARD is prepared, and has no BEGIN or COMMIT');
    is(send_all($one, run('INSERT INTO t VALUES (1/0)') . S()), '22012', 'an error behind it arrives');
    my $own = send_all($two, $insert);
    is(send_all($two, Q('SELECT lastval()')), $own, 'the writer gets its own number');
    is(send_all($one, run('DELETE FROM t') . S(), Q('SELECT lastval()')), '55000', 'the next writer gets none');
};

# A pipeline that has run a statement refuses CONCURRENTLY. Since PostgreSQL 18 it is a transaction block, too.
subtest 'behind a DISCARD, a statement is still the first of its pipeline' => sub {
    my @stale_plans = (Q('CREATE TEMP TABLE pin (a int)'), Q('SET my.tenant = 1'), Q('SELECT tenant()'), Q('DISCARD PLANS'));
    my @statements = ('CALL commits()', 'DO $$ BEGIN COMMIT; END $$', 'DECLARE c CURSOR FOR SELECT 1', 'VACUUM pin',
        'CREATE INDEX CONCURRENTLY ON pin (a) WHERE a = tenant()');
    $cmp->same($_, @stale_plans, run($_) . S(), Q('SELECT 1')) for @statements;
    my $call = B('', '') . E('') . S();
    $cmp->same('after a Flush', @stale_plans, [ P('', 'CALL commits()') . H(), '1' ], $call);
    $cmp->same('after an error', @stale_plans, P('s', 'CALL commits()') . S(), P('', 'wrong') . B('', 's') . E('') . S(), run('CALL commits()') . S());
    $cmp->same('an earlier portal stays', @stale_plans, P('', 'SHOW work_mem') . B('p', '') . P('', 'DO $$ BEGIN END $$') . B('', '') . E('') . E('p') . S());
    $cmp->same('a transaction stays open', @stale_plans, Q('BEGIN'), run('CALL commits()') . S(), Q('ROLLBACK'));
    $cmp->same('an earlier write is not committed', @stale_plans,
        run('INSERT INTO pin VALUES (tenant())') . run('DISCARD PLANS') . run('DO $$ BEGIN PERFORM 1/0; END $$') . S(), Q('TABLE pin'));

    my ($one, $two) = pair('flushed');
    $two->value($NEXT);
    $one->send_raw(P('', 'DO $$ BEGIN COMMIT; END $$') . H());
    $one->read_message;
    $one->send_raw($call);
    is($one->result->{tags}[0], 'DO', q(behind another session's sequence number));
};

subtest 'custom settings' => sub {
    my $long = '/*' . 'x' x 1_200_000 . '*/';
    my @ways = (
        [ 'quoted',          0, sub { Q(qq(SET "$_" = 5)) } ],
        [ 'the ninth',       0, sub { Q(join '', (map { "SET my.before$_ = 1;" } 1 .. 8), "SET $_ = 5") } ],
        [ 'DO',              0, sub { Q("DO \$\$ BEGIN SET $_ = 5; END \$\$") } ],
        [ 'DO in quotes',    0, sub { Q("DO 'BEGIN PERFORM set_config(''$_'', ''5'', false); END'") } ],
        [ 'dynamic SQL',     0, sub { Q("DO \$\$ BEGIN EXECUTE 'SET $_ = ' || 5; END \$\$") } ],
        [ 'a new function',  0, sub { (Q("CREATE FUNCTION fresh() RETURNS void LANGUAGE sql AS 'SET $_ = 5'"), Q('SELECT fresh()')) } ],
        [ 'too many',        1, sub { Q(join '', (map { "SET my.a_rather_long_name_$_ = 1;" } 1 .. 200), "SET $_ = 5") } ],
        [ 'a parameter',     0, sub { run('SELECT set_config($1, $2, false)', $_, 5) . S() } ],
        [ 'a command as a string',    0, sub { Q("SELECT runs('SET $_ = 5')") } ],
        [ 'a command as a parameter', 0, sub { run('SELECT runs($1)', "SET $_ = 5") . S() } ],
        [ 'a long command',           1, sub { run('SELECT runs($1)', "$long SET $_ = 5") . S() } ],
        [ 'a command that computes',  1, sub { run('SELECT runs($1)', "SELECT set_config('' || '$_', '5', false)") . S() } ],
        [ 'EXECUTE',         0, sub { (Q("PREPARE p AS SELECT set_config('$_', \$1, false)"), Q(q(EXECUTE p('5')))) } ],
        [ 'a FunctionCall',  0, sub { F(2078, $_, 5, 'f') } ],
        [ 'a composed name', 1, sub { Q("SELECT set_config('' || '$_', '5', false)") } ],
        [ 'format()',        1, sub { Q("DO \$\$ BEGIN EXECUTE format('SET %s = 5', '$_'); END \$\$") } ],
        [ 'beside harmless statements', 0, sub { (Q("SET $_ = 5"), Q("$long UPDATE t SET a = 1"), Q(q(SELECT set_config('my.' || 'x', '1', true)))) } ]);
    for my $i (0 .. $#ways) {
        my ($way, $pins, $batches) = @{ $ways[$i] };
        my $w = $t->wire;
        send_all($w, map { $batches->() } "my.way$i");
        $other->query('DELETE FROM t');
        is($w->value("SELECT current_setting('my.way$i', true)"), 5, "$way: the value stays");
        is($w->value('SHOW tanist.pin'), $pins ? 'custom-setting' : '', "$way: pin");
        is(send_all($w, Q('DISCARD ALL'), Q('SHOW tanist.pin')), '', "$way: DISCARD ALL ends the pin") if $pins;
        $w->terminate;
    }
    $cmp->same('a text that is too long to classify', $_, other(Q('DELETE FROM t')), Q('SHOW my.long'))
        for Q("$long SET my.long = 5"), run("$long SET my.long = 5") . S();
    $cmp->same('setseed() in such a text', Q("$long SELECT setseed(0.5)"), other(Q('SELECT random()')), Q('SELECT random()'));
    $cmp->same('an empty value is not the default', Q(q(SET my.preset = '')), other(Q('DELETE FROM t')), Q('SHOW my.preset'));

    local $startup{options} = '-c my.preset=mine -c my.plain=mine';
    my $show = Q('SHOW my.preset; SHOW my.plain');
    my $set  = Q('SET my.preset = 1; SET my.plain = 2');
    $cmp->same("$_ leads to the start-up parameter", $set, Q($_), $show, other(Q('DELETE FROM t')), $show) for 'DISCARD ALL', 'RESET my.preset';
    $cmp->same("a pipeline of @$_", Q(q(SET my.plain = '')), join('', map { run($_) } @$_) . S(), $show)
        for [ 'DISCARD ALL', 'SELECT 1 / 0' ], [ 'SELECT 1 / 0', 'DISCARD ALL' ], [ 'DISCARD ALL', q(SET my.plain = ''), 'SELECT 1 / 0' ];
    $cmp->same("$_ does so in a transaction", $set, Q('BEGIN'), Q('SET LOCAL my.plain = 3'), Q($_), $show, Q('COMMIT'), $show)
        for 'RESET ALL', 'RESET my.preset', 'SET LOCAL my.preset TO DEFAULT';
    $cmp->same('so does a NULL that is bound', $set, run(q(SELECT set_config('my.plain', $1, false) IS NULL), undef) . S(), $show);

    # These values are what a RESET leaves on the server.
    my $empty = q(SET my.preset = 'default'; SET my.plain = '');
    for my $sql ('RESET ROLE', 'SET timezone TO DEFAULT', 'RESET my.preset', 'RESET "MY".plain', 'RESET ALL', 'DISCARD ALL', "RESET ALL; $empty",
        "$empty; RESET ALL", 'RESET ALL; SELECT 1 / 0', 'RESET my.plain; ROLLBACK', 'ROLLBACK; RESET ALL', 'SET LOCAL my.plain TO DEFAULT',
        q(SELECT set_config('my.plain', NULL, false) IS NULL))
    {
        $cmp->same("emptied settings and $sql", Q($empty), Q($sql), $show, other(Q('DELETE FROM t')), $show,
            Q($empty), Q('BEGIN'), Q($sql), $show, Q('COMMIT'), $show);
    }
    $cmp->same('one that is emptied locally', Q('BEGIN'), Q(q(SET LOCAL my.plain = '')), Q('RESET ROLE'), $show, Q('COMMIT'), $show);
    $cmp->same('a RESET that is bound, and one that is run', Q($empty), P('', 'RESET my.plain') . B('', '') . S(), $show, run('RESET ALL') . S(), $show);
    $cmp->same('code that empties it behind a RESET', Q('BEGIN'), $set, Q(q(RESET ALL; SELECT runs('SET my.plain = ' || quote_literal('')))), Q('SHOW my.plain'), Q('COMMIT'));
    $cmp->same('dynamic SQL that resets', Q($empty), Q(q(SELECT runs('RESET ALL'))), $show);
    $cmp->same("a long text with $_", Q("$long $_"), $show) for $empty, "$empty; RESET ALL";
};

subtest 'start-up parameters and code that resets' => sub {
    my @bodies = ('RESET ALL', 'RESET jit', 'RESET ROLE', 'IF false THEN RESET ALL; END IF', q(RESET ALL; SET my.plain = ''; SET ROLE NONE),
        q(SET my.plain = ''; RESET my.plain), q(SET my.plain = ''; RESET my.preset), q(PERFORM set_config('my.plain', NULL, false)));
    $other->value("CREATE FUNCTION resets$_() RETURNS void LANGUAGE plpgsql AS \$\$ BEGIN $bodies[$_]; END \$\$") for 0 .. $#bodies;
    $t->wait_current;
    local $startup{options} = '-c my.preset=mine -c my.plain=mine -c role=clerk';
    my $show  = Q('SHOW my.preset; SHOW my.plain; SELECT current_user');
    my $empty = Q(q(SET my.preset = 'default'; SET my.plain = ''; SET ROLE NONE));
    for my $i (0 .. $#bodies) {
        $cmp->same("$bodies[$i] by " . substr($_, 0, 2), Q($_), $show, $empty, Q('BEGIN'), $show, Q($_), $show, Q('COMMIT'), other(Q('DELETE FROM t')), $show)
            for "SELECT resets$i()", "DO \$\$ BEGIN $bodies[$i]; END \$\$";
    }

    my @tenants = ($t->wire, map { $t->wire('app', parameters => { options => "-c my.preset=$_" }) } qw(a b));
    is(join(' ', map { send_all($_, Q('SELECT resets0()'), Q('SHOW my.preset')) } @tenants, @tenants), 'default a b default a b', 'no session gets those of another');

    $c->sql('pg1', 'CREATE ROLE brief; GRANT brief TO app');
    $c->wait_catchup;
    my $w = $t->wire('app', parameters => { options => '-c role=brief' });
    $c->sql('pg1', 'REVOKE brief FROM app');
    $w->query('SELECT resets0()');
    is(scalar(() = $t->events('server.login.failed')), 0, 'a role that is refused does not stop the logins of the pool');
};

subtest 'the first code that resets comes amid a transaction' => sub {
    my $tenant = 0;
    for my $begin ('BEGIN', 'BEGIN READ ONLY') {
        my $w = $t->wire('late_reset', parameters => { options => '-c my.plain=' . ++$tenant });
        $t->wait_current('late_reset');
        $w->value($_) for $begin, 'SELECT count(*) FROM t', q(SET my.plain = ''), q(DO $$ BEGIN EXECUTE 'RE' || 'SET ALL'; END $$);
        is($w->value('SHOW my.plain'), $tenant, $begin);
        $w->value('COMMIT');
        is($w->value('SHOW my.plain'), $tenant, 'it outlasts the transaction');
    }
};

subtest 'code that resets on a dedicated backend' => sub {
    $t->wait_current('dedicated');
    my $w = $t->wire('dedicated', parameters => { options => '-c my.plain=mine -c role=clerk' });
    my %leaves = ('SELECT resets()' => 'mine', 'SELECT logs_out()' => '', 'DO $$ BEGIN RESET ALL; END $$' => 'mine',
        q(DO $$ BEGIN RESET ALL; SET my.plain = ''; END $$) => '');
    is(send_all($w, Q('SET my.plain = 2'), Q($_), Q(q(SELECT current_user || ' ' || current_setting('my.plain')))), "clerk $leaves{$_}", $_)
        for reverse sort keys %leaves;
    is(send_all($w, Q(q(SET my.plain = '')), Q('SELECT resets()'), Q('SHOW my.plain')), 'mine', 'a reset of an empty setting');
    is(send_all($w, Q('SELECT empties()'), Q(q(SELECT current_user || ' ' || current_setting('my.plain')))), 'app ', 'what code empties stays empty');
    is($w->value('SELECT pg_backend_pid() FROM resets()'), $w->{backend_pid}, 'the session still has its backend');

    my @crowd = map { $t->wire('dedicated', parameters => { options => "-c my.plain=$_" }) } qw(a b c);
    is(join(' ', map { $_->value(q(SELECT current_setting('my.plain') FROM resets())) } @crowd, $w), 'a b c mine', 'more sessions than backends');
};

subtest 'statements and names of tanist' => sub {
    my $rows = Wire::message('d', "1\n") . Wire::message('c', '') . S();
    $cmp->same("extended COPY $_", [ run("COPY $_ FROM STDIN") . S(), 'G' ], $rows, Q('SELECT 1')) for 'staging', 'keywords (update)';
    $t->console('RECONNECT');
    send_all($other, P('secret', 'SELECT 42') . S());
    $cmp->same('SQL does not find our names', Q('EXECUTE tanist_1'), Q('DEALLOCATE tanist_1'));
    $cmp->same('a client may use them', Q('PREPARE tanist_1 AS SELECT 7'), other(Q('EXECUTE tanist_1')), B('', 'tanist_1') . E('') . S());
    $cmp->same('an error keeps the name of a table', P('s', 'SELECT * FROM tanist_missing') . S());
    my $view = 'SELECT name FROM pg_prepared_statements ORDER BY 1';
    $cmp->same('pg_prepared_statements amid a batch', other(B('', 'secret') . E('') . S()), Q('BEGIN'), Q('DELETE FROM t'),
        P('a', 'SELECT 1') . run($view) . P('v', $view) . B('', 'v') . E('') . B('', 'a') . E('') . S(), Q('COMMIT'), B('', 'v') . E('') . S());
};

subtest 'a new function that the catalog lacks' => sub {
    my %names = (computed => q('my.' || 'late'), constant => q('my.late'));
    for my $way (sort keys %names) {
        my ($author, $bystander) = map { $t->wire($way, user => 'tanist') } 1, 2;
        $author->value($_) for 'BEGIN', "CREATE FUNCTION late() RETURNS text LANGUAGE sql AS \$\$ SELECT set_config($names{$way}, '5', false) \$\$";

        # One catalog is loaded between the CREATE and its COMMIT. The next one waits for the lock.
        my $mark = $t->log_offset;
        $bystander->value('CREATE TABLE unrelated (a int)');
        TestEnv::poll_until(sub { grep { $_->{msg} =~ /database $way:/ } $t->events('catalog.loaded', $mark) });
        my $locker = Wire->connect(port => $c->node('pg1')->port, database => $way, user => 'tanist', password => 'tanist-secret');
        $locker->value('BEGIN; LOCK pg_policy');
        $author->value('COMMIT');

        for my $user (qw(tanist app)) {
            my ($caller, $next) = map { $t->wire($way, user => $user) } 1, 2;
            $caller->value('SELECT late()');
            $next->value('DELETE FROM t');
            is(send_all($caller, Q('SHOW my.late')), 5, "$way name, $user: the value stays");
            is($caller->value('SHOW tanist.pin'), $way eq 'constant' && $user eq 'tanist' ? '' : 'custom-setting',
                "$way name, $user: there is a pin, unless the pool has seen the name");
        }
        $locker->value('ROLLBACK');
    }
};

subtest 'a function that computes the name of a setting' => sub {
    my $w = $t->wire;
    $w->value($_) for q(CREATE FUNCTION keep(n text) RETURNS text LANGUAGE sql AS $$ SELECT set_config('my.' || n, '5', false) $$), q(SELECT keep('new'));
    $other->query('DELETE FROM t');
    is($w->value('SHOW my.new'), 5, 'the value stays right after CREATE FUNCTION');

    $t->set('pool *', pool_size => 2);
    $t->reload;
    my @sessions = map { $t->wire } 0 .. 5;
    $sessions[$_]->value("SELECT keep('own$_')") for 0 .. 5;
    is(join('', map { $sessions[$_]->value("SHOW my.own$_") } 0 .. 5), '555555', 'more such sessions than pool_size are served');
};

subtest 'a function that may set the seed' => sub {
    my @sessions = map { $t->wire } 0 .. 3;
    $_->value('DO $$BEGIN IF false THEN PERFORM setseed(0); END IF; END$$') for @sessions;
    is_deeply([ map { $_->value('SHOW tanist.pin') } @sessions ], [ ('setseed') x 4 ], 'more such sessions than pool_size are served');
};

$t->stop;
done_testing;
