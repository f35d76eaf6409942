# While writes wait for a replica, the readers that block its replay are ended, whatever the conflict is. Other readers survive.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use Wire;
use TestEnv qw(poll_until);
use Test::More;

# Only the cases that name quorum mode have it.
Tanist->always(failover => { synchronous => 'off' });

my ($c, $t, $clusters);

sub start
{
    my (%failover) = @_;
    $c = TanistCluster->new(name => 'c' . ++$clusters, replicas => 2, conf => "max_standby_streaming_delay = -1\nmax_standby_archive_delay = -1\nhot_standby_feedback = off");
    $c->sql('pg1', join('', map {"CREATE TABLE $_ AS SELECT 1 AS i; GRANT ALL ON $_ TO app;"} qw(written locked pruned pinned untouched)), 'app');
    $c->wait_catchup;
    $t = Tanist->new(cluster => $c, settings => { failover => { min_interval => 0, %failover } });
    return $t->start;
}

# Returns a session that has run these statements on a node, in a transaction that keeps its snapshot.
sub reader
{
    my ($name, $sql, $user) = @_;
    my $w = Wire->connect(host => $c->node($name)->host, port => $c->node($name)->port, user => $user // 'app', database => 'app');
    $w->value("BEGIN ISOLATION LEVEL REPEATABLE READ; $sql");
    return $w;
}

sub lives { my ($w) = @_; return scalar eval { $w->value('SELECT 1') } }

sub await_conflict
{
    my ($name, $event) = @_;
    return poll_until(sub { $c->sql($name, q(SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup')) =~ $event });
}

# A blocked replica starts no new WAL receiver.
sub end_receiver
{
    my ($name) = @_;
    kill 'TERM', $c->sql($name, 'SELECT pid FROM pg_stat_wal_receiver');
    return $c->poll_sql($name, 'SELECT count(*) = 0 FROM pg_stat_wal_receiver');
}

sub await_quorum { return poll_until(sub { ($t->console('SHOW CLUSTERS'))[0]{failover_safe} eq 't' }) }
sub writes { return eval { $t->wire->query('INSERT INTO written VALUES (2)')->{tags}[0] } // $@ }

subtest 'a switchover, and a lock' => sub {
    start(demote => 'sql', synchronous => 'quorum');
    await_quorum();
    my $older = reader('pg2', 'TABLE untouched');
    my @reports = map { reader('pg2', 'TABLE locked') } 1 .. 2;
    $c->sql('pg1', 'ALTER TABLE locked ADD note text', 'app');
    await_conflict('pg2', qr/relation/);
    my ($rc, $out, $err) = $t->cli(qw(switchover --to pg2 --yes));
    is($rc, 0, 'the switchover succeeds') or die "$out$err\n";
    $c->node('pg1')->_update_pid(1);
    is(scalar(grep { lives($_) } @reports), 0, 'the reports were ended');
    ok($t->find_event('failover.readers.ended', 0, node => 'pg2'), 'and that is an event');
    ok(lives($older), 'an older reader of another table survives');
};

subtest 'a failover in quorum mode, a snapshot and a buffer pin' => sub {
    $t->wait_ready(writer => 'pg2');
    await_quorum();
    $c->sql('pg2', 'BEGIN; INSERT INTO pinned VALUES (2); ROLLBACK; INSERT INTO written VALUES (2)', 'app');
    $c->wait_catchup;
    my @reports = reader('pg3', 'TABLE pruned');
    $c->sql('pg2', 'DELETE FROM pruned; VACUUM pruned; INSERT INTO written VALUES (3)', 'app');
    poll_until(sub { $c->sql('pg1', 'SELECT count(*) FROM written WHERE i = 3', 'app') });
    push @reports, reader('pg1', 'DECLARE c CURSOR FOR TABLE pinned; FETCH c');
    $c->sql('pg2', 'VACUUM pinned; INSERT INTO written VALUES (2)', 'app');
    await_conflict('pg1', qr/^Buffer/);
    await_conflict('pg3', qr/Snapshot/);
    my @later = map { reader($_, 'TABLE untouched') } qw(pg1 pg3);
    my $mark = $t->log_offset;
    $c->kill9('pg2');
    ok($t->wait_for_event('failover.done', $mark), 'a replica is promoted');
    is(writes(), 'INSERT 0 1', 'and the other one confirms a commit');
    is(scalar(grep { lives($_) } @reports), 0, 'the reports were ended');
    is(scalar(grep { lives($_) } @later), 2, 'later readers survive');
    $t->stop;
};

subtest 'a named node that lacks WAL' => sub {
    start(mode => 'manual');
    my @reports = map { reader($_, 'TABLE locked') } qw(pg2 pg3);
    $c->sql('pg1', 'ALTER TABLE locked ADD note text', 'app');
    await_conflict($_, qr/relation/) for qw(pg2 pg3);
    end_receiver('pg3');
    $c->sql('pg1', 'INSERT INTO written VALUES (7)', 'app');
    my $lsn = $c->sql('pg1', 'SELECT pg_current_wal_flush_lsn()');
    $c->poll_sql('pg2', "SELECT pg_last_wal_receive_lsn() >= '$lsn'");
    $c->kill9('pg1');
    poll_until(sub { ($t->cli(qw(failover --to pg3 --dry-run)))[0] == 0 });
    my ($rc, $out, $err) = $t->cli(qw(failover --to pg3 --yes));
    is($rc, 0, 'the failover succeeds') or diag("$out$err");
    is($c->sql('pg3', 'SELECT count(*) FROM written WHERE i = 7', 'app'), 1, 'with the commit that only the other replica had');
    is(writes(), 'INSERT 0 1', 'writes go on');
    ok(!lives($reports[1]), "the candidate's report was ended");
    ok(lives($reports[0]), 'that of a replica which nobody waits for survives');
    $t->stop;
};

subtest 'a short quorum, and a report that the monitoring role may not end' => sub {
    start(synchronous => 'quorum');
    await_quorum();
    $c->stop('pg3');
    $c->sql('pg1', 'GRANT pg_monitor, pg_signal_backend TO tanist; GRANT EXECUTE ON FUNCTION pg_reload_conf TO tanist;
        GRANT SELECT ON pg_authid TO tanist; ALTER ROLE tanist NOSUPERUSER');
    poll_until(sub { $c->sql('pg2', q(SELECT rolsuper FROM pg_roles WHERE rolname = 'tanist')) eq 'f' });
    my @reports = map { reader('pg2', 'TABLE pruned', $_) } qw(postgres app);
    $c->sql('pg1', 'DELETE FROM pruned; VACUUM pruned; INSERT INTO written VALUES (2)', 'app');
    await_conflict('pg2', qr/Snapshot/);
    end_receiver('pg2');
    ok($t->wait_for_event('failover.readers.refused', 0, node => 'pg2'), "a superuser's report is a warning");
    ok(lives($reports[1]), 'and no other one is ended in vain');
    $reports[0]->close;
    is(writes(), 'INSERT 0 1', 'without it, the replica streams and confirms again');
    $t->stop;
};

done_testing();
