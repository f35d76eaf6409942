# A promotion empties unlogged tables and loses logical slots. Planned work keeps both, unless the operator gives them up.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::RealBin/../lib";
use IPC::Run ();
use NodeRepair;
use TanistCluster;
use Tanist;
use TestEnv qw(poll_until);
use Test::More;

my $c = TanistCluster->new(replicas => 2, conf => "wal_level = logical\nwal_log_hints = on");
$c->sql('pg1', 'CREATE UNLOGGED TABLE jobs (i int); GRANT ALL ON jobs TO app', 'app');
my $nodes = NodeRepair->new($c);
my $t = Tanist->new(cluster => $c, settings => { failover => { node_command => $nodes->command, min_interval => 0 } });
$t->start;
$t->wait_ready;

sub primary { return ($t->console('SHOW CLUSTERS'))[0]{writer} // '' }
sub run { return join ' ', $t->cli(@_, '--yes') }
sub jobs { return $c->sql(primary(), 'SELECT count(*) FROM jobs', 'app') }
sub add_job { return $t->safe_psql('app', 'INSERT INTO jobs VALUES (1)') }

sub wait_safe
{
    $nodes->whole($t, 'all nodes stream');
    return poll_until(sub { my ($row) = $t->console('SHOW CLUSTERS'); ($row->{quorum} // '') =~ /,/ && $row->{failover_safe} eq 't' });
}

# Stops the primary without telling tanist. Its host stays out of reach. Returns the node, and the offset of the log before.
sub stop_primary
{
    my ($mode) = @_;
    wait_safe();
    my ($name, $mark) = (primary(), $t->log_offset);
    $nodes->hold('start');
    $c->stop($name, $mode);
    return ($name, $mark);
}

subtest 'a table that gets its first row during the switchover' => sub {
    my $session = $t->wire('app');
    $session->query('BEGIN; SELECT txid_current()');
    my $mark = $t->log_offset;
    my $command = IPC::Run::start([ $TestEnv::binary, qw(switchover --yes -c), $t->conf_file ], '>&', \my $said);
    $t->wait_for_event('epoch.published', $mark, holding => 'yes');
    is($session->query('INSERT INTO jobs VALUES (1); COMMIT')->{error}, undef, 'an open transaction writes it');
    $command->finish;
    like($said, qr/needs --accept-data-loss.*app\.public\.jobs/s, 'the switchover is aborted');
    poll_until(sub { primary() eq 'pg1' });
    is(jobs(), 1, 'the row is there');
};

subtest 'a switchover is refused' => sub {
    wait_safe();
    my $mark = $t->log_offset;
    like(run('switchover', @$_), qr/\A4 .*needs --accept-data-loss \(see also disposable_tables\).*app\.public\.jobs/s, "switchover @$_")
        for [], [qw(--dry-run)], [qw(--at +10min)];
    is(scalar $t->events('epoch.published', $mark, holding => 'yes'), 0, 'no client was held');
};

subtest 'a roll restarts the primary in place' => sub {
    like(run('roll'), qr/\A0 .*no switchover: it would lose the rows of unlogged tables/s, 'and says why');
    is(primary() . ' ' . jobs(), 'pg1 1', 'the row is there');
};

for my $mode (qw(fast smart)) {
    subtest "a primary may return from a $mode shutdown" => sub {
        my ($name, $mark) = stop_primary($mode);
        like($t->wait_for_event('failover.refused', $mark)->{msg}, qr/shut down cleanly, and has 10 s to return.*jobs/, 'the failover waits');
        $c->start($name);
        $nodes->release('start');
        poll_until(sub { primary() });
        is(primary() . ' ' . jobs(), 'pg1 1', 'the row is there');
    };
}

for my $case ([ 'fast', 1, 'a primary that does not return is replaced' ], [ 'immediate', 0, 'a crash is followed by a failover at once' ]) {
    my ($mode, $waits, $title) = @$case;
    subtest $title => sub {
        add_job();
        my (undef, $mark) = stop_primary($mode);
        ok($t->wait_for_event('failover.done', $mark), 'the failover is not refused');
        is(scalar(grep { $_->{msg} =~ /shut down cleanly/ } $t->events('failover.refused', $mark)), $waits, $waits ? 'it has waited' : 'it has not waited');
        $nodes->release('start');
    };
}

subtest 'disposable tables delay nothing' => sub {
    add_job();
    $t->set(failover => disposable_tables => 'other, app.public.job*')->reload;
    my (undef, $mark) = stop_primary('fast');
    $t->wait_for_event('failover.done', $mark);
    is(scalar $t->events('failover.refused', $mark), 0, 'a clean shutdown is followed by a failover at once');
    $nodes->release('start');
    add_job();
    wait_safe();
    like(run('switchover'), qr/\A0 /, 'a switchover needs no flag');
};

subtest 'a logical slot' => sub {
    wait_safe();
    $c->sql(primary(), q(SELECT pg_create_logical_replication_slot('feed', 'test_decoding')), 'app');
    like(run('switchover'), qr/\A4 .*needs --accept-data-loss, as it would lose logical slots \(feed\)/s, 'a switchover is refused');
    my $was = primary();
    is(($t->cli(qw(switchover --accept-data-loss --yes --at +1s)))[0], 0, 'a scheduled one may accept the loss');
    ok(poll_until(sub { primary() && primary() ne $was }), 'and takes place');
    wait_safe();
};

$t->stop;
done_testing();
