# A server connection is lost while its node is well.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

# The sessions go on after a lost transaction.
Tanist->always(failover => { lost_transaction => 'error' });

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); CREATE TABLE u (a int); GRANT ALL ON t, u TO app', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { $c->relayed, routing => { max_lag => 'off' }, failover => { mode => 'manual' } });
$t->start;
my $w = $t->wire;
# Without the catalog any read may change the session, and does not run again.
$t->wait_current;
my $locker = Wire->connect(port => $c->node('pg1')->port, user => 'app', password => 'app-secret');
my $read = '/* tanist: primary */ SELECT count(*) FROM t';

sub lose_one { my ($condition) = @_; return poll_until(sub { $c->lose_connections("usename = 'app' AND $condition") }) }
my $waits = q(wait_event_type = 'Lock');

$locker->value('BEGIN; LOCK t');
$w->send_message('Q', Wire::cstr($read));
lose_one($waits) for 1 .. 4;
is($w->result->{error}{C}, '40001', 'a read runs again three times, not for ever');
$locker->value('ROLLBACK');
is($w->value('SELECT 1'), '1', 'the session goes on');

# That limit is for each read, not for the session.
for my $n (1 .. 4) {
    $locker->value('BEGIN; LOCK t');
    $w->send_raw(Wire::parse("s$n", $read) . Wire::bind('', "s$n") . Wire::execute('') . Wire::sync());
    lose_one($waits);
    $locker->value('ROLLBACK');
    is($w->result->{types}, '12DCZ', "lost read $n of the session runs again");
}
$w->send_raw(Wire::bind('', 's1') . Wire::execute('') . Wire::sync());
is($w->result->{types}, '2DCZ', 'a name that it has prepared is there');

for my $local ('SET LOCAL app.tenant = 1', q(SELECT set_config('role', 'app', true))) {
    my $reader = $t->wire('app', parameters => { application_name => 'reader' });
    $reader->value($_) for 'BEGIN', $local, 'SELECT count(*) FROM t';
    my $pid = $c->sql('pg1', q(SELECT pid FROM pg_stat_activity WHERE application_name = 'reader' AND state ~ 'transaction'));
    kill 'STOP', $pid;
    $reader->send_message('Q', Wire::cstr('COMMIT'));
    poll_until(sub { grep { $_->{application_name} eq 'reader' && $_->{phase} eq 'sent' } $t->console('SHOW CLIENTS') });
    $c->cut_connections('pg1', "pid = $pid");
    kill 'CONT', $pid;
    is($reader->result->{types}, 'CZ', "a lost COMMIT after $local and a read is not in doubt");
    $c->poll_sql('pg1', "SELECT count(*) = 0 FROM pg_stat_activity WHERE pid = $pid");
    $reader->terminate;
}

sub wait_phase
{
    my ($name, $phase) = @_;
    return poll_until(sub { grep { $_->{application_name} eq $name && $_->{phase} eq $phase } $t->console('SHOW CLIENTS') });
}

# The code makes tanist send statements of its own for that client. The node's pool loses all its connections before those are answered.
sub lose_setup
{
    my ($node, $name, $code) = @_;
    my @pids = split /\n/, $c->sql($node, "SELECT pid FROM pg_stat_activity WHERE usename = 'app' AND pid <> $locker->{backend_pid}");
    kill 'STOP', @pids;
    $code->();
    wait_phase($name, 'preparing');
    $c->cut_connections($node, 'pid IN (' . join(',', @pids) . ')');
    kill 'CONT', @pids;
    return;
}

subtest 'BEGIN READ ONLY is sent again' => sub {
    $t->wait_current;
    my $reader = $t->wire('app', parameters => { application_name => 'begins' });
    $reader->value($read);
    lose_setup('pg1', 'begins', sub { $reader->send_message('Q', Wire::cstr('BEGIN READ ONLY')) });
    is($reader->result->{types} . $reader->{status}, 'CZT', 'it succeeds');
    is($c->sql('pg1', q(SELECT count(*) FROM pg_stat_activity WHERE application_name = 'begins' AND state = 'idle in transaction')), 1, 'on a new backend');
    is($reader->query('INSERT INTO t VALUES (7)')->{error}{C}, '25006', 'which refuses a write');
    $reader->value('ROLLBACK');
    is($locker->value('WITH gone AS (DELETE FROM t RETURNING a) SELECT count(*) FROM gone'), 0, 'nothing is committed');
    $reader->terminate;
};

# The locks on t may reach the replica only now, since no commit has flushed them. A reader of t would then block the replay.
subtest 'a request that has got its error does not run' => sub {
    my %requests = (simple => Wire::message('Q', Wire::cstr('TABLE u')), extended => Wire::parse('', 'TABLE u') . Wire::bind('', '') . Wire::execute('') . Wire::sync());
    for my $form (sort keys %requests) {
        $t->wait_current;
        my $reader = $t->wire('app', parameters => { application_name => $form });
        $reader->value($_) for 'SET tanist.route = replica', 'BEGIN READ ONLY', 'TABLE u';
        $c->pause_replay('pg2');
        $w->value('INSERT INTO u VALUES (7)');
        $reader->send_raw($requests{$form});
        poll_until(sub { grep { $_->{application_name} eq $form && $_->{state} eq 'waiting' } $t->console('SHOW CLIENTS') });
        lose_setup('pg2', $form, sub { $reader->cancel });
        $c->resume_replay('pg2');
        my $r = $reader->result;
        is("$r->{types} $r->{error}{C} $r->{status}", 'EZ 57014 E', "$form: the error is its only answer, and the transaction has failed");
        is($reader->query('ROLLBACK')->{status} . $reader->value('SELECT 1'), 'I1', 'the session goes on');
        $reader->terminate;
    }
};

$c->pause_replay('pg2');
my $unsure = $t->wire;
$unsure->send_message('Q', Wire::cstr('INSERT INTO t VALUES (1); COMMIT; SELECT pg_sleep(600)'));
lose_one(q(wait_event = 'PgSleep'));
is($unsure->result->{error}{C}, '08007', 'a session loses its server after a commit');
is($unsure->value('SELECT count(*) FROM t'), '1', 'and finds the write when it checks the outcome');

# The state of a session in session mode is known to its server only.
$t->set('pool *', pool_mode => 'session')->reload;
$t->console('SHOW POOLS');    # Each worker answers this after it has taken the settings.
my $whole = $t->wire;
$whole->value($_) for q(SET work_mem = '5MB'), 'BEGIN';
$locker->value('BEGIN; LOCK t');
$whole->send_message('Q', Wire::cstr('INSERT INTO t VALUES (2)'));
lose_one($waits);
$locker->value('ROLLBACK');
is(join(' ', @{ $whole->result->{error} }{qw(S C)}), 'FATAL 08006', 'in session mode the session ends with its connection');

$t->stop;
done_testing();
