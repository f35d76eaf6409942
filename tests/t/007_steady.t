# What tests have against races with tanist's own work: wait_current, and the switch TANIST_STRETCH.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use Tanist;
use TanistCluster;
use TestEnv ();
use IPC::Run ();
use Routes qw(role_of);
use Wire;
use Test::More;

my $c = TanistCluster->new(replicas => 1);
$c->sql('pg1', 'CREATE TABLE t (a int); GRANT ALL ON t TO app', 'app');
$c->wait_catchup;

sub daemon
{
    my (%env) = @_;
    # Only stuck connections open the reserve, and a late replica does not send a read to the primary.
    my $t = Tanist->new(cluster => $c, env => \%env,
        settings => { 'pool *' => { pool_size => 1, reserve_pool_timeout => 0 }, routing => { max_lag => 'off', freshness_wait => '1min' } });
    $t->start;
    return $t;
}

sub direct { return Wire->connect(port => $c->node('pg1')->port, user => 'tanist', password => 'tanist-secret', database => 'app') }
sub send_query { my ($w, $sql) = @_; $w->send_message('Q', Wire::cstr($sql)); return $w }

# Returns why wait_current gives up after two seconds.
sub missing
{
    my ($t) = @_;
    local $TestEnv::timeout = 2;
    return eval { $t->wait_current; 1 } ? 'nothing' : $@;
}

my $plain     = daemon(TANIST_CURRENT_CATALOG => 1);
my $stretched = daemon(TANIST_STRETCH => 1000);

# In each scene the stretched daemon begins first, so the plain one shows when the usual time is over.

subtest 'a login waits longer for the first catalog' => sub {
    my $blocker = direct();
    $blocker->value('BEGIN; LOCK pg_policy');
    my $waiting = IPC::Run::start([ 'psql', '-XAtq', '-d', $stretched->conninfo('app', connect_timeout => 0), '-c', 'SELECT 1' ], '>', \my $out);
    $c->poll_sql('pg1', "SELECT count(*) > 0 FROM pg_locks WHERE NOT granted");
    is($plain->safe_psql('app', 'SELECT 1'), 1, 'usually it goes on without the catalog');
    $waiting->pump_nb;
    is($out, '', 'the other login still waits');
    $blocker->value('ROLLBACK');
    $waiting->finish;
    is($out, "1\n", 'until the catalog is loaded');
};

$_->wait_current for $plain, $stretched;

subtest 'an idle transaction keeps its place in the pool for longer' => sub {
    my @holders = map { $_->wire } $stretched, $plain;
    $_->value('BEGIN; SELECT 1') for @holders;
    my ($waiting, $served) = map { send_query($_->wire, '/* tanist: primary */ SELECT 1') } $stretched, $plain;
    is($served->result->{rows}[0][0], 1, 'usually the reserve serves the next client');
    ok($waiting->silent_for(0.2), 'the other client still waits');
    $_->value('COMMIT') for @holders;
    is($waiting->result->{rows}[0][0], 1, 'until the transaction ends');
};

subtest 'a blocked read stays on its replica for longer' => sub {
    my $blocker = direct();
    $blocker->value('BEGIN; LOCK t');
    $c->sql('pg1', 'SELECT pg_switch_wal()');
    $c->wait_catchup;
    my $blocked = 'FROM pg_stat_activity WHERE wait_event_type = $$Lock$$ AND query LIKE';
    my $stays   = send_query($stretched->wire, 'SELECT count(*) AS stays FROM t');
    $c->poll_sql('pg2', "SELECT count(*) = 1 $blocked '%stays%'");
    my $moves = send_query($plain->wire, 'SELECT count(*) AS moves FROM t');
    $c->poll_sql('pg1', "SELECT count(*) = 1 $blocked '%moves%'");
    is($c->sql('pg2', "SELECT count(*) $blocked '%stays%'"), 1, 'it is still there when the usual read has moved to the primary');
    $blocker->value('ROLLBACK');
    $c->sql('pg1', 'SELECT pg_switch_wal()');
    is($_->result->{rows}[0][0], 0, 'the read ends after the lock') for $stays, $moves;
};

subtest 'wait_current' => sub {
    my $mark = $plain->log_offset;
    $stretched->stop;
    $plain->wait_current;
    ok($plain->find_event('peers.alone', $mark), 'a tanist whose peer has stopped is alone');

    my $blocker = direct();
    $blocker->value('BEGIN; LOCK pg_policy');
    $c->sql('pg1', 'CREATE FUNCTION fresh() RETURNS int STABLE LANGUAGE sql AS $$ SELECT 1 $$', 'app');
    like(missing($plain), qr/is not current: the catalog of app is not loaded/, 'it does not return while the catalog is outdated');
    $blocker->value('ROLLBACK');
    $c->sql('pg1', 'SELECT pg_switch_wal()');
    $plain->wait_current;
    is(role_of($plain->wire, 'SELECT fresh()'), 'replica', 'afterwards a function that was created directly is known');

    my $startup = $c->sql('pg2', q(SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'));
    TestEnv::suspend($startup);
    $c->sql('pg1', 'INSERT INTO t VALUES (1)', 'app');
    my $why = missing($plain);
    kill 'CONT', $startup;
    like($why, qr/is not current: no sample shows pg2 at/, 'it does not return while a replica lacks a commit');
    $plain->wait_current;
    my ($route) = grep { $_->{item} eq 'route' } $plain->console('EXPLAIN ROUTE (DATABASE app) TABLE t');
    is($route->{value}, 'pg2', 'afterwards the manager knows that the replica has it');

    $c->pause_replay('pg2');
    $c->sql('pg1', 'INSERT INTO t VALUES (2)', 'app');
    $plain->wait_current;
    ($route) = grep { $_->{item} eq 'route' } $plain->console('EXPLAIN ROUTE (DATABASE app) TABLE t');
    is($route->{value}, 'pg1', 'a paused replica is not awaited, but the stream has brought the commit');
};

$plain->stop;
done_testing();
