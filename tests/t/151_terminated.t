# pg_terminate_backend() ends a session as on one server. The same error from a shutdown, a fence or an idle connection does not.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(eventually_ok poll_until);
use Test::More;

# Sessions that ask for their backend are to stay pooled.
Tanist->always(routing => { stateless_functions => 'pg_backend_pid' });

# The sessions go on after a lost transaction.
Tanist->always(failover => { lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); INSERT INTO t VALUES (0); GRANT ALL ON t TO app', 'app');
$c->sql('pg1', q(CREATE FUNCTION here() RETURNS int LANGUAGE sql STABLE AS 'SELECT inet_server_port()'), 'app');
$c->wait_catchup;
my $t = Tanist->new(
    cluster  => $c,
    settings => {
        tanist   => { workers => 1 },
        routing  => { max_lag => 'off', freshness_wait => '20s', read_functions => 'pg_sleep' },
        failover => { mode    => 'manual' },
    });
$t->start;

sub direct { my ($node, $user) = @_; return Wire->connect(port => $c->node($node)->port, user => $user, password => "$user-secret", database => 'app') }
my %operator = map { $_ => direct($_, 'tanist') } $c->names;
sub send_query { my ($w, $sql) = @_; return $w->send_message('Q', Wire::cstr($sql)) }
sub backend { my ($node, $condition) = @_; return $operator{$node}->value("SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND $condition") }

# Waits for a backend that fits the condition, and terminates it.
sub terminate
{
    my ($node, $condition) = @_;
    my $pid;
    poll_until(sub { $pid = backend($node, $condition) });
    $operator{$node}->value("SELECT pg_terminate_backend($pid)");
    poll_until(sub { !backend($node, "pid = $pid") });
    return;
}

sub is_ended
{
    my ($w, $what) = @_;
    my $r = $w->result;
    return is(join(' ', @{ $r->{error} // {} }{qw(S C)}, $r->{closed} ? 'closed' : 'open'), 'FATAL 57P01 closed', $what);
}

my $sleeps = q(wait_event = 'PgSleep');
my $waits = q(wait_event_type = 'Lock');
my $bystander = $t->wire;
eventually_ok(sub { $bystander->value('SELECT here()') == $c->node('pg2')->port }, 'reads go to the replica');

# ---- The node is well ----

for my $case ([ pg1 => '/* tanist: primary */' ], [ pg2 => '' ]) {
    my ($node, $hint) = @$case;
    my $w = $t->wire;
    send_query($w, "$hint SELECT pg_sleep(600)");
    terminate($node, $sleeps);
    is_ended($w, "a read on $node ends its session");
    is(backend($node, $sleeps), undef, 'and does not run again');
}

my $locker = direct('pg1', 'other');
$c->sql('pg1', 'GRANT ALL ON t TO other', 'app');
for my $lock ('LOCK t', 'SELECT FROM t FOR UPDATE') {
    $locker->value("BEGIN; $lock");
    my $w = $t->wire;
    send_query($w, 'UPDATE t SET a = a + 1');
    terminate('pg1', $waits);
    $locker->value('ROLLBACK');
    is_ended($w, "a write that waits behind $lock");
}
is($operator{pg1}->value('SELECT a FROM t'), 0, 'neither has changed anything');

for my $case (
    [ pg1 => 'BEGIN',           'INSERT INTO t VALUES (1)' ],
    [ pg1 => 'BEGIN READ ONLY', 'SELECT * FROM t' ],
    [ pg1 => 'BEGIN READ ONLY', (q(SELECT repeat('x', 50000) FROM t)) x 2, 'SELECT now()' ],
    [ pg2 => 'BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY', 'SELECT * FROM t' ])
{
    my ($node, @statements) = @$case;
    my $w = $t->wire;
    $w->value($_) for @statements;
    terminate($node, q(state = 'idle in transaction'));
    is_ended($w, "a session that is idle on $node after $statements[0] and $statements[-1]");
}

my $suicide = $t->wire;
send_query($suicide, 'SELECT pg_terminate_backend(pg_backend_pid())');
is_ended($suicide, 'a session that terminates itself');

# ---- An idle connection of the pool ----

# The stopped daemon finds the request first, and links the connection before it reads the error.
$bystander->value('UPDATE t SET a = 0');
TestEnv::suspend($t->pid);
send_query($bystander, 'UPDATE t SET a = a + 1');
$c->poll_sql('pg1', q(SELECT count(pg_terminate_backend(pid)) = 0 FROM pg_stat_activity WHERE usename = 'app'));
kill CONT => $t->pid;
is_deeply($bystander->result->{tags}, ['UPDATE 1'], 'a request that meets a connection terminated while idle runs on another one');
is($operator{pg1}->value('SELECT a FROM t'), 1, 'once');

# ---- A fence that this daemon has not ordered ----

$locker->value('BEGIN; LOCK t');
send_query($bystander, '/* tanist: primary */ SELECT a FROM t');
poll_until(sub { backend('pg1', $waits) });
$operator{pg1}->value($_) for 'ALTER SYSTEM SET default_transaction_read_only = on', 'SELECT pg_reload_conf()';
$c->poll_sql('pg1', 'SHOW default_transaction_read_only', 'on');
terminate('pg1', $waits);
$locker->value('ROLLBACK');
is_deeply($bystander->result->{rows}, [ [1] ], 'a read on a fenced primary runs again');
$operator{pg1}->value($_) for 'ALTER SYSTEM RESET default_transaction_read_only', 'SELECT pg_reload_conf()';
$c->poll_sql('pg1', 'SHOW default_transaction_read_only', 'off');
$t->wait_ready;

# ---- A shutdown ----

# It sleeps on the replica only. The answers to Parse and Bind arrive with the error.
$c->wait_catchup;
my $reader = $t->wire;
eventually_ok(sub { $reader->value('SELECT here()') == $c->node('pg2')->port }, 'a session reads from the replica');
my $port = $c->node('pg2')->port;
my $run = Wire::bind('', 'named') . Wire::execute('') . Wire::sync();
$reader->send_raw(Wire::parse('named', "SELECT 1 FROM pg_sleep(CASE here() WHEN $port THEN 600 ELSE 0 END)") . $run);
poll_until(sub { backend('pg2', $sleeps) });
$c->stop('pg2');
is($reader->result->{types}, '12DCZ', 'a read on a replica that is shut down runs again');
$reader->send_raw($run);
is($reader->result->{types}, '2DCZ', 'and its statement stays prepared');

$reader->value('BEGIN; INSERT INTO t VALUES (2)');
$c->node('pg1')->restart;
is($reader->query('COMMIT')->{error}{C}, '40001', 'a restart of the primary costs the transaction');
eventually_ok(sub { !$reader->query('SELECT 1')->{error} }, 'but not the session');

$t->stop;
done_testing();
