# Where the statements of a transaction run while it only reads: each is as fresh as its session's level demands, local settings
# and savepoints follow it from node to node, and kinds that always write begin on the primary.
# 214_transaction_node.t compares the answers with those of a direct connection.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok);
use Test::More;

local $ENV{TANIST_CHECK_LABELS} = 1;
my $c = TanistCluster->new(replicas => 1, conf => "max_standby_streaming_delay = -1\n");
$c->sql('pg1', <<'SQL', 'app');
CREATE TABLE t (a int);
CREATE TABLE altered (a int);
CREATE ROLE tenant;
GRANT tenant TO app;
GRANT ALL ON t TO PUBLIC;
CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()';
CREATE VIEW began AS SELECT now() AS at;
CREATE VIEW began_nested AS SELECT at FROM began;
CREATE VIEW began_keyword AS SELECT CURRENT_TIMESTAMP AS at;
CREATE VIEW began_cast AS SELECT ('now'::text)::timestamptz AS at;
CREATE VIEW began_range AS SELECT upper(('[2000-01-01,NOW)'::text)::tstzrange) AS at;
CREATE FUNCTION began_at() RETURNS timestamptz LANGUAGE plpgsql STABLE AS 'BEGIN RETURN now(); END';
CREATE TABLE people (age int, born timestamptz DEFAULT now());
CREATE VIEW unknown_age AS SELECT 'unknown' AS word, age::text::int FROM people;
CREATE TABLE tenants (name text);
INSERT INTO tenants VALUES ('a'), ('b');
ALTER TABLE tenants ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON tenants USING (name = current_setting('app.tenant', true));
GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC;
ALTER TABLE altered OWNER TO app;
SQL
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist   => { workers => 1 },
        routing  => { transaction_reads => 'replica', max_lag => 'off', max_lag_bytes => 0, freshness_wait => '30s' },
        failover => { mode => 'manual' },
    });
$t->start;
my %role_at = ($c->node('pg1')->port => 'primary', $c->node('pg2')->port => 'replica');
my $sync    = Wire::sync();
my $HOUR    = q(date_part('hour', timestamptz '2000-01-01Z'));

# The last row of a result has the port of its node first.
sub node_of
{
    my ($result) = @_;
    return $result->{error} ? $result->{error}{M} : $role_at{ $result->{rows}[-1][0] };
}

sub at { my ($w) = @_; return node_of($w->query('SELECT here()')) }

sub run
{
    my ($w, @texts) = @_;
    $w->value($_) for @texts;
    return $w;
}

sub batch { my ($w, @messages) = @_; $w->send_raw(join '', @messages, $sync); return $w->result }
sub unnamed { my ($sql, $limit) = @_; return Wire::parse('', $sql) . Wire::bind('', '') . Wire::execute('', $limit) }

sub freshness_wait
{
    my ($value) = @_;
    $t->set('routing', freshness_wait => $value);
    $t->reload;
    return;
}

my $w      = $t->wire;
my $writer = $t->wire;
eventually_ok(sub { at($w) eq 'replica' }, 'reads go to the replica');

subtest 'BEGIN by the extended protocol' => sub {
    is_deeply($w->extended('BEGIN')->{tags}, ['BEGIN'], 'alone, as psycopg 3 sends it');
    is(node_of($w->extended('SELECT here()')), 'replica', 'the read is on the replica');
    $w->extended('INSERT INTO t VALUES (1)');
    is(at($w), 'primary', 'the write ends that');
    $w->extended('ROLLBACK');

    is(node_of(batch($w, unnamed('BEGIN'), unnamed('SELECT here()'))), 'replica', 'with the first read, as JDBC sends it');
    batch($w, unnamed('COMMIT', 1));
    is($w->value('SHOW tanist.node'), 'pg2', 'a COMMIT with a row limit does not move it');

    $w->extended('BEGIN');
    batch($w, Wire::parse('read', 'SELECT here()'));
    is(node_of(batch($w, Wire::bind('', 'read'), Wire::execute(''))), 'replica', 'the first read is prepared apart');
    $w->extended('COMMIT');

    $w->extended($_) for 'BEGIN', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ';
    is(at($w), 'primary', 'a SET TRANSACTION that follows counts');
    $w->extended('COMMIT');

    batch($w, Wire::parse('begin', 'BEGIN'));
    for my $use (qw(first second)) {
        batch($w, Wire::bind('', 'begin'), Wire::execute(''));
        is(at($w), 'replica', "a named BEGIN, at its $use use");
        run($w, 'COMMIT');
    }
};

subtest 'every read is as fresh as the level demands' => sub {
    for my $level (qw(acknowledged global)) {
        for my $begin ('BEGIN', 'BEGIN READ ONLY') {
            for my $flushes (0, 1) {
                my $name = "$level, $begin" . ($flushes ? ', in one pipeline' : '');
                my $l    = run($t->wire, "SET tanist.consistency = $level");
                freshness_wait('30s');
                eventually_ok(sub { at($l) eq 'replica' }, "$name: the session reads on the replica");
                run($l, $begin, q(SET LOCAL timezone = 'Asia/Tokyo'), 'SAVEPOINT a');
                my $count = "SELECT here(), count(*), $HOUR FROM t";
                my $first = $l->query($count);
                is(node_of($first), 'replica', 'so does its transaction');
                if ($flushes) {
                    $l->send_raw(unnamed($count) . Wire::flush());
                    $l->read_until('C');
                }

                freshness_wait('10ms');
                $c->pause_replay('pg2');
                run($writer, 'INSERT INTO t VALUES (2)');
                my $next = batch($l, unnamed($count));
                is_deeply([ node_of($next), @{ $next->{rows}[0] }[ 1, 2 ] ],
                    [ 'primary', $first->{rows}[0][1] + 1, 9 ],
                    'the next read sees a commit that the replica lacks, under the same settings');
                is($l->query('ROLLBACK TO a')->{error}, undef, 'the savepoint is there');
                run($l, 'COMMIT')->terminate;
                $c->resume_replay('pg2');
            }
        }
    }
    freshness_wait('30s');

    run($w, 'SET tanist.consistency = global', 'BEGIN');
    my $before = $w->value('SELECT count(*) FROM t');
    run($writer, 'INSERT INTO t VALUES (3)');
    my $next = $w->query('SELECT here(), count(*) FROM t');
    is_deeply([ node_of($next), $next->{rows}[0][1] ], [ 'replica', $before + 1 ], 'a replica that keeps up is waited for');
    run($w, 'COMMIT', 'RESET tanist.consistency');
};

subtest 'level acknowledged looks at the tables of each read' => sub {
    my $l = run($t->wire, 'SET tanist.consistency = acknowledged');
    eventually_ok(sub { at($l) eq 'replica' }, 'the session reads on the replica');
    my $snapshot = run($t->wire, 'SET tanist.consistency = acknowledged', 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', q(SET LOCAL work_mem = '7MB'));
    run($l, 'BEGIN', 'SELECT count(*) FROM t');
    freshness_wait('10ms');
    $c->pause_replay('pg2');
    run($writer, 'INSERT INTO t VALUES (4)');
    is(node_of($l->query('SELECT here(), count(*) FROM altered')), 'replica', 'a write to another table does not move it');
    is(node_of($l->query('SELECT here(), count(*) FROM t')), 'primary', 'the read of that table does');
    is(node_of($snapshot->query('SELECT here(), count(*) FROM altered')), 'primary', 'a snapshot that lasts needs all tables');
    run($_, 'COMMIT')->terminate for $l, $snapshot;
    $c->resume_replay('pg2');
    freshness_wait('30s');
};

subtest 'one now()' => sub {
    for my $begin ('BEGIN', 'BEGIN READ ONLY') {
        for my $level (qw(session acknowledged global)) {
            run($w, "SET tanist.consistency = $level", $begin, 'SELECT count(*) FROM t');
            my $now = $w->value('SELECT now()');
            run($w, 'SELECT count(*) FROM t', $begin eq 'BEGIN' ? 'DELETE FROM t WHERE false' : ());
            is($w->value('SELECT now()'), $now, "$begin at $level");
            run($w, 'COMMIT');
        }
    }
    run($w, 'RESET tanist.consistency');

    run($w, q(SELECT '2000-01-01'::timestamptz));
    for my $hidden ('TABLE began', 'TABLE began_nested', 'TABLE began_keyword', 'TABLE began_cast', 'TABLE began_range', 'SELECT began_at()',
        q(SELECT 'now'::timestamptz), q(SELECT E' Now '::text::timestamptz), q(SELECT ($${now}$$::timestamptz[])[1])) {
        my $now = run($w, 'BEGIN')->value($hidden);
        is(run($w, 'DELETE FROM t WHERE false')->value('SELECT now()'), $now, $hidden);
        run($w, 'COMMIT');
    }
    is(node_of(run($w, 'BEGIN')->query('SELECT here(), max(age) FROM people')), 'replica', 'a column "age" and a default show no time');
    is(node_of(run($w, 'COMMIT', 'BEGIN')->query('SELECT here(), count(*) FROM unknown_age')), 'replica', 'nor does a cast beside another word');
    run($w, 'COMMIT');
};

subtest 'local settings' => sub {
    my $read = q(SELECT here(), current_user, current_setting('app.tenant'), (SELECT string_agg(name, ',') FROM tenants));
    my $call = q(SELECT set_config($1, $2, true), set_config('role', $3, true));
    my %ways = (
        'SET LOCAL'    => sub { run($w, q(SET LOCAL app.tenant = 'b'), 'SET LOCAL ROLE tenant') },
        'one text'     => sub { run($w, q(SET LOCAL app.tenant = 'b'; SET LOCAL ROLE tenant)) },
        'set_config()' => sub { run($w, q(SELECT set_config('app.tenant', 'b', true), set_config('role', 'tenant', true))) },
        'parameters'   => sub { $w->extended($call, 'app.tenant', 'b', 'tenant') },
    );
    for my $way (sort keys %ways) {
        for my $begin ('BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY', 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY', 'BEGIN') {
            $w->extended($begin);
            $ways{$way}->();
            my $r = $w->extended($read);
            is_deeply([ node_of($r), @{ $r->{rows}[0] }[ 1 .. 3 ] ], [qw(replica tenant b b)], "$way after $begin");
            $w->extended('COMMIT');
        }
        run($w, 'BEGIN');
        $ways{$way}->();
        run($w, 'DELETE FROM t WHERE false');
        my $r = $w->query($read);
        is_deeply([ node_of($r), @{ $r->{rows}[0] }[ 1, 2 ] ], [qw(primary tenant b)], "$way: they follow a write");
        run($w, 'COMMIT');
        is_deeply([ @{ $w->query($read)->{rows}[0] }[ 1, 2 ] ], [ 'app', '' ], 'and end with the transaction');
    }

    run($w, 'BEGIN', q(SELECT set_config('app.tenant', (SELECT count(*) FROM t)::text, true)));
    is(at($w), 'primary', 'a value that is not constant is computed once, on the primary');
    run($w, 'COMMIT', 'BEGIN', map { "SAVEPOINT s; SET LOCAL app.tenant = '$_" . 'x' x 1000 . q(') } 1 .. 30);
    my $r = $w->query($read);
    is_deeply([ node_of($r), $r->{rows}[0][2] ], [ 'primary', '30' . 'x' x 1000 ], 'more than can be kept moves it there');
    run($w, 'COMMIT');
};

subtest 'kinds that always write' => sub {
    my $first_read = sub {
        my ($sql, @more) = @_;
        my $node = node_of(run($w, 'BEGIN')->query($sql));
        run($w, @more, 'COMMIT');
        return $node;
    };
    my $write = 'DELETE FROM t WHERE false';
    is_deeply([ map { $first_read->("SELECT here(), $_ AS writes", $write) } 1 .. 6 ],
        [ ('replica') x 4, ('primary') x 2 ], 'after four they begin on the primary');
    is($first_read->('SELECT here(), 1 AS reads'), 'replica', 'another kind does not');
    is_deeply([ map { $first_read->("SELECT here(), $_ AS writes") } 1 .. 2 ], [qw(primary replica)], 'one that only reads ends that');
};

subtest 'an idle transaction does not stall the replica' => sub {
    run($w, 'BEGIN', q(SET LOCAL timezone = 'Asia/Tokyo'));
    is(node_of($w->query('SELECT here(), count(*) FROM altered')), 'replica', 'it has read a table there');
    $c->sql('pg1', 'ALTER TABLE altered ADD b int', 'app');
    eventually_ok(sub { $c->sql('pg2', q(SELECT count(*) FROM pg_attribute WHERE attrelid = 'altered'::regclass AND attname = 'b'), 'app') },
        'a change of that table is replayed');
    $t->wait_current;
    my $r = $w->query("SELECT here(), $HOUR");
    is_deeply([ node_of($r), $r->{rows}[0][1] ], [qw(replica 9)], 'the transaction goes on');
    is_deeply($w->query('COMMIT')->{tags}, ['COMMIT'], 'and commits');
};

subtest 'its replica is promoted' => sub {
    is(at(run($w, 'BEGIN')), 'replica', 'a transaction has read');
    $t->console('SWITCHOVER TO pg2');
    is_deeply($w->query('INSERT INTO t VALUES (9)')->{tags}, ['INSERT 0 1'], 'it can write afterwards');
    run($w, 'COMMIT');
    is($c->sql('pg2', 'SELECT count(*) FROM t WHERE a = 9', 'app'), 1, 'on the new primary');
};

subtest 'no replica' => sub {
    $t->set('routing', when_no_replica => 'error');
    $t->reload;
    $c->stop('pg1') if $c->running('pg1');
    eventually_ok(sub { at($w) =~ /no replica may serve/ }, 'when_no_replica = error refuses a read');
    is(run($w, 'BEGIN')->query('SELECT count(*) FROM t')->{error}, undef, 'but not one of a transaction that may write');
    run($w, 'COMMIT');
};

$_->terminate for $w, $writer;
$t->stop;
done_testing;
