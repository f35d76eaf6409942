# A session that has read on a replica uses the primary only with proof that it shows as much, also where that proof is hard to get.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;
use Wire;

my $c = TanistCluster->new(replicas => 1, conf => "max_connections = 30\nsynchronous_commit = local\nmax_prepared_transactions = 1\n");
$c->sql('pg1', 'SET ROLE app; CREATE TABLE kv AS SELECT 0 AS v; CREATE TABLE jobs (i int)', 'app');
$c->wait_catchup;
my $t = Tanist->new(cluster => $c, settings => { failover => { mode => 'manual' }, routing => { monotonic_wait => '1ms' } });
$t->start;
$t->wait_current;

my $ON_PRIMARY = '/* tanist: primary */ TABLE kv';
sub direct { my ($user) = @_; return Wire->connect(port => $c->node('pg1')->port, user => $user, password => "$user-secret", database => 'app', fail_ok => 1) }
my ($root, $job, $other_job, $writer) = map { direct('tanist') } 1 .. 4;
my $console = $t->wire('tanist', user => 'tanist');

sub hold { my ($time) = @_; $t->set(failover => client_hold => $time)->write_conf; $console->value($_) for 'RELOAD', 'SHOW POOLS'; return }
sub outcome { my ($w) = @_; my $r = $w->query($ON_PRIMARY); return $r->{error} ? $r->{error}{C} : $r->{rows}[0][0] }
sub unproven { return (map { $_->{count} } grep { $_->{reason} eq 'back-in-time' } $t->console('SHOW ROUTES'))[0] // 0 }
sub standby_names { my ($names) = @_; $root->value($_) for "ALTER SYSTEM SET synchronous_standby_names = '$names'", 'SELECT pg_reload_conf()'; return }

# Returns a new session that has read this value on the replica.
sub has_read
{
    my ($value) = @_;
    return poll_until(sub {
        my $w = $t->wire('app', parameters => { options => '-c tanist.consistency=session' });
        $w->value('TABLE kv') == $value && $w->value('SHOW tanist.node') eq 'pg2' && $w;
    });
}

# Commits begin to wait once the checkpointer has reloaded. A new session shows that the postmaster has signalled it.
sub hang_commit
{
    my ($value) = @_;
    standby_names('nobody');
    $c->poll_sql('pg1', q(SELECT current_setting('synchronous_standby_names') = 'nobody'));
    $root->value('CHECKPOINT');
    $writer->send_message('Q', Wire::cstr("SET LOCAL synchronous_commit = on; UPDATE kv SET v = $value"));
    $c->poll_sql('pg1', q(SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'));
    return;
}

sub end_commit { standby_names(''); $writer->result; return }

subtest 'the primary has no connection left for the monitoring role' => sub {
    my $first = $t->wire;
    outcome($first);
    $job->value($_) for 'BEGIN', 'INSERT INTO jobs VALUES (1)';
    hang_commit(1);
    my @sessions = map { has_read(1) } 1 .. 4;
    my ($mark, @crowd) = ($t->log_offset);
    my $take_places = sub {
        for my $user (qw(app tanist)) {
            for (1 .. 30) {
                my $w = direct($user);
                last if $w->{error};
                push @crowd, $w;
            }
        }
    };
    $take_places->();
    poll_until(sub {
        $root->query(q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE starts_with(application_name, 'tanist') AND usename = 'tanist'));
        $take_places->();
        $t->find_event('probe.failed', $mark, sqlstate => '53300');
    });
    hold('300ms');
    is(outcome($sessions[0]), '40001', 'a statement fails while the commit that its session has seen still waits');
    hold(undef);
    my $before = unproven();
    end_commit();
    is(outcome($_), 1, 'then it runs, although a long transaction is open') for @sessions;
    is(unproven(), $before, 'with proof');
    $job->value('COMMIT');
    $_->close for @crowd;
};

subtest 'the only replica is lost, and there is no WAL stream' => sub {
    $t->set(routing => wal_stream => 'off')->reload;
    $t->wait_current;
    $_->value('BEGIN; INSERT INTO jobs VALUES (2)') for $job, $other_job;
    $other_job->send_message('Q', Wire::cstr('SELECT pg_sleep(600)'));
    hang_commit(2);
    my $w = has_read(2);
    $c->stop('pg2');
    hold('500ms');
    is(outcome($w), '40001', 'a commit that waits is no long transaction');
    end_commit();
    $job->value(q(PREPARE TRANSACTION 'left'));
    my $mark = $t->log_offset;
    $c->start('pg2');
    $t->wait_for_event('node.up', $mark, node => 'pg2');
    my $late = has_read(2);
    $c->stop('pg2');
    is(outcome($late), '40001', 'nothing tells whether a prepared transaction is being committed');
    hold(undef);
    my $before = unproven();
    $job->value($_) for q(COMMIT PREPARED 'left'), 'BEGIN', 'INSERT INTO jobs VALUES (3)';
    is(outcome($_), 2, 'transactions that wait for something else than their commit hold nothing up') for $w, $late;
    is(unproven(), $before, 'with proof');
    $root->query(q(SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_xid IS NOT NULL));
};

$t->stop;
done_testing;
