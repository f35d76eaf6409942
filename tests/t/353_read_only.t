# A READ ONLY transaction at READ COMMITTED lives on the primary from its BEGIN, and lends its reads to the replicas.
# 214_transaction_node.t compares many more answers with those of a direct connection.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

local $ENV{TANIST_CHECK_LABELS} = 1;
my $IDLE = 'idle_in_transaction_session_timeout';
# The test compares times as text.
my $c    = TanistCluster->new(replicas => 1, fresh => ['DateStyle']);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
CREATE TABLE ten AS SELECT generate_series(1, 10) AS a;
CREATE UNLOGGED TABLE cache (a int);
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE FUNCTION began() RETURNS timestamptz LANGUAGE plpgsql AS 'BEGIN RETURN now(); END';
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM t';
CREATE FUNCTION announce() RETURNS void LANGUAGE sql AS 'NOTIFY news';
CREATE FUNCTION set_tenant(t text) RETURNS text LANGUAGE sql AS $$SELECT set_config('app.tenant', t, true)$$;
CREATE ROLE tenant;
GRANT tenant TO app;
CREATE TABLE tenants AS VALUES ('a'), ('b');
ALTER TABLE tenants ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON tenants USING (column1 = current_setting('app.tenant', true));
GRANT CREATE ON SCHEMA public TO app;
DO $$ BEGIN FOR i IN 0..2 LOOP EXECUTE format('CREATE ROLE u%s LOGIN PASSWORD ''u%s-secret''', i, i); END LOOP; END $$;
ALTER ROLE u1 SET idle_in_transaction_session_timeout = '300ms';
GRANT ALL ON t, ten, cache, tenants TO PUBLIC;
SQL
# The test pauses replay, and decides itself when a read waits for it.
my $t = Tanist->new(cluster => $c, settings => { routing => { max_lag => 'off', freshness_wait => '30s' }, failover => { mode => 'manual' } });
$t->start;
$t->wait_current;
my ($primary, $replica) = map { $c->node($_)->port } qw(pg1 pg2);
my $writer = $t->wire;
my $COUNT  = 'SELECT count(*) FROM t';
my $SYNC   = Wire::sync();

sub run { my ($w, @texts) = @_; $w->value($_) for @texts; return $w }
sub unnamed { my ($sql, $limit) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('', $limit) }
sub batch { my ($w, @messages) = @_; $w->send_raw(join '', @messages, $SYNC); return $w->result }
sub configure { my (@setting) = @_; $t->set(@setting)->reload; $t->console('SHOW POOLS'); return }
sub at { my ($w) = @_; return $w->value('SELECT here(), count(*) FROM t') }
sub sqlstate { my ($result) = @_; return $result->{error} ? $result->{error}{C} : 'none' }
sub sleeps { return poll_until(sub { $c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep')) }) }

# The query of TANIST_CHECK_LABELS runs on a released connection after the client has its answer, so a test must wait for this.
sub replica_is_idle { return !$c->sql('pg2', q(SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND state <> 'idle')) }

# Begins a transaction that has read on the replica.
sub begin
{
    my ($w, $begin) = @_;
    poll_until(sub { at(run($w, 'ROLLBACK', $begin // 'BEGIN READ ONLY')) == $replica });
    return $w;
}

subtest 'now() is the time of BEGIN' => sub {
    for my $level (qw(eventual session acknowledged bounded global)) {
        my $w     = run(begin(run($t->wire, "SET tanist.consistency = $level")), 'COMMIT', 'BEGIN READ ONLY');
        my $later = $writer->value('INSERT INTO t VALUES (1) RETURNING now()');
        run($w, $COUNT, 'SELECT pg_sleep(0), random(), clock_timestamp()', 'SHOW timezone');
        my $now = $w->extended('SELECT $1::timestamptz', 'now')->{rows}[0][0];
        is($writer->value("SELECT '$now'::timestamptz <= '$later'"), 't', $level);
        is($w->value("SELECT $_"), $now, $_) for 'now()', 'CURRENT_TIMESTAMP', q('now'::timestamptz), 'began()';
        is(at($w), $replica, 'the next read is lent again');
        is(run($w, 'COMMIT')->value('SHOW tanist.node'), 'pg2', 'tanist.node names its replica');
        $w->terminate;
    }
    my $w = run(begin($t->wire), 'COMMIT');
    my ($port, $read_at) = @{ batch($w, unnamed('BEGIN READ ONLY'), unnamed('SELECT /* tanist: replica */ here(), clock_timestamp()'))->{rows}[0] };
    is($port, $replica, 'a read in one batch with the BEGIN is lent');
    is($w->value("SELECT now() <= '$read_at'"), 't', 'after the BEGIN');
    eventually_ok(\&replica_is_idle, 'the replica holds nothing');
    $w->terminate;
};

subtest 'nothing is refused' => sub {
    my $w = $t->wire;
    my %next_read = (
        (map { $_ => $replica } 'SHOW work_mem', 'SHOW port', 'SELECT total()', 'TABLE cache', 'DECLARE c CURSOR FOR TABLE t', 'SAVEPOINT a',
            'SELECT announce()'),
        (map { $_ => $primary } q(SET work_mem = '7MB'), 'RESET work_mem', q(SELECT set_tenant('a')), q(SELECT set_config('role', (SELECT 'app'), true)),
            'SELECT pg_advisory_xact_lock(1)', 'LOCK t IN SHARE MODE'));
    for my $text (sort keys %next_read) {
        my $now = begin($w)->value('SELECT now()');
        is(run($w, $text)->value('SELECT now()'), $now, $text);
        is(at($w), $next_read{$text}, 'and the node of the next read');
    }
    run(begin($w), q(SET work_mem = '9MB'), 'COMMIT AND CHAIN', 'SELECT total()', 'COMMIT');
    is($w->value('SHOW work_mem'), '9MB', 'a SET outlasts a chain');
};

subtest 'a read that finds no fresh replica' => sub {
    my $w   = run(begin($t->wire), q(SET LOCAL timezone = 'Asia/Tokyo'));
    my $now = $w->value('SELECT now()');
    configure('routing', freshness_wait => '1ms');
    $c->pause_replay('pg2');
    my $rows = $writer->value("INSERT INTO t VALUES (1) RETURNING ($COUNT) + 1");
    is_deeply($w->query('SELECT here(), count(*) FROM t')->{rows}, [ [ $primary, $rows ] ], 'runs on the primary');
    $c->resume_replay('pg2');
    configure('routing', freshness_wait => '30s');
    is_deeply($w->query(q(SELECT here(), count(*), timestamptz '2000-01-01Z' FROM t))->{rows}, [ [ $replica, $rows, '2000-01-01 09:00:00+09' ] ],
        'and the next one is lent');
    is($w->value('SELECT now()'), $now, 'now() has stayed');
    $w->terminate;
};

subtest 'an error fails the transaction on the primary' => sub {
    my $w    = run(begin($t->wire), 'SAVEPOINT a');
    my $slow = Wire::message('Q', Wire::cstr('SELECT /* tanist: replica */ pg_sleep(600) FROM ten'));
    my %ways = (
        '22012 at once'         => sub { $w->query('SELECT 1 / (a - 1) FROM ten') },
        '22012 after many rows' => sub { $w->query(q(SELECT repeat('x', 100000), 1 / (a - 10) FROM ten)) },
        '57014 by a cancel'     => sub { $w->send_raw($slow); sleeps(); $w->cancel; $w->result },
        '57014 by a timeout'    => sub { run($w, 'SET LOCAL statement_timeout = 200')->send_raw($slow); $w->result },
        '57014 with a row limit' => sub { batch(run($w, 'SET LOCAL statement_timeout = 200'), unnamed('SELECT /* tanist: replica */ pg_sleep(600)', 1)) });
    for my $way (sort keys %ways) {
        is(sqlstate($ways{$way}->()) . $w->{status}, substr($way, 0, 5) . 'E', $way);
        is(sqlstate($w->query($COUNT)), '25P02', 'it stays failed');
        is(at(run($w, 'ROLLBACK TO a')), $replica, 'up to its savepoint');
    }
    $w->terminate;
};

subtest 'local settings go along' => sub {
    my $w    = $t->wire;
    my $read = q(SELECT here(), current_user, (SELECT string_agg(column1, ',') FROM tenants));
    my %ways = (
        'SET LOCAL'     => sub { run($w, q(SET LOCAL app.tenant = 'b'; SET LOCAL ROLE tenant)) },
        'several calls' => sub { $w->extended(q(SELECT set_config($1, $2, true), set_config('role', $3, true)), 'app.tenant', 'b', 'tenant') },
        'a joined name' => sub { $w->extended(q(SELECT set_config('app.' || $1, $2, true), set_config('role', 'tenant', true)), 'tenant', 'b') },
        'names in JSON' => sub { $w->extended('SELECT set_config(el->>0, el->>1, true) FROM json_array_elements($1::json) el', '[["app.tenant","b"],["role","tenant"]]') },
        'a row limit'   => sub { batch($w, unnamed(q(SELECT set_config('app.tenant', 'b', true), set_config('role', 'tenant', true)), 1)) },
        'a savepoint'   => sub { run($w, 'SET LOCAL ROLE tenant', q(SET LOCAL app.tenant = 'b'), 'SAVEPOINT a', q(SET LOCAL app.tenant = 'a'), 'ROLLBACK TO a') });
    for my $way (sort keys %ways) {
        begin($w);
        $ways{$way}->();
        is_deeply($w->$_($read)->{rows}, [ [ $replica, 'tenant', 'b' ] ], "$way, $_") for qw(query extended);
        is_deeply(run($w, 'COMMIT')->query($read)->{rows}, [ [ $replica, 'app', undef ] ], 'and they end with it');
    }
};

subtest 'a read gets the present settings, not their history' => sub {
    my $w = begin($t->wire);
    my $read = q(SELECT here(), current_setting('app.tenant', true));
    run($w, "SAVEPOINT a; SET LOCAL app.tenant = $_; RELEASE a") for 1 .. 500;
    is_deeply($w->query($read)->{rows}, [ [ $replica, 500 ] ], 'after many savepoints');
    $w->terminate;
    $w = run(begin($t->wire), 'SAVEPOINT a', 'SET LOCAL app.tenant = 1', 'ROLLBACK TO a');
    is_deeply($w->query($read)->{rows}, [ [ $replica, '' ] ], 'a rollback leaves the name of a custom setting');
    $w->terminate;
};

subtest 'a busy transaction does not look idle' => sub {
    my $w = begin(run($t->wire, 'SET application_name = busy'));
    my $renewed = q(SELECT least(state_change, query_start) > xact_start + '0.9 s' FROM pg_stat_activity WHERE application_name = 'busy' AND state ~ 'transaction');
    eventually_ok(sub { at($w) == $replica && $c->sql('pg1', $renewed) eq 't' }, 'the times in pg_stat_activity advance');
    $w->terminate;
};

sub answers { my ($w, @batches) = @_; return [ map { @{ batch($w, $_) }{qw(types rows names tags status)} } @batches ] }

subtest 'a row limit' => sub {
    my $direct = Wire->connect(port => $primary, database => 'app', user => 'app', password => 'app-secret');
    my $w      = $t->wire;
    my $kind   = 0;
    for my $portal ('', 'p') {
        for my $case ([ 3, 5, 'pg2' ], [ 3, 3, 'pg2' ], [ 0, 1, 'pg2' ], [ 10, 3, 'pg1' ]) {
            my ($rows, $limit, $node) = @$case;
            my $open = Wire::parse('', 'SELECT a AS kind' . ++$kind . ' FROM ten WHERE a <= $1 ORDER BY a') . Wire::bind($portal, '', $rows);
            my @more = (Wire::describe('P', $portal), Wire::execute($portal, 4), Wire::execute($portal), $portal ? Wire::bind($portal, '', 1) : ());
            run($_, 'ROLLBACK', 'BEGIN READ ONLY') for $w, $direct;
            is_deeply(batch($w, $open, Wire::execute($portal, $limit)), batch($direct, $open, Wire::execute($portal, $limit)),
                "$rows rows, a limit of $limit, portal '$portal'");
            is($w->value('SHOW tanist.node'), $node, "on $node") if $portal;
            is_deeply(answers($w, @more), answers($direct, @more), 'the portal can be described and executed');
        }
    }
    my $fetch = sub { Wire::parse('', 'SELECT here() FROM ten LIMIT 2') . Wire::bind($_[0], '') . Wire::execute($_[0], 50) };
    run($w, 'ROLLBACK', 'BEGIN READ ONLY');
    batch($w, $fetch->('C_1'));
    my $r = batch($w, Wire::close_message('P', 'C_1'), $fetch->('C_2'));
    is_deeply([ $r->{types}, $r->{rows}[0][0] ], [ '312DDCZ', $replica ], 'a read behind the Close of the last portal is lent, as pgJDBC sends it');
    is(sqlstate(batch($w, Wire::execute('C_1'))), '34000', 'which is gone');
    $_->terminate for $w, $direct;
};

subtest 'connections' => sub {
    configure('pool *', pool_size => 1, reserve_pool_size => 0);
    $t->console('RECONNECT');
    my @open = map { begin($t->wire) } 1 .. 5;
    is(sqlstate($writer->query('INSERT INTO t VALUES (1)')), 'none', 'long transactions take no place in pool_size');
    is(sqlstate($_->query('SELECT now()')), 'none', 'and each has its now()') for @open;
    $_->terminate for @open;

    $t->set('pool *', pool_size => undef, reserve_pool_size => undef);
    configure('tanist', max_db_connections => 3);
    $t->console('RECONNECT');
    @open = map { run($t->wire, 'BEGIN READ ONLY', $COUNT) } 1 .. 8;
    is(sqlstate($writer->query('INSERT INTO t VALUES (1)')), 'none', 'more of them than max_db_connections block no write');
    is(sqlstate($_->query("$COUNT; COMMIT")), 'none', 'and go on') for @open;
    $_->terminate for @open;
    configure('tanist', max_db_connections => undef);
};

subtest 'advice' => sub {
    run($writer, 'BEGIN', 'SELECT 1 AS before', 'DELETE FROM t', 'SELECT 1 AS after', 'COMMIT');
    my %advice = map { $_->{statement} => $_->{primary_advice} } $t->console('SHOW STATEMENTS');
    like($advice{'SELECT ? AS before'}, qr/transaction_reads = replica.*can change answers/, 'for a read before the first write');
    unlike($advice{'SELECT ? AS after'}, qr/transaction_reads|^$/, 'not for one after it');
};

subtest 'another role has another default isolation' => sub {
    $c->sql('pg1', q(ALTER ROLE u0 SET default_transaction_isolation = 'repeatable read'));
    my ($w, $lasting) = (begin($t->wire), run($t->wire('app', user => 'u0'), 'BEGIN READ ONLY'));
    my $before = $lasting->value($COUNT);
    run($writer, 'INSERT INTO t VALUES (1)');
    is_deeply($w->query('SELECT here(), count(*) FROM t')->{rows}, [ [ $replica, $before + 1 ] ], 'each read is fresh all the same');
    eventually_ok(\&replica_is_idle, 'and is lent');
    is($lasting->value($COUNT), $before, 'that role keeps its snapshot');
    $_->terminate for $w, $lasting;
    $c->sql('pg1', 'ALTER ROLE u0 RESET ALL');
};

sub ending { my ($w) = @_; my $m = $w->read_message; return $m && $m->[1] =~ /\0C(\w+)/ ? $1 : 'none' }

subtest 'time limits of the session' => sub {
    my @exempt = map { run($t->wire('app', user => 'u1'), @$_) } [ "SET $IDLE = 0", 'BEGIN' ], ["BEGIN; SET LOCAL $IDLE = 0"];
    my %idle = (
        'SET'       => run($t->wire, "SET $IDLE = '0.3s'", 'BEGIN'),
        'SET LOCAL' => run($t->wire, 'BEGIN READ ONLY', $COUNT, "SET LOCAL $IDLE = 300"),
        'options'   => run($t->wire('app', parameters => { options => "-c $IDLE=300" }), 'BEGIN READ ONLY'),
        'role'      => run($t->wire('app', user => 'u1'), 'BEGIN'));
    is(ending($idle{$_}), '25P03', $_) for sort keys %idle;
    is($_->query('COMMIT')->{error}, undef, 'a session may turn its default off') for @exempt;
    is(ending(run($t->wire, 'SET transaction_timeout = 500', 'BEGIN')), '25P04', 'transaction_timeout') if $c->version >= 17;

    my $w = run(begin($t->wire), 'COMMIT', "SET $IDLE = 1000");
    $w->send_raw(join '', map { Wire::message('Q', Wire::cstr($_)) } 'BEGIN READ ONLY', 'SELECT /* tanist: replica */ here(), pg_sleep(1.5)', 'SELECT now()', $COUNT);
    is_deeply([ map { $_->{error} // $_->{status} } map { $w->result } 1 .. 4 ], [ ('T') x 4 ], 'a long lent read is no idle time');
    is(ending($w), '25P03', 'the time after one is');
};

subtest 'the backend on the primary ends' => sub {
    my $w = begin(run($t->wire, 'SET application_name = victim'));
    $w->send_message('Q', Wire::cstr('SELECT /* tanist: replica */ pg_sleep(600)'));
    sleeps();
    $c->sql('pg1', q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'victim' AND state ~ 'transaction'));
    is(sqlstate($w->result), '57P01', 'pg_terminate_backend() ends the session during a lent read');

    # Without a quorum, reads at the default scope would wait for the primary.
    configure(routing => consistency_scope => 'local');
    my ($plain, $local, $locked) = map { begin($t->wire) } 1 .. 3;
    run($local,  q(SET LOCAL timezone = 'Asia/Tokyo'), 'SAVEPOINT a');
    run($locked, 'SELECT pg_advisory_xact_lock(1)');
    my $mark = $t->log_offset;
    $c->stop('pg1', 'immediate');
    $t->wait_for_event('node.down', $mark, node => 'pg1');
    is(at($_), $replica, 'without a primary, transactions go on') for $plain, $local;
    is(run($local, 'ROLLBACK TO a')->value(q(SELECT timestamptz '2000-01-01Z')), '2000-01-01 09:00:00+09', 'with their settings and savepoints');
    is_deeply($local->query('COMMIT')->{tags}, ['COMMIT'], 'and commit');
    is(sqlstate($locked->query($COUNT)), '40001', 'but not one that has lost a lock');
    is(sqlstate($plain->query('SELECT now()')), '40001', 'and none gets a later now()');
    is(at(run($plain, 'ROLLBACK', 'BEGIN READ ONLY')), $replica, 'new ones begin');
    is(scalar @{ batch(run($plain, 'COMMIT', 'BEGIN READ ONLY', 'SELECT now()'), unnamed('TABLE ten', 3))->{rows} }, 3, 'also with now() first, and a cursor');
    $_->terminate for $plain, $local, $locked, $writer;
};

$t->stop;
done_testing;
