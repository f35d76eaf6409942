# With consistency_scope = local, a read sees what any other session has committed, and stays on a replica if that commit cannot
# concern it. The replica's replay is paused, so a read that wrongly goes there is stale every time.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok poll_until);
use Test::More;
use Wire;

# name, schema, write, read. Each write takes its read from 0 to 1. `#` stands for the case's table.
my $trigger = 'CREATE FUNCTION #_f() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO public.#_log VALUES (1); RETURN NEW; END$$';
my $count = 'SELECT count(*) FROM #';
my @precise = (
    [ plain => '', 'INSERT INTO # VALUES (1)', $count ],
    [ quoted => '', 'insert into PUBLIC . "#" values (1)', 'SELECT count(*) /* c */ FROM "public".#' ],
    [ updated => 'INSERT INTO # VALUES (0)', 'UPDATE ONLY (#) SET i = 1', 'SELECT max(i) FROM #' ],
    [ deleted => 'INSERT INTO # VALUES (0)', 'DELETE FROM ONLY # RETURNING i', 'SELECT 1 - count(*) FROM #' ],
    [ cte => '', 'WITH w AS (INSERT INTO # VALUES (1) RETURNING i) SELECT * FROM w', $count ],
    [ block => '', [ 'BEGIN', 'INSERT INTO # VALUES (1)', 'SELECT 1', 'COMMIT' ], $count ],
    [ chained => '', [ 'BEGIN', 'INSERT INTO # VALUES (1)', 'COMMIT AND CHAIN' ], $count ],
    [ after_rollback => '', [ 'BEGIN', 'ROLLBACK; INSERT INTO # VALUES (1)' ], $count ],
    [ unflushed => '', [ 'SET synchronous_commit = off', 'INSERT INTO # VALUES (1)' ], $count ],
    [ explained => '', 'EXPLAIN ANALYZE INSERT INTO # VALUES (1)', $count ],
    [ viewed => 'CREATE VIEW #_v AS TABLE #; CREATE VIEW #_w AS TABLE #_v', 'INSERT INTO # VALUES (1)', "${count}_w" ],
    [ through_view => 'CREATE VIEW #_v AS TABLE #', 'INSERT INTO #_v VALUES (1)', $count ],
    [ refreshed => 'CREATE MATERIALIZED VIEW #_m AS TABLE #; INSERT INTO # VALUES (1)', 'REFRESH MATERIALIZED VIEW #_m', "${count}_m" ],
    [ triggered => "CREATE TABLE #_log (i int); $trigger; CREATE TRIGGER t AFTER INSERT ON # FOR EACH ROW EXECUTE FUNCTION #_f()",
        'INSERT INTO # VALUES (1)', "${count}_log" ],
    [ deferred => "CREATE TABLE #_log (i int); $trigger; CREATE CONSTRAINT TRIGGER t AFTER INSERT ON # INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION #_f()",
        [ 'BEGIN', 'INSERT INTO # VALUES (1)', 'COMMIT' ], "${count}_log" ],
    [ cascaded => 'CREATE TABLE #_a (i int PRIMARY KEY REFERENCES # ON DELETE CASCADE); CREATE TABLE #_b (i int REFERENCES #_a ON DELETE SET NULL);'
            . 'INSERT INTO # VALUES (1); INSERT INTO #_a VALUES (1); INSERT INTO #_b VALUES (1)',
        'DELETE FROM #', "${count}_b WHERE i IS NULL" ],
    [ ruled => 'CREATE TABLE #_log (i int); CREATE RULE r AS ON INSERT TO # DO ALSO INSERT INTO #_log VALUES (1)', 'INSERT INTO # VALUES (1)', "${count}_log" ],
    [ down => 'CREATE TABLE #_p (i int) PARTITION BY LIST (i); ALTER TABLE #_p ATTACH PARTITION # DEFAULT', 'INSERT INTO #_p VALUES (1)', $count ],
    [ up => 'CREATE TABLE #_p (i int) PARTITION BY LIST (i); ALTER TABLE #_p ATTACH PARTITION # DEFAULT', 'INSERT INTO # VALUES (1)', "${count}_p" ],
    [ parents => 'CREATE TABLE #_p (i int); CREATE TABLE #_c () INHERITS (#, #_p); INSERT INTO #_c VALUES (0)', 'UPDATE #_p SET i = 1', 'SELECT max(i) FROM #' ],
    [ called => q(CREATE FUNCTION #_f() RETURNS void LANGUAGE sql AS 'INSERT INTO # VALUES (1)'), 'SELECT #_f()', $count ],
    [ nested => q(CREATE FUNCTION #_f() RETURNS void LANGUAGE sql AS 'INSERT INTO # VALUES (1)';)
            . q(CREATE PROCEDURE #_p() LANGUAGE plpgsql AS 'BEGIN PERFORM #_f(); COMMIT; END'), 'CALL #_p()', $count ],
    [ defaulted => q(CREATE FUNCTION #_f() RETURNS int LANGUAGE sql AS 'INSERT INTO # VALUES (1) RETURNING i'; CREATE TABLE #_d (i int DEFAULT #_f())),
        'INSERT INTO #_d DEFAULT VALUES', $count ],
    [ reading => q(CREATE FUNCTION #_f() RETURNS bigint STABLE LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT count(*) FROM #); END'), 'INSERT INTO # VALUES (1)', 'SELECT #_f()' ],
    [ computed => q(CREATE TABLE #_r AS SELECT 1 AS i; CREATE FUNCTION #_f(#_r) RETURNS bigint STABLE LANGUAGE sql AS 'SELECT count(*) FROM #'),
        'INSERT INTO # VALUES (1)', 'SELECT r.#_f FROM #_r r' ],
    [ dynamic => q(CREATE FUNCTION #_f(t text) RETURNS bigint STABLE LANGUAGE plpgsql AS $$DECLARE n bigint; BEGIN EXECUTE 'SELECT count(*) FROM ' || t::regclass INTO n; RETURN n; END$$),
        'INSERT INTO # VALUES (1)', q(SELECT #_f('#')) ],
    [ policy => 'CREATE TABLE #_s AS SELECT 1 AS i; ALTER TABLE #_s ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY; CREATE POLICY p ON #_s USING (i IN (TABLE #))',
        'INSERT INTO # VALUES (1)', "${count}_s" ],
    [ snapshot => '', 'INSERT INTO # VALUES (1)', [ 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', 'SELECT count(*) FROM quiet', $count ] ],
    [ copied => '', sub { my ($s) = @_; copy_in($s, 't_copied') }, $count ],
    [ bound => '', sub { my ($s) = @_; run_extended($s, 'INSERT INTO t_bound VALUES (1)') }, sub { my ($s) = @_; run_extended($s, 'SELECT count(*) FROM t_bound') } ],
    [ piped => '', 'INSERT INTO # VALUES (1)', sub { my ($s) = @_; run_extended($s, 'SELECT count(*) FROM quiet', 'SELECT count(*) FROM t_piped') } ],
);
# These concern every read.
my @opaque = (
    [ done => '', 'DO $$BEGIN INSERT INTO # VALUES (1); END$$', $count ],
    [ executed => '', [ 'PREPARE p AS INSERT INTO # VALUES (1)', 'EXECUTE p' ], $count ],
    [ composed => q(CREATE FUNCTION #_f() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'INSERT INTO # VALUES (1)'; END$$), 'SELECT #_f()', $count ],
    [ truncated => 'INSERT INTO # VALUES (0)', 'TRUNCATE #', 'SELECT 1 - count(*) FROM #' ],
    [ two_phase => '', [ 'BEGIN', 'INSERT INTO # VALUES (1)', q(PREPARE TRANSACTION 'x'), \&settle_and_pause, q(COMMIT PREPARED 'x') ], $count ],
    [ indexed => '', 'CREATE INDEX #_more ON # (i)', q(SELECT count(*) FROM pg_class WHERE relname = '#_more') ],
    [ index_in_block => '', [ 'BEGIN', 'CREATE INDEX #_more ON # (i)', \&flush_wal, \&settle_and_pause, 'COMMIT' ],
        q(SELECT count(*) FROM pg_indexes WHERE indexname = '#_more') ],
    [ analyze_in_block => 'INSERT INTO # VALUES (1)', [ 'BEGIN; ANALYZE #', \&flush_wal, \&settle_and_pause, 'COMMIT' ],
        q(SELECT count(*) FROM pg_stats WHERE tablename = '#') ],
    [ created => '', [ 'CREATE TABLE #_new (i int)', 'INSERT INTO #_new VALUES (1)' ], "${count}_new" ],
    [ new_trigger => "CREATE TABLE #_log (i int); $trigger",
        [ 'CREATE TRIGGER t AFTER INSERT ON # FOR EACH ROW EXECUTE FUNCTION #_f()', \&settle_and_pause, 'INSERT INTO # VALUES (1)' ], "${count}_log" ],
);

# The role tanist also writes as a client.
my $c = TanistCluster->new(replicas => 1, fresh => [qw(monitor.default_transaction_read_only monitor.synchronous_commit)], conf => 'max_prepared_transactions = 2');
push @precise,
    [ merged => '', 'MERGE INTO # USING (SELECT 1 AS j) s ON i = j WHEN NOT MATCHED THEN INSERT VALUES (j)', $count ],
    [ atomic => 'CREATE FUNCTION #_f() RETURNS void LANGUAGE sql BEGIN ATOMIC INSERT INTO # VALUES (1); END', 'SELECT #_f()', $count ]
    if $c->version >= 15;
$c->sql('pg1', 'SET ROLE app; CREATE TABLE quiet (i int); CREATE TABLE busy (i int);'
    . join('', map { "CREATE TABLE # (i int PRIMARY KEY); $_->[1];\n" =~ s/#/t_$_->[0]/gr } @precise, @opaque), 'app');
$c->wait_catchup;
# The WAL stream would make up for a write that tanist fails to infer from the text.
my $t = Tanist->new(cluster => $c,
    settings => { routing => { wal_stream => 'off', consistency_scope => 'local', max_lag => 'off', max_lag_bytes => 0, freshness_wait => '1ms' } });
$t->start;

sub copy_in
{
    my ($s, $table) = @_;
    $s->query("COPY $table FROM STDIN");
    $s->send_message('d', "1\n");
    $s->send_message('c', '');
    return $s->result;
}

# Runs the statements in one pipeline, each but the last up to a Flush; returns the last result.
sub run_extended
{
    my ($s, @statements) = @_;
    while (my $sql = shift @statements) {
        $s->send_raw(Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') . (@statements ? Wire::flush() : Wire::sync()));
        $s->read_until('C') if @statements;
    }
    return $s->result;
}

# Returns the first value of the last step.
sub run
{
    my ($s, $name, $steps) = @_;
    my $r;
    for my $step (ref $steps eq 'ARRAY' ? @$steps : $steps) {
        $r = ref $step ? $step->($s) : $s->query($step =~ s/#/t_$name/gr);
        die "$name: $r->{error}{M}\n" if $r->{error};
    }
    return $r->{rows}[0][0];
}

# Where a read runs, in a new session or the given one.
sub node_of
{
    my ($sql, $session) = @_;
    my $s = $session // $t->wire;
    $s->value($sql);
    my $node = $s->value('SHOW tanist.node');
    $s->terminate unless $session;
    return $node;
}

sub flush_wal { $c->sql('pg1', 'INSERT INTO busy VALUES (0)', 'app'); return {} }

sub settle_and_pause
{
    $c->resume_replay('pg2');
    poll_until(sub { node_of('SELECT count(*) FROM pg_am') eq 'pg2' });
    $c->pause_replay('pg2');
    return {};
}

sub sees_write
{
    my ($name, undef, $write, $read) = @{ $_[0] };
    my ($writer, $reader) = ($t->wire, $t->wire);
    run($writer, $name, $write);
    is(run($reader, $name, $read), 1, "$name: another session sees the write");
    $_->terminate for $writer, $reader;
}

is($t->wire->value('SHOW tanist.consistency'), 'acknowledged', 'the default level');

# Each read that the paused replica cannot serve waits this long. One that it can serve needs more, if its server connection is new.
sub freshness_wait
{
    $t->set(routing => freshness_wait => $_[0]);
    return is(($t->reload)[0], 0, "freshness_wait = $_[0]");
}

# ---- Writes whose tables are known ----

# After a commit without a flush, a replica needs all WAL that was inserted when tanist started. That may end with a hint of tanist's
# own login, which no commit has flushed.
flush_wal();
$c->wait_catchup;
settle_and_pause();
sees_write($_) for @precise;
freshness_wait('10s');
is(node_of('SELECT count(*) FROM quiet'), 'pg2', 'a table that none of them has written is still read on the replica');
my ($recent) = grep { $_->{reason} eq 'recent-write' } $t->console('SHOW ROUTES');
# Dynamic SQL is no read.
cmp_ok($recent->{count}, '>=', @precise - 1, 'SHOW ROUTES says why the others ran on the primary');

my $s = $t->wire;
$s->query($_) for 'BEGIN', 'INSERT INTO quiet VALUES (1)';
is(node_of('SELECT count(*) FROM quiet'), 'pg2', 'an open transaction concerns no read');
$s->query($_) for 'ROLLBACK', 'INSERT INTO busy SELECT i FROM quiet', 'SELECT * FROM quiet FOR UPDATE';
is(node_of('SELECT count(*) FROM quiet'), 'pg2', 'nor do a rollback, a write that only reads the table, and a lock');
freshness_wait('1ms');
$s = $t->wire;
$s->query(q(SET tanist.consistency = 'session'));
is($s->value('SELECT count(*) FROM t_plain'), 0, 'at level session the same read is stale');

# ---- A commit under way ----

my $lock = $t->wire;
$lock->query('SELECT pg_advisory_lock(1)');
$s->send_message('Q', Wire::cstr('INSERT INTO quiet SELECT 1 FROM pg_advisory_xact_lock(1)'));
$c->poll_sql('pg1', 'SELECT count(*) = 1 FROM pg_locks WHERE NOT granted');
is(node_of('SELECT count(*) FROM quiet'), 'pg1', 'a commit counts from when it is sent, since its notification may overtake its answer');
$s->close;
$lock->terminate;

# ---- Writes that may change anything ----

for my $case (@opaque) {
    settle_and_pause();
    sees_write($case);
}
settle_and_pause();
$t->wire('postgres', user => 'tanist')->query('CREATE ROLE newcomer');
is($t->wire->value(q(SELECT count(*) FROM pg_roles WHERE rolname = 'newcomer')), 1, 'a role is seen from another database');

settle_and_pause();
$t->wire->query('INSERT INTO quiet VALUES (2)');
$t->restart;
$t->wait_ready(replicas => [], catalog => 'app');
is($t->wire->value('SELECT count(*) FROM quiet WHERE i = 2'), 1, 'a new process does not know what the old one has written');

# ---- Back to a replica that lags, while another program writes ----

$c->resume_replay('pg2');
$c->sql('pg2', q(ALTER SYSTEM SET recovery_min_apply_delay = '100ms'));
$c->sql('pg2', 'SELECT pg_reload_conf()');
my $direct = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret', database => 'app');
sub node_beside_writes { my ($session) = @_; $direct->query('INSERT INTO busy VALUES (1)'); return node_of('SELECT count(*) FROM quiet', $session) }
poll_until(sub { node_beside_writes() eq 'pg2' });
for my $sql ('SET search_path = public', 'DISCARD ALL', q(SELECT set_config('my.tenant', '1', false)), '/* tanist: primary */ SELECT 1') {
    $s = $t->wire;
    $direct->query('INSERT INTO busy VALUES (1)');
    $s->query($sql);
    is($s->value('SHOW tanist.floor'), '0', "$sql: sets no floor");
}
$s->query('/* tanist: primary */ SELECT count(*) FROM busy');
isnt($s->value('SHOW tanist.floor'), '0', 'a read of a table on the primary does');
eventually_ok(sub { grep { node_beside_writes($s) eq 'pg2' } 1 .. 50 }, 'a busy session that has read on the primary returns to the replica');

# The replica never has all that is written: a read must wait only for what was written before it.
freshness_wait('30s');
my $steady = $c->background_sql('pg1',
    'DO $$ BEGIN FOR i IN 1..6000 LOOP INSERT INTO busy VALUES (1); COMMIT; PERFORM pg_sleep(0.01); END LOOP; END $$', 'app');
my $rows = $direct->value('SELECT count(*) FROM busy');
poll_until(sub { $direct->value('SELECT count(*) FROM busy') > $rows });
$s = $t->wire;
$s->value('SET tanist.consistency = global');
is(join(' ', map { node_of('SELECT count(*) FROM busy', $s) } 1 .. 5), 'pg2 pg2 pg2 pg2 pg2', 'level global reads on the replica under steady writes');
# A cancel request that meets the wait for the quorum would end only that wait.
$c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'DO %FOR i IN%'));
waitpid $steady, 0;

$t->stop;
done_testing();
