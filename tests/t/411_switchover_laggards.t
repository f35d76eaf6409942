# A switchover holds no writer for a replica that is behind, and leaves no replica on the old primary's side of the fork.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(eventually_ok);
use PostgreSQL::Test::Utils;
use Test::More;

# After the switchover no replica could confirm a commit.
Tanist->always(failover => { synchronous => 'off' });

for my $slots (1, 0) {
    subtest $slots ? 'with slots' : 'without slots' => sub {
        # pg2 is preferred and lags, pg3 is level, pg4 is delayed, pg5 is stopped.
        my $c = TanistCluster->new(name => $slots ? 'main' : 'plain', replicas => 4, slots => $slots);
        $c->sql('pg1', 'CREATE TABLE t(i int); ALTER TABLE t OWNER TO app', 'app');
        $c->wait_catchup;
        my $t = Tanist->new(cluster => $c, settings => { 'node pg2' => { priority => 10 }, 'node pg3' => { priority => 5 } });
        $t->set(failover => manage_slots => 'off') unless $slots;
        $t->start;
        $t->wait_candidates(qw(pg2 pg3 pg4 pg5));
        $c->sql('pg4', "ALTER SYSTEM SET recovery_min_apply_delay = '1h'; SELECT pg_reload_conf()");
        $c->poll_sql('pg4', 'SHOW recovery_min_apply_delay', '1h');
        $c->stop('pg5');
        $c->pause_replay('pg2');
        $t->safe_psql('app', 'INSERT INTO t VALUES (1)');

        my $mark = $t->log_offset;
        my $operator = $t->wire('tanist', user => 'tanist');
        $operator->send_message('Q', Wire::cstr('SWITCHOVER TO pg2'));
        ok($t->wait_for_event('switchover.preparing', $mark, node => 'pg2'), 'a named replica that lags is waited for');
        $t->safe_psql('app', 'INSERT INTO t VALUES (2)');
        is(($t->cli('switchover', '--yes'))[0], 4, 'a second switchover is refused meanwhile');
        is(($t->cli('cancel'))[0], 0, 'the wait can be canceled');
        like($operator->result->{error}{M}, qr/canceled/, 'the operator is told');
        is(scalar $t->events('failover.held', $mark), 0, 'no writer was held');

        my ($rc, $out, $err) = $t->cli('switchover', '--yes');
        is($rc, 0, 'a switchover without a target succeeds') or diag($out, $err);
        like($out, qr/pg3 is the primary/, 'to the replica that is level');
        is(scalar $t->events('failover.chosen', $mark), 1, 'at the first attempt');
        ok($t->wait_for_event('fence.replication', $mark, node => 'pg1'), 'the stopped replica is shut out of the old primary');

        # WAL behind the fork, as the next checkpoint would write it.
        $c->sql('pg1', 'CHECKPOINT');
        $t->safe_psql('app', 'INSERT INTO t VALUES (3)');
        $c->start('pg5');
        $c->resume_replay('pg2');
        $c->sql('pg4', 'ALTER SYSTEM RESET recovery_min_apply_delay; SELECT pg_reload_conf()');
        eventually_ok(sub { $c->sql($_, 'SELECT count(*) FROM t', 'app') eq '3' }, "$_ follows the new primary without a rewind")
            for qw(pg2 pg4 pg5);

        $t->wait_candidates('pg2');
        $c->pause_replay('pg2');
        $t->safe_psql('app', 'INSERT INTO t VALUES (4)');
        $mark = $t->log_offset;
        $operator->send_message('Q', Wire::cstr('SWITCHOVER TO pg2'));
        $t->wait_for_event('switchover.preparing', $mark);
        $c->resume_replay('pg2');
        is($operator->result->{error}, undef, 'a named replica takes over when it has caught up');
        is($c->sql('pg2', 'SELECT count(*), pg_is_in_recovery() FROM t', 'app'), '4|f', 'it has every row');
        $t->stop;
        $c->stop($_, 'immediate') for $c->names;
    };
}

done_testing();
