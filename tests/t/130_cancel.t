# Cancel requests: they reach the query they are meant for, or nobody.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app; GRANT CREATE ON SCHEMA public TO app', 'app');
my $t = Tanist->new(
    cluster  => $c,
    settings => { tanist => { workers => 3 }, 'pool *' => { pool_size => 2, reserve_pool_timeout => 0 }, routing => { max_lag => 'off', freshness_wait => '20s' } });
$t->start;

sub send_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)) }
# Sleeps on the primary, where it can be seen; $tag tells sleepers apart.
sub sleeper { my ($tag) = @_; return "/* $tag */ INSERT INTO t SELECT 1 FROM (SELECT pg_sleep(600)) s" }

sub sleeps
{
    my ($tag) = @_;
    return $c->poll_sql('pg1', "SELECT count(*) = 1 FROM pg_stat_activity WHERE query LIKE '%/* $tag */%' AND wait_event = 'PgSleep'");
}

# ---- One ----

my $w = $t->wire;
$t->wait_current;
ok($w->{backend_pid} > 0 && $w->{backend_pid} < 2**31, 'a pid that every driver takes for one');
isnt($w->{secret}, "\0\0\0\0", 'and a secret');
send_query($w, sleeper('one'));
ok(sleeps('one'), 'a query sleeps');
ok($w->cancel, 'the cancel connection is closed without an answer');
my $r = $w->result;
is($r->{error}{C}, '57014', 'the query was cancelled');
is($r->{status}, 'I', 'and the session goes on');
is($w->value('SELECT 1'), '1', 'with its next query');
$w->send_raw(Wire::parse('', sleeper('ext')) . Wire::bind('', '') . Wire::execute('') . Wire::sync());
ok(sleeps('ext'), 'a sleeping query of the extended protocol');
$w->cancel;
is($w->result->{error}{C}, '57014', 'was cancelled');
$w->query('BEGIN');
send_query($w, sleeper('tx'));
ok(sleeps('tx'), 'in a transaction');
$w->cancel;
is($w->result->{error}{C}, '57014', 'was cancelled');
is($w->{status}, 'E', 'and the transaction has failed');
$w->query('ROLLBACK');
# On a replica.
my $reader = $t->wire;
$reader->value('SELECT 1');
ok(poll_until(sub { my ($n) = grep { $_->{node} eq 'pg2' } $t->console('SHOW NODES'); $n->{reads} > 0 || !$reader->query('SELECT 1') }), 'reads go to the replica');
send_query($reader, 'SELECT pg_sleep(600)');
ok($c->poll_sql('pg2', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep')), 'a read sleeps there');
$reader->cancel;
is($reader->result->{error}{C}, '57014', 'and is cancelled there');
$reader->terminate;
# COPY.
$w->query('COPY t FROM STDIN');
$w->cancel;
$w->send_message('d', "5\n");
$w->send_message('c', '');
ok($w->result->{status} eq 'I', 'a COPY that was cancelled ends, one way or the other');

# ---- Keys that are not right ----

send_query($w, sleeper('keep'));
ok(sleeps('keep'), 'a query sleeps');
my $other = $t->wire;
$other->cancel(pid => $w->{backend_pid}, secret => "\0\0\0\0");
$other->cancel(pid => $w->{backend_pid}, secret => $w->{secret} ^ pack 'N', 1 << 8 * $_) for 0 .. 3;
$other->cancel(pid => $w->{backend_pid} + 1, secret => $w->{secret});
$other->cancel(pid => 0xffffffff, secret => $w->{secret});
$other->cancel(pid => 0, secret => $w->{secret});
$other->cancel(secret => $w->{secret});
$other->cancel(pid => $w->{backend_pid});
my $long = Wire->open($t->host, $t->port);
$long->send_raw(Wire::request(Wire::CANCEL_REQUEST, pack('N', $w->{backend_pid}) . $w->{secret} x 8));
ok($long->closed_in(30), 'a key of protocol 3.2 is taken, and is nobody\'s');
# The real pid of the server is not a key either.
my $pid = $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE query LIKE '%/* keep */%' AND wait_event = 'PgSleep'));
$other->cancel(pid => $pid, secret => $w->{secret});
is($other->value('SELECT 1'), '1', 'the other session works');
ok(sleeps('keep'), 'wrong keys do nothing');
$w->cancel;
is($w->result->{error}{C}, '57014', 'the right one does');
$other->cancel;
is($other->value('SELECT 5'), '5', 'a cancel of an idle session does nothing');

# ---- While it waits ----

my @hold = map { my $h = $t->wire; $h->query('BEGIN'); $h->query('INSERT INTO t VALUES (0)'); $h } 1 .. 2;
send_query($w, 'INSERT INTO t VALUES (99)');
ok(poll_until(sub { grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') }), 'a query waits for a server');
$w->cancel;
$r = $w->result;
is($r->{error}{C}, '57014', 'cancelled while it waits');
is($r->{status}, 'I', 'the session is idle');
$w->send_raw(Wire::parse('', 'INSERT INTO t VALUES (99)') . Wire::bind('', '') . Wire::execute('') . Wire::sync());
ok(poll_until(sub { grep { $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') }), 'one of the extended protocol waits');
$w->cancel;
$r = $w->result;
is($r->{types}, 'EZ', 'cancelled, one error and one ReadyForQuery');
$_->query('ROLLBACK') for @hold;
is($w->value('SELECT 1'), '1', 'its next query is served');
is($c->sql('pg1', 'SELECT count(*) FROM t WHERE a = 99', 'app'), '0', 'what was cancelled did not run');

# ---- The holders keep their transactions ----

$hold[0]->query('BEGIN; INSERT INTO t VALUES (7)');
$hold[0]->cancel;
is($hold[0]->query('INSERT INTO t VALUES (7)')->{tags}[0], 'INSERT 0 1', 'a cancel between two statements of a transaction hits neither');
is($hold[0]->query('COMMIT')->{tags}[0], 'COMMIT', 'and it commits');

# ---- A request behind a cancel that is still on its way ----

# The stopped postmaster keeps the cancel on its way while the query ends by itself.
my $gate = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret', database => 'app');
my ($postmaster) = $c->pids('pg1');
$gate->value('BEGIN; LOCK t');
$w->value('BEGIN');
send_query($w, 'INSERT INTO t VALUES (8)');
$c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE query LIKE '%VALUES (8)%' AND wait_event_type = 'Lock'));
TestEnv::suspend($postmaster);
$w->cancel;
$gate->value('ROLLBACK');
is($w->result->{tags}[0], 'INSERT 0 1', 'a query ends before its cancel arrives');
send_query($w, 'COMMIT');
$t->console('SHOW CLIENTS');    # Each worker answers this after it has read what its clients sent.
kill CONT => $postmaster;
is($w->result->{tags}[0], 'COMMIT', 'the next request runs when the cancel is over, and is not hit');
$gate->terminate;

# ---- While the server is given the session's settings ----

# One server is left, and it changes hands. It is new and has never called set_config(), so a lock on pg_proc stops it there.
$hold[0]->query('BEGIN; INSERT INTO t VALUES (7)');
my $tuned = $t->wire;
$tuned->query("SET work_mem = '5MB'");
$t->console('RECONNECT');
$other->query('INSERT INTO t VALUES (7)');
my $locker = Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app');
$locker->query('BEGIN; LOCK pg_proc');
send_query($tuned, sleeper('tuned'));
my $blocked = q(SELECT count(*) FROM pg_stat_activity WHERE query LIKE '%set_config%work_mem%' AND wait_event_type = 'Lock');
ok($c->poll_sql('pg1', $blocked, 1), 'the settings are on their way, and the query behind them');
$tuned->cancel;
$c->poll_sql('pg1', $blocked, 0);
ok(poll_until(sub { !grep { $_->{sv_active_cancel} } $t->console('SHOW POOLS') }), 'no cancel is on its way');
$locker->terminate;
$r = $tuned->result;
is("$r->{error}{S} $r->{error}{C}", 'ERROR 57014', 'the cancel hits the query');
is($tuned->value('SHOW work_mem'), '5MB', 'and the session goes on with its settings');
$tuned->terminate;
$hold[0]->query('ROLLBACK');

# ---- Races: the canceller and the end of the query; other sessions use the same two servers ----

my @bystanders = map { $t->wire } 1 .. 4;
my ($cancelled, $done, $wrong, $hurt) = (0, 0, 0, 0);
for my $round (1 .. 50) {
    # Behind DDL the server is asked what each transaction has changed: a late signal may hit that.
    $other->query('CREATE OR REPLACE VIEW v AS SELECT 1') if $round % 10 == 1;
    send_query($_, 'INSERT INTO t SELECT 1 FROM (SELECT pg_sleep(0.002)) s') for @bystanders;
    send_query($w, 'INSERT INTO t SELECT 2 FROM (SELECT pg_sleep(0.003)) s');
    # Sooner or later in the life of the query, by round.
    select undef, undef, undef, 0.0002 * $round;
    $w->cancel;
    my $r = $w->result;
    if ($r->{closed}) { $wrong++ }
    elsif (!$r->{error}) { $done++ }
    elsif ($r->{error}{C} eq '57014') { $cancelled++ }
    else { $wrong++ }
    for my $b (@bystanders) {
        my $r = $b->result;
        $hurt++ if $r->{error} || $r->{tags}[0] ne 'INSERT 0 1';
    }
    # What comes next on whatever server is not hit by a late signal.
    for my $b (@bystanders, $w) {
        my $r = $b->query('INSERT INTO t VALUES (3)');
        $hurt++ if $r->{error};
    }
}
is($wrong, 0, "50 rounds: cancelled ($cancelled) or done ($done), nothing else");
is($hurt, 0, 'no query of another session, and no later query of the same one, was hit');
is($c->sql('pg1', 'SELECT count(*) FROM t WHERE a = 2', 'app'), $done, 'what was reported as done is there, what was cancelled is not');
is($c->sql('pg1', 'SELECT count(*) FROM t WHERE a = 1', 'app'), 200, 'all of the others is there');

# psql's own way.
my $quiet = poll_until(sub { !grep { $_->{sv_active} || $_->{sv_active_cancel} || $_->{sv_being_canceled} } grep { $_->{database} eq 'app' } $t->console('SHOW POOLS') });
ok($quiet, 'no server is left with a cancel') or diag(explain([ $t->console('SHOW POOLS') ]));
$_->terminate for @bystanders, @hold, $w, $other;

# ---- pg_cancel_backend() and pg_terminate_backend() with the id from the login ----

$c->sql('pg1', "CREATE ROLE $_ LOGIN PASSWORD '$_-secret'") for qw(stranger colleague signaller chief);
$c->sql('pg1', 'GRANT app TO colleague; GRANT pg_signal_backend TO signaller; ALTER ROLE chief SUPERUSER');
$c->wait_catchup;
sub outcome { my ($result) = @_; return $result->{error} ? $result->{error}{C} : $result->{rows}[0][0] }
sub direct { my ($user) = @_; return Wire->connect(port => $c->node('pg1')->port, database => 'app', user => $user, password => "$user-secret") }

subtest 'a call cancels the query of that session' => sub {
    my ($caller, $target) = map { $t->wire } 1, 2;
    my $pid = $target->{backend_pid};
    $caller->send_raw(Wire::parse('stop', 'SELECT pg_cancel_backend($1)') . Wire::sync());
    $caller->result;
    my $binary = Wire::message('B', "p\0stop\0" . pack('nnnNNn', 1, 1, 1, 4, $pid, 0)) . Wire::execute('p', 1) . Wire::sync();
    my %calls  = (
        simple   => sub { $caller->query("select pg_catalog.pg_cancel_backend($pid);") },
        extended => sub { $caller->extended('SELECT pg_cancel_backend($1)', $pid) },
        prepared => sub { $caller->send_raw($binary); $caller->result });
    for my $begin ('', 'BEGIN', 'BEGIN READ ONLY') {
        $caller->value($begin);
        for my $form (sort keys %calls) {
            send_query($target, sleeper($form));
            sleeps($form);
            is(outcome($calls{$form}->()), 't', "$form call after '$begin'") or $target->cancel;
            is(outcome($target->result), '57014', 'cancels the query');
        }
        $caller->value('COMMIT');
    }
    is_deeply($calls{$_}->()->{names}, ['pg_cancel_backend'], "$_: the column has its name") for qw(simple extended);
    $caller->send_raw(Wire::bind('', '', $pid ^ 2**17) . Wire::execute('') . Wire::sync());
    is(outcome($caller->result), 'f', 'the unnamed statement stays, and is false for an id that no session has');

    my $reader = $t->wire('app', parameters => { 'tanist.route' => 'replica' });
    my $asleep = q(SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep');
    for ([ cancel => '57014' ], [ terminate => '57P01' ]) {
        my ($verb, $code) = @$_;
        send_query($reader, '/* tanist: replica */ SELECT pg_sleep(600)');
        ok($c->poll_sql('pg2', $asleep, '1'), 'a read sleeps on the replica');
        is($caller->value("SELECT pg_${verb}_backend($reader->{backend_pid})"), 't', $verb) or $reader->cancel;
        is(outcome($reader->result), $code, 'ends the read');
        ok($c->poll_sql('pg2', $asleep, '0'), 'also on the replica');
    }
};

subtest 'who may terminate a session' => sub {
    my $attempt = sub {
        my ($connect, $extended, $user, $victim, @before) = @_;
        my ($caller, $target) = map { $connect->($_) } $user, $victim;
        $caller->query($_) for 'BEGIN', @before;
        my $sql    = "SELECT pg_terminate_backend($target->{backend_pid})";
        my $result = $extended ? $caller->extended($sql) : $caller->query($sql);
        $caller->query('ROLLBACK');
        return join ' ', outcome($result), $result->{status}, outcome(outcome($result) eq 't' ? $target->result : $target->query('SELECT 1'));
    };
    for my $case ((map { ([ $_, 'app' ], [ $_, 'chief' ]) } qw(app stranger colleague signaller chief)),
        [ 'chief', 'app', 'SET ROLE stranger' ], [ 'app', 'app', 'SELECT 1/0' ],
        [ 'chief', 'app', 'REVOKE ALL ON FUNCTION pg_terminate_backend FROM PUBLIC', 'SET ROLE app' ])
    {
        my $expected = $attempt->(\&direct, 0, @$case);
        is($attempt->(sub { $t->wire('app', user => shift) }, $_, @$case), $expected, "@$case: $expected") for 0, 1;
    }
};

$t->stop;
done_testing();
