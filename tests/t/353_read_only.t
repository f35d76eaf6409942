# A READ ONLY transaction keeps its replica and its now(), and the session's time limits hold wherever a transaction is.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

my $IDLE = 'idle_in_transaction_session_timeout';
my $c    = TanistCluster->new(replicas => 1);
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
CREATE TABLE locked (a int);
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE FUNCTION began() RETURNS timestamptz LANGUAGE plpgsql AS 'BEGIN RETURN now(); END';
CREATE FUNCTION total() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM t';
CREATE FUNCTION announce() RETURNS void LANGUAGE sql AS 'NOTIFY news';
CREATE FUNCTION dynamic() RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT 1'; END$$;
GRANT CREATE ON SCHEMA public TO app;
DO $$ BEGIN FOR i IN 0..7 LOOP EXECUTE format('CREATE ROLE u%s LOGIN PASSWORD ''u%s-secret''', i, i); END LOOP; END $$;
ALTER ROLE u6 SET idle_in_transaction_session_timeout = '300ms';
GRANT ALL ON t, locked TO PUBLIC;
SQL
$c->wait_catchup;
# The test pauses replay, and decides itself when a wait ends.
my $t = Tanist->new(cluster => $c, settings => { routing => { read_only_wait => '1h', max_lag => 'off', freshness_wait => '30s' } });
$t->start;
my $replica = $c->node('pg2')->port;
my $writer  = $t->wire;
my $COUNT   = 'SELECT count(*) FROM t';

sub run { my ($w, @texts) = @_; $w->value($_) for @texts; return $w }
sub unnamed { my ($sql) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('') }
sub configure { my (@setting) = @_; $t->set(@setting); $t->reload; return }

# Begins a transaction on the replica, and returns the time of its first query.
sub begin
{
    my ($w, $begin) = @_;
    my $row;
    poll_until(
        sub {
            $row = run($w, 'ROLLBACK', $begin // 'BEGIN READ ONLY')->query('SELECT here(), statement_timestamp(), count(*) FROM t')->{rows}[0];
            $row->[0] == $replica;
        }) or die "no transaction begins on the replica\n";
    return $row->[1];
}

# Commits a row that the replica lacks, and returns the number of rows.
sub outdate
{
    $c->pause_replay('pg2');
    return $writer->value("INSERT INTO t VALUES (1) RETURNING ($COUNT) + 1");
}

sub send_and_wait
{
    my ($w, $bytes) = @_;
    $w->send_raw($bytes);
    return ok(poll_until(sub { grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') }), 'the read waits');
}

# Runs a query that ends with a Flush, so that its batch stays open.
sub open_batch { my ($w) = @_; $w->send_raw(unnamed('SELECT 1') . Wire::flush()); $w->read_until('C'); return }

subtest 'one now()' => sub {
    for my $level (qw(eventual session acknowledged bounded global)) {
        my $w     = run($t->wire, "SET tanist.consistency = $level");
        my $first = begin($w);
        run($writer, 'INSERT INTO t VALUES (1)');
        run($w, $COUNT, 'SELECT pg_sleep(0), random(), clock_timestamp()', 'SHOW timezone');
        my $now = $w->extended('SELECT $1::timestamptz', 'now')->{rows}[0][0];
        is($writer->value("SELECT '$now'::timestamptz <= '$first'"), 't', "$level: not later than the first query");
        is($w->value("SELECT $_"), $now, $_) for 'now()', 'CURRENT_TIMESTAMP', q('now'::timestamptz), 'began()';
        is($w->value('SELECT here()'), $replica, 'on the replica');
        run($w, 'COMMIT')->terminate;
    }
};

subtest 'ordinary statements are not refused' => sub {
    my $w = $t->wire;
    my @ordinary = ('SHOW work_mem', q(SET work_mem = '7MB'), 'SELECT total()', q(SELECT current_setting('server_version_num')),
        q(SELECT set_config('app.a', (SELECT 'b'), true)), 'DECLARE c CURSOR FOR TABLE t; FETCH c', 'RESET work_mem');
    for my $ddl ('SELECT 1', 'CREATE OR REPLACE VIEW v AS TABLE locked') {
        for my $text (@ordinary) {
            my $first = begin($w);
            run($writer, $ddl, 'INSERT INTO t VALUES (1)');
            is_deeply(run($w, $text)->query("SELECT now() <= '$first', total()")->{rows}, [ [ 't', $writer->value($COUNT) ] ], "$text, beside $ddl");
        }
    }
    for my $text ('SELECT announce()', 'SELECT dynamic()', 'SHOW port') {
        begin($w);
        isnt(run($w, $text)->value('SELECT here()'), $replica, "$text moves the transaction");
    }
    begin($w);
    run($w, q(SET work_mem = '9MB'), 'COMMIT AND CHAIN', 'SELECT total()', 'COMMIT');
    is($w->value('SHOW work_mem'), '9MB', 'a SET outlasts a chain');
};

subtest 'a later read waits for the replica' => sub {
    for my $setting ('consistency = acknowledged', 'consistency = global', 'route = replica') {
        for my $amid (0, 1) {
            my $w     = run($t->wire, "SET tanist.$setting");
            my $first = begin($w);
            open_batch($w) if $amid;
            my $rows = outdate();
            send_and_wait($w, unnamed($COUNT) . Wire::sync());
            $c->resume_replay('pg2');
            is($w->result->{rows}[0][0], $rows, "$setting, behind a Flush $amid: it sees the commit");
            is($w->value("SELECT now() <= '$first'"), 't', 'and keeps its now()');
            run($w, 'COMMIT')->terminate;
        }
    }
};

subtest 'the end of a wait' => sub {
    my ($w, $amid, $gone) = map { $t->wire } 1 .. 3;
    begin($_) for $w, $amid, $gone;
    run($w, 'SAVEPOINT a');
    open_batch($amid);
    my $rows = outdate();
    for my $l ($w, $amid) {
        send_and_wait($l, unnamed($COUNT) . Wire::sync());
        $l->cancel;
        is($l->result->{error}{C}, '57014', 'a cancel request');
        is($l->{status},           'E',     'fails the transaction');
    }
    send_and_wait($gone, unnamed($COUNT) . Wire::sync());
    $gone->terminate;
    configure('routing', read_only_wait => '50ms', freshness_wait => '1ms');
    configure('failover', client_hold => '200ms');
    like(run($w, 'ROLLBACK TO a')->query('SELECT now(), count(*) FROM t')->{error}{M}, qr/not replayed in time/, 'client_hold, for a read that cannot move');
    is(run($w, 'ROLLBACK TO a')->value($COUNT), $rows, 'read_only_wait, for one that can');
    run($_, 'ROLLBACK')->terminate for $w, $amid;
    $c->resume_replay('pg2');
    configure('routing', read_only_wait => '1h', freshness_wait => '30s');
    configure('failover', client_hold => undef);
};

subtest 'no later now() after a move' => sub {
    my $move = 'SELECT pg_advisory_xact_lock(1)';
    my @asks = (
        sub { run($_[0], $move)->query('SELECT now()') },
        sub { run($_[0], $move)->query('SELECT began()') },
        sub { run($_[0], $move)->extended('SELECT $1::timestamptz', 'now') },
        sub { open_batch(run($_[0], $move)); $_[0]->extended('SELECT now()') },
        sub { $_[0]->query("$move, now()") });
    for my $i (0 .. $#asks) {
        my $w = $t->wire('app', user => "u$i");
        begin($w);
        is($asks[$i]->($w)->{error}{C}, '40001', "way $i is refused");
        is($asks[$i]->(run($w, 'ROLLBACK', 'BEGIN READ ONLY', $COUNT))->{error}, undef, 'and its retry succeeds');
        run($w, 'COMMIT')->terminate;
    }
    my $w = $t->wire;
    begin($w);
    run($w, $move);
    is($writer->query('BEGIN; LOCK t NOWAIT')->{error}{C}, '55P03', 'the lock on its table has moved along');
    run($writer, 'ROLLBACK');
    is(run($w, 'COMMIT AND CHAIN')->query('SELECT now()')->{error}, undef, 'the next transaction has its own now()');
    run($w, 'COMMIT')->terminate;
};

subtest 'lock_timeout' => sub {
    my $w = $t->wire;
    begin($w);
    run($writer, 'BEGIN', 'LOCK locked', 'SELECT pg_current_xact_id()');
    $c->sql('pg1', 'INSERT INTO t VALUES (1)', 'app');
    $c->wait_catchup;
    is(run($w, q(SET LOCAL lock_timeout = '50ms'))->query('TABLE locked')->{error}{C}, '55P03', 'ends a read on the replica');
    run($_, 'ROLLBACK') for $w, $writer;
};

subtest 'advice' => sub {
    run($writer, 'BEGIN', 'SELECT 1 AS before', 'DELETE FROM t', 'SELECT 1 AS after', 'COMMIT');
    my %advice = map { $_->{statement} => $_->{primary_advice} } $t->console('SHOW STATEMENTS');
    like($advice{'SELECT ? AS before'}, qr/transaction_reads = replica.*can change answers/, 'for a read before the first write');
    unlike($advice{'SELECT ? AS after'}, qr/transaction_reads|^$/, 'not for one after it');
};

subtest 'another role has another default isolation' => sub {
    $c->sql('pg1', q(ALTER ROLE u0 SET default_transaction_isolation = 'repeatable read'));
    run($writer, 'CREATE OR REPLACE VIEW v AS TABLE locked');
    my $w = $t->wire;
    begin($w);
    my $rows = outdate();
    send_and_wait($w, unnamed($COUNT) . Wire::sync());
    $c->resume_replay('pg2');
    is($w->result->{rows}[0][0], $rows, 'each read is fresh all the same');
    run($w, 'COMMIT');
    $c->sql('pg1', 'ALTER ROLE u0 RESET ALL');
    run($writer, 'CREATE OR REPLACE VIEW v AS TABLE locked');
};

sub ending { my ($w) = @_; my $m = $w->read_message; return $m && $m->[1] =~ /\0C(\w+)/ ? $1 : 'none' }

subtest 'time limits of the session' => sub {
    my @exempt = map { run($t->wire('app', user => 'u6'), @$_) } [ "SET $IDLE = 0", 'BEGIN' ], ["BEGIN; SET LOCAL $IDLE = 0"];
    my %idle = (
        'SET'       => run($t->wire, "SET $IDLE = '0.3s'", 'BEGIN'),
        'SET LOCAL' => run($t->wire, 'BEGIN READ ONLY', $COUNT, "SET LOCAL $IDLE = 300"),
        'options'   => run($t->wire('app', parameters => { options => "-c $IDLE=300" }), 'BEGIN READ ONLY'),
        'role'      => run($t->wire('app', user => 'u6'), 'BEGIN'));
    is(ending($idle{$_}), '25P03', $_) for sort keys %idle;
    is($_->query('COMMIT')->{error}, undef, 'a session may turn its default off') for @exempt;
    is(ending(run($t->wire, 'SET transaction_timeout = 500', 'BEGIN')), '25P04', 'transaction_timeout') if $c->version >= 17;

    # Only with this setting does an idle transaction give its replica connection back, after a second.
    configure('routing', transaction_reads => 'replica');
    my $released = run($t->wire, "SET $IDLE = 1500");
    begin($released, 'BEGIN');
    $c->sql('pg1', "ALTER SYSTEM SET $IDLE = 1000; SELECT pg_reload_conf()");
    poll_until(sub { $c->sql('pg1', "SHOW $IDLE") eq '1s' });
    my $w = $t->wire('app', user => 'u7');
    begin($w);
    is(ending($w),        '25P03', "the primary's configuration, on the replica");
    is(ending($released), '25P03', 'without a replica connection');
};

$t->stop;
done_testing;
